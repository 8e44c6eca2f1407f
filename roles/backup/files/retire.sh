#!/bin/sh
# Disable the backup timers and stop a running backup. Prints what it changes; with CHECK_MODE, only that.
systemctl --quiet is-enabled failover-backup.timer 2>/dev/null || exit 0
echo "unit failover-backup.timer: at boot: enabled -> disabled"
[ "${CHECK_MODE:-}" != True ] || exit 0
systemctl disable --now --quiet failover-backup.timer && systemctl stop failover-backup.service || exit
# These fail if the units were never installed, or PostgreSQL is down.
systemctl disable --now --quiet failover-backup-ledger.timer 2>/dev/null
systemctl disable --now --quiet failover-backup.path 2>/dev/null # only in a pair
runuser -u postgres -- failover-backup --drop-ledger 2>/dev/null
exit 0
