#!/bin/sh
# Stop and disable Primacy's poolers except the named one, and print their units.
# usage: retire.sh pgpool|pgbouncer|none
for pooler in pgpool pgbouncer; do
    unit=primacy-$pooler.service
    [ "$pooler" != "$1" ] && systemctl --quiet is-enabled "$unit" 2>/dev/null || continue
    systemctl disable --now --quiet "$unit" primacy-pool-watch.service && echo "$unit"
done
