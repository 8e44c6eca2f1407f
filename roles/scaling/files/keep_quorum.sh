#!/bin/sh
# Let Corosync keep quorum when one more node leaves. The reload at the end of shrink.yml replaces these run-time settings.
# usage: keep_quorum.sh COUNT     COUNT: the nodes that remain in the end
set -eu
shown() { corosync-quorumtool -s | awk -F ': *' -v name="$1" '$1 == name { print $2 + 0 }'; }

if [ "$1" -eq 1 ] && [ "$(shown Nodes)" -le 2 ]; then
    # One of two is no majority. Only this node gets the exception, which Corosync ignores beside a quorum device.
    if systemctl --quiet is-active corosync-qdevice.service; then systemctl stop corosync-qdevice.service; fi
    corosync-cmapctl -s quorum.two_node u8 1
else
    corosync-quorumtool -e "$(shown 'Total votes')"
fi
