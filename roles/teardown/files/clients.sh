#!/bin/sh
# clients.sh shut-out | let-in: reject all clients of this node's PostgreSQL and terminate their sessions, or undo that.
# The cluster's own roles keep their access. site.yml also restores client access, because it rewrites pg_hba.conf.
set -eu
: "${PGOPTIONS:?}" # from the filter session_options
ask() { runuser -u postgres -- psql -h /run/postgresql -XAtq -v ON_ERROR_STOP=1 -d postgres -c "$1"; }
cd /
hba=$(ask 'show hba_file')
sed -i '/# teardown$/d' "$hba"
# The monitor counts no failed login before this file's time.
runuser -u postgres -- touch -d "$([ "$1" = shut-out ] && echo 7 days || echo 5 seconds)" /run/postgresql/primacy-locked-out
if [ "$1" = shut-out ]; then
    sed -i '/^host  *all,replication .* reject$/a host all all all reject # teardown\nlocal all all reject # teardown' "$hba"
    grep -q '# teardown$' "$hba" || { echo "$hba does not have the layout that site.yml writes" >&2; exit 1; }
fi
ask 'select pg_reload_conf()' >/dev/null
[ "$1" = shut-out ] || exit 0
calm=0
for _ in $(seq 120); do
    sleep 0.5 # let logins in progress appear
    ended=$(ask "select count(pg_terminate_backend(pid)) from pg_stat_activity
        where backend_type = 'client backend'
        and usename not in ('postgres', 'replicator', 'rewinder', 'primacy_monitor', 'primacy_exporter')")
    [ "$ended" = 0 ] && calm=$((calm + 1)) || calm=0
    [ "$calm" -lt 2 ] || exit 0
done
echo 'clients are still connected after a minute' >&2
exit 1
