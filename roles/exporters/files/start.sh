#!/bin/sh
# start.sh FOLDER UNIT…: start each unit, or restart it if it was started with other files. Prints what it changes; with
# CHECK_MODE, only that.
set -eu
folder=$1
shift
for unit; do
    record=$folder/.$unit.started-with
    files=$(cat "$folder"/* "/etc/systemd/system/$unit.service.d/60-primacy.conf" | sha256sum)
    at_boot=$(systemctl is-enabled "$unit" 2>/dev/null) || true
    state=$(systemctl is-active "$unit") || true
    [ "$state" != active ] || [ "$files" = "$(cat "$record" 2>/dev/null)" ] || state=outdated
    [ "$at_boot" = enabled ] || echo "unit $unit: at boot: ${at_boot:-not-found} -> enabled"
    [ "$state" = active ] || echo "unit $unit: state: $state -> active"
    if [ "$at_boot $state" = "enabled active" ] || [ "${CHECK_MODE:-}" = True ]; then
        continue
    fi
    systemctl daemon-reload
    systemctl --quiet enable "$unit"
    systemctl restart "$unit"
    echo "$files" >"$record"
    sync -f "$record" # with the unit and its files, which must survive a power loss
done
