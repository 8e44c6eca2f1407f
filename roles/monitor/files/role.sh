#!/bin/sh
# role.sh PORT: create or repair the monitor's database role on a primary. Prints what it changes; with CHECK_MODE, only that.
set -eu
export PGOPTIONS="${PGOPTIONS:?} -c statement_timeout=60s -c synchronous_commit=local"
port=$1
ask() { psql -XAtq -v ON_ERROR_STOP=1 -h /run/postgresql -p "$port" -U postgres -d postgres "$@"; }
[ "$(ask -c 'SELECT pg_is_in_recovery()' 2>/dev/null)" = f ] || exit 0
complete=$(ask -c "SELECT rolcanlogin AND pg_has_role(oid, 'pg_monitor', 'USAGE') AND has_database_privilege(oid, 'postgres', 'CONNECT')
    FROM pg_roles WHERE rolname = 'primacy_monitor'")
[ "$complete" != t ] || exit 0
[ "$complete" = f ] && before=incomplete || before=absent
echo "role primacy_monitor: state: $before -> complete"
[ "${CHECK_MODE:-}" != True ] || exit 0
[ "$complete" = f ] || ask -c 'CREATE ROLE primacy_monitor CONNECTION LIMIT 10'
ask -c 'ALTER ROLE primacy_monitor LOGIN INHERIT; GRANT pg_monitor TO primacy_monitor;
    GRANT CONNECT ON DATABASE postgres TO primacy_monitor'
