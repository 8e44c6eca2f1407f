#!/bin/sh
# Stop and disable Primacy's poolers except the named one. Prints what it changes; with CHECK_MODE, only that.
# usage: retire.sh pgpool|pgbouncer|none
for pooler in pgpool pgbouncer; do
    unit=primacy-$pooler.service
    [ "$pooler" != "$1" ] && systemctl --quiet is-enabled "$unit" 2>/dev/null || continue
    echo "unit $unit: at boot: enabled -> disabled"
    [ "${CHECK_MODE:-}" = True ] || systemctl disable --now --quiet "$unit" primacy-pool-watch.service
done
