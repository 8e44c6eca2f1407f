#!/bin/sh
# Remove the helper units that playbooks/remove.yml installed, and print their names.
for unit in primacy-vip.service primacy-backup.timer; do
    file=/etc/systemd/system/$unit
    [ -e "$file" ] || continue
    systemctl disable --now --quiet "$unit" && rm "$file" && echo "$unit"
done
