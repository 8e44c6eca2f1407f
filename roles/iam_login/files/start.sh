#!/bin/sh
# Start the verifier, or restart it if it was started with another release or unit, and check it. Prints something if it started it.
set -eu
unit=failover-iam-login.service record=/var/lib/failover-iam-login.started-with
files=$({ readlink -f /opt/failover-agent/current; cat /etc/systemd/system/$unit; } | sha256sum)
if [ "$files" != "$(cat $record 2>/dev/null)" ] || ! systemctl --quiet is-active $unit; then
    systemctl --quiet enable $unit # also reloads the units
    systemctl restart $unit || { journalctl -u $unit -n 20 --no-pager >&2; exit 1; }
    echo "$files" >$record
    sync -f $record # with the unit and its files, which must survive a power loss
    echo started
fi
/opt/failover-agent/current/venv/bin/python -I -m failover_agent.iam_login --check 60
