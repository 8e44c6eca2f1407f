# pg_dump, pg_restore and pgbench. The interface is described in cases.py.
set -o pipefail
work=$(mktemp -d) && cd "$work" || exit
trap 'rm -r "$work"' EXIT

direct() { PGHOST=$WRITER PGPORT=$SERVER_PORT "$@"; }
digest() { grep -Ev '^\\(un)?restrict ' | md5sum; } # those lines hold a random key
bench() { timeout 60 pgbench -n -c 4 -t 20 -M "$1" -b tpcb-like -b select-only | grep 'actually processed'; }

case_pg_dump() { timeout 60 pg_dump | digest; }
case_pg_dump_parallel() { timeout 60 pg_dump -Fd -j 2 -f parallel && pg_restore -f - parallel | digest; }
case_session_after_pg_restore() {
    direct pg_dump -Fc -a -t notes -f notes &&
        psql -XAt -c '\! timeout 60 pg_restore -d clients notes' -c 'select count(*) from items'
}
case_pg_restore_parallel() {
    direct pg_dump -Fc -f archive && timeout 60 pg_restore -j 2 -d clients_restored archive &&
        direct pg_dump clients_restored | digest
}
case_pgbench_initialize() { timeout 120 pgbench -i -q && direct psql -XAtc 'select count(*) from pgbench_accounts'; }
case_pgbench_simple() { bench simple; }
case_pgbench_extended() { bench extended; }
case_pgbench_prepared() { bench prepared; }

[ $# -gt 0 ] || set -- $(sed -n 's/^case_\([a-z_]*\)().*/\1/p' <<<"$BASH_EXECUTION_STRING")
direct psql -XAtqc "select lo_from_bytea(4242, 'hello')" >/dev/null
for name; do
    written=$(direct psql -XAtc 'select pg_current_wal_flush_lsn()') # a case reads what earlier ones wrote
    for standby in $STANDBYS; do
        while [ "$(direct psql -h "$standby" -XAtc "select pg_last_wal_replay_lsn() < '$written'")" = t ]; do sleep 0.2; done
    done
    answer=$("case_$name" 2>errors) || answer="failed: $(tail -n 3 errors)"
    printf '%s\t%s\n' "$name" "${answer//$'\n'/ }"
    direct psql -XAtqc "select pg_terminate_backend(pid, 10000) from pg_stat_activity
        where usename = current_user and pid <> pg_backend_pid()" >/dev/null
done
