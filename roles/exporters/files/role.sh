#!/bin/sh
# role.sh PORT: create or repair postgres_exporter's database role on a primary. Prints what it changes; with CHECK_MODE, only that.
# The limits keep scrapes from piling up behind a lock. A standby would refuse serializable transactions.
# The role's search_path overrides the database's, so that a scrape calls no function of the database's owner.
set -eu
export PGOPTIONS="${PGOPTIONS:?} -c statement_timeout=60s -c synchronous_commit=local"
port=$1
ask() { psql -XAtq -v ON_ERROR_STOP=1 -h /run/postgresql -p "$port" -U postgres -d postgres "$@"; }
[ "$(ask -c 'SELECT pg_is_in_recovery()' 2>/dev/null)" = f ] || exit 0
complete=$(ask -c "SELECT (rolcanlogin AND rolconnlimit = 5 AND 'statement_timeout=5s' = ANY (rolconfig)
    AND 'search_path=pg_catalog' = ANY (rolconfig)
    AND pg_has_role(oid, 'pg_monitor', 'USAGE') AND has_database_privilege(oid, 'postgres', 'CONNECT')) IS TRUE
    FROM pg_roles WHERE rolname = 'primacy_exporter'")
[ "$complete" = f ] && before=incomplete || before=absent
[ "$complete" = t ] || echo "role primacy_exporter: state: $before -> complete"
[ "${CHECK_MODE:-}" != True ] || exit 0
if [ "$complete" != t ]; then
    [ "$complete" = f ] || ask -c 'CREATE ROLE primacy_exporter'
    ask -c "ALTER ROLE primacy_exporter LOGIN INHERIT CONNECTION LIMIT 5; ALTER ROLE primacy_exporter SET statement_timeout = '5s';
        ALTER ROLE primacy_exporter SET default_transaction_isolation = 'read committed';
        ALTER ROLE primacy_exporter SET search_path = pg_catalog;
        GRANT pg_monitor TO primacy_exporter; GRANT CONNECT ON DATABASE postgres TO primacy_exporter"
fi
cd /
PGOPTIONS='' runuser -u primacy_exporter -- psql -XAtq -h /run/postgresql -p "$port" -d postgres -c 'SELECT 1' >/dev/null
