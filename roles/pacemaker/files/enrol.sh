#!/bin/sh
# Import the output of voter.sh into the certificate database of corosync-qdevice. Prints nothing if it is up to date.
set -eu
{
    read -r digest
    read -r authority
    read -r credentials
} || exit 1
umask 077
mkdir -p /etc/corosync/qdevice/net
cd /etc/corosync/qdevice/net
[ "$(cat enrolled 2>/dev/null)" != "$digest" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
echo "$authority" | base64 -d >"$work/ca.crt"
echo "$credentials" | base64 -d >"$work/cluster.p12"
systemctl stop corosync-qdevice.service # the next task starts it, in this run or another
rm -rf nssdb
corosync-qdevice-net-certutil -i -c "$work/ca.crt" >&2
corosync-qdevice-net-certutil -m -c "$work/cluster.p12" >&2
echo "$digest" >enrolled
echo "imported the certificate $digest"
