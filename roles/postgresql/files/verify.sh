#!/bin/sh
# Check PostgreSQL on this host. Prints "problem: …" for a fault, "restart: …" for a setting that needs a restart, and "lower: …"
# for a pending decrease of a setting that must be at least as high on a standby as on the primary.
# usage: verify.sh DATA_MOUNT BIN_DIR PORT
mount=$1 bin=$2 port=$3
mountpoint -q "$mount" || echo "problem: $mount is not a mount point"
for unit in postgresql.service postgresql@17-main.service; do
    [ "$(systemctl show -P LoadState "$unit")" = masked ] || echo "problem: $unit is not masked"
done
systemctl cat primacy-postgresql.service >/dev/null || echo "problem: primacy-postgresql.service is missing"
[ "$(systemctl is-enabled primacy-postgresql.service)" = static ] || echo "problem: primacy-postgresql.service starts at boot"
systemctl --quiet is-active primacy-postgresql.service || exit 0
: "${PGOPTIONS:?}" # from the filter session_options
"$bin/psql" -X -A -t -h /run/postgresql -p "$port" -U postgres -d postgres <<'SQL' || echo "problem: PostgreSQL is running but does not respond"
set statement_timeout = '5s';
select 'problem: ' || sourcefile || ' line ' || sourceline || ': ' || name || ': ' || error from pg_file_settings where error is not null and error <> 'setting could not be applied';
select 'problem: pg_hba.conf line ' || line_number || ': ' || error from pg_hba_file_rules where error is not null;
select $$select 'problem: pg_ident.conf line ' || line_number || ': ' || error from pg_ident_file_mappings where error is not null$$
  where current_setting('server_version_num')::int >= 150000 \gexec
select case when name in ('max_connections', 'max_worker_processes', 'max_wal_senders', 'max_prepared_transactions', 'max_locks_per_transaction')
  then case when coalesce((select f.setting from pg_file_settings f where f.name = s.name order by f.seqno desc limit 1), boot_val)::numeric
    < setting::numeric then 'lower: ' else 'restart: ' end
  else 'restart: ' end || name from pg_settings s where pending_restart and name !~ '^recovery_target';
select 'restart: primacy_commit' where current_setting('primacy_commit.enabled', true) = 'on'
  and not exists (select from pg_settings where name = 'primacy_commit.enabled');
SQL
