#!/bin/sh
# Print "enabled UNIT" and "runs UNIT" for the Pacemaker and Corosync units, in shutdown order.
for unit in pacemaker.service corosync-qdevice.service corosync.service; do
    systemctl --quiet is-enabled "$unit" 2>/dev/null && echo "enabled $unit"
    systemctl --quiet is-active "$unit" && echo "runs $unit"
done
exit 0
