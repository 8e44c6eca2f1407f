#!/bin/sh
# Enable and start the monitor, or restart it if it was started with other files. Prints what it changes; with CHECK_MODE, only that.
set -eu
unit=failover-monitor.service record=/var/lib/failover-monitor.started-with
files=$({ readlink -f /opt/failover-agent/current; cat /etc/failover-monitor/* /etc/systemd/system/failover-monitor.*; } | sha256sum)
at_boot=$(systemctl is-enabled $unit 2>/dev/null) || true
state=$(systemctl is-active $unit) || true
[ "$state" != active ] || [ "$files" = "$(cat $record 2>/dev/null)" ] || state=outdated
[ "$at_boot" = enabled ] || echo "unit $unit: at boot: ${at_boot:-not-found} -> enabled"
[ "$state" = active ] || echo "unit $unit: state: $state -> active"
[ "${CHECK_MODE:-}" != True ] || exit 0

# An interrupted teardown.yml has locked the clients out, and site.yml has admitted them again.
find /run/postgresql/primacy-locked-out -newermt now -exec touch -h {} + 2>/dev/null || true
[ "$at_boot $state" != "enabled active" ] || exit 0
systemctl --quiet enable $unit # also reloads the units
[ "$state" = active ] || systemctl restart $unit || { journalctl -u $unit -n 20 --no-pager >&2; exit 1; }
systemctl --quiet is-active $unit
echo "$files" >$record
sync -f $record # with the unit and its files, which must survive a power loss
