#!/bin/sh
# Print the state of the agent and of PostgreSQL on this host as JSON. usage: inspect.sh PORT [DATA_DIR]
: "${PGOPTIONS:?}" # from the filter session_options
agent=false; [ -e /etc/systemd/system/failover-agent.service ] && agent=true
agent_runs=false; systemctl --quiet is-active failover-agent.service && agent_runs=true
plain=false; grep -q '^WantedBy=' /etc/systemd/system/primacy-postgresql.service 2>/dev/null && plain=true
iam=false; [ -e /etc/failover-iam-login.json ] && iam=true
backups=false; [ -L /etc/systemd/system/timers.target.wants/failover-backup.timer ] && backups=true
follows=false; grep -qs "^primary_conninfo = '[^']" /etc/primacy/postgresql/agent.conf && follows=true
data_dir=$(sed -n "s/^data_directory = '\(.*\)'$/\1/p" /etc/primacy/postgresql/postgresql.conf 2>/dev/null)
elsewhere=false; [ -n "$data_dir" ] && [ "${data_dir%/}" != "${2%/}" ] && ! [ "$data_dir" -ef "$2" ] && elsewhere=true
has_data=false; [ -s "$2/PG_VERSION" ] && has_data=true
recovery=$(runuser -u postgres -- psql -h /run/postgresql -p "$1" -d postgres -XAtc 'select pg_is_in_recovery()' 2>/dev/null)
case $recovery in t) server=standby ;; f) server=primary ;; *) server=silent ;; esac
printf '{"agent": %s, "agent_runs": %s, "plain": %s, "iam": %s, "follows": %s, "server": "%s", ' \
    "$agent" "$agent_runs" "$plain" "$iam" "$follows" "$server"
printf '"data_dir": "%s", "data_is_elsewhere": %s, "has_data": %s, "backups": %s}\n' \
    "$data_dir" "$elsewhere" "$has_data" "$backups"
