#!/bin/sh
# Disable the backup timers and stop a running backup. Prints nothing if backups were not enabled.
systemctl --quiet is-enabled failover-backup.timer 2>/dev/null || exit 0
systemctl disable --now --quiet failover-backup.timer && systemctl stop failover-backup.service || exit
# Older releases have no restore markers, so these may fail.
systemctl disable --now --quiet failover-backup-ledger.timer 2>/dev/null
systemctl disable --now --quiet failover-backup.path 2>/dev/null # only in a pair
runuser -u postgres -- failover-backup --drop-ledger 2>/dev/null
echo retired
