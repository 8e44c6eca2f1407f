#!/bin/sh
# Print the active host settings, then what the host already has, for roles/primacy/vars/main.yml.
hostname
getent ahostsv4 "$(hostname)" | head -n 1
cat /proc/sys/net/ipv4/tcp_keepalive_time
systemctl is-enabled suspend.target

found() { echo "found $1: $(tr '\n' ' ')"; }
packages() { dpkg-query --show --showformat '${db:Status-Abbrev}${Package}\n' | sed -n "s/^$1 //p"; }

# apt has yet to protect these from autoremove.
automatic=$(awk '/^Package:/ { name = $2 } /^Auto-Installed: 1/ { print name }' /var/lib/apt/extended_states)
packages '[ih]i' | grep -vxF "$automatic" | found packages
packages hi | found held
sed -n 's|:.*:/nonexistent:/usr/sbin/nologin$||p' /etc/passwd | found users
for device in /dev/disk/by-id/*; do
    findmnt --types ext4 --source "$device" >/dev/null && echo "$device"
done | found ext4
ls -d /etc/primacy/* /etc/systemd/system/* /opt/failover-agent/releases/*/.complete 2>/dev/null | found paths
