#!/bin/sh
# Pacemaker reads PCMK_logfile only when it starts, and a restart would stop PostgreSQL. So a log file that is still open is emptied
# every day until the next boot. Prints nothing if there is none, or if that is arranged already.
set -eu
log=/var/log/pacemaker/pacemaker.log
pid=$(systemctl show --value --property MainPID pacemaker.service)
[ -n "$(find "/proc/$pid/fd" -lname "$log" 2>/dev/null)" ] || exit 0
systemctl --quiet is-active primacy-pacemaker-log.timer ||
    systemd-run --unit primacy-pacemaker-log --on-calendar daily truncate --no-create --size 0 "$log" 2>&1
