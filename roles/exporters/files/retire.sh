#!/bin/sh
# retire.sh FOLDER UNIT…: stop the units that Primacy configured, and delete their keys. Prints what it changes; with
# CHECK_MODE, only that.
# The drop-in stays, because without it the package's unit would listen on all addresses in plain text.
set -eu
folder=$1
shift
[ -d "$folder" ] || exit 0
for unit; do
    if [ -e "/etc/systemd/system/$unit.service.d/60-primacy.conf" ] && systemctl cat "$unit" >/dev/null 2>&1; then
        echo "unit $unit: state: $(systemctl is-active "$unit") -> disabled"
        [ "${CHECK_MODE:-}" = True ] || systemctl --quiet disable --now "$unit"
    fi
done
echo "$folder: state: present -> absent"
[ "${CHECK_MODE:-}" = True ] || rm -r "$folder"
