#!/bin/sh
# start.sh FOLDER UNIT…: start each unit, or restart it if it was started with other files. Prints those that it started.
set -eu
folder=$1
shift
for unit; do
    record=$folder/.$unit.started-with
    files=$(cat "$folder"/* "/etc/systemd/system/$unit.service.d/60-primacy.conf" | sha256sum)
    if [ "$files" = "$(cat "$record" 2>/dev/null)" ] && systemctl --quiet is-active "$unit" && systemctl --quiet is-enabled "$unit"; then
        continue
    fi
    systemctl daemon-reload
    systemctl --quiet enable "$unit"
    systemctl restart "$unit"
    echo "$files" >"$record"
    sync -f "$record" # with the unit and its files, which must survive a power loss
    echo "$unit"
done
