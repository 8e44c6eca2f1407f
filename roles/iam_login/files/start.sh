#!/bin/sh
# Enable and start the verifier, or restart it if it was started with another release or unit, and check it. Prints what it changes;
# with CHECK_MODE, only that.
set -eu
unit=failover-iam-login.service record=/var/lib/failover-iam-login.started-with
files=$({ readlink -f /opt/failover-agent/current; cat /etc/systemd/system/$unit; } | sha256sum)
at_boot=$(systemctl is-enabled $unit 2>/dev/null) || true
state=$(systemctl is-active $unit) || true
[ "$state" != active ] || [ "$files" = "$(cat $record 2>/dev/null)" ] || state=outdated
[ "$at_boot" = enabled ] || echo "unit $unit: at boot: ${at_boot:-not-found} -> enabled"
[ "$state" = active ] || echo "unit $unit: state: $state -> active"
[ "${CHECK_MODE:-}" != True ] || exit 0

[ "$at_boot $state" = "enabled active" ] || systemctl --quiet enable $unit # also reloads the units
if [ "$state" != active ]; then
    systemctl restart $unit || { journalctl -u $unit -n 20 --no-pager >&2; exit 1; }
    echo "$files" >$record
    sync -f $record # with the unit and its files, which must survive a power loss
fi
/opt/failover-agent/current/venv/bin/primacy-node iam-login --check 60
