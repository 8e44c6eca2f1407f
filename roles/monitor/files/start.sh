#!/bin/sh
# Start the monitor, or restart it if it was started with other files. Prints something if it did.
set -eu
# An interrupted teardown.yml has locked the clients out, and site.yml has admitted them again.
find /run/postgresql/primacy-locked-out -newermt now -exec touch -h {} + 2>/dev/null || true
record=/var/lib/failover-monitor.started-with
files=$({ readlink -f /opt/failover-agent/current; cat /etc/failover-monitor/* /etc/systemd/system/failover-monitor.*; } | sha256sum)
if [ "$files" = "$(cat $record 2>/dev/null)" ] && systemctl --quiet is-active failover-monitor.service; then
    exit 0
fi
systemctl --quiet enable failover-monitor.service # also reloads the units
systemctl restart failover-monitor.service || { journalctl -u failover-monitor -n 20 --no-pager >&2; exit 1; }
systemctl --quiet is-active failover-monitor.service
echo "$files" >$record
sync -f $record # with the unit and its files, which must survive a power loss
echo started
