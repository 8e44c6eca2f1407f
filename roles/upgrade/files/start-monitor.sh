#!/bin/sh
# Restart the monitor if it was started with other files, because no controller may be there after the switch.
# The digest and its record are those of monitor__unit in the role monitor.
set -eu
record=/var/lib/failover-monitor.started-with
files=$({ readlink -f /opt/failover-agent/current; cat /etc/failover-monitor/* /etc/systemd/system/failover-monitor.*; } | sha256sum)
[ "$files" != "$(cat $record 2>/dev/null)" ] || exit 0
systemctl restart failover-monitor.service
echo "$files" >$record
