#!/bin/sh
# Create the nodes' client certificate for corosync-qnetd if it is missing. Prints three lines: a digest, the CA certificate, and
# the client certificate with its key.
# usage: voter.sh CLUSTER
set -eu
cluster=$1 database=/etc/corosync/qnetd/nssdb kept=/etc/corosync/qnetd/$1.p12
umask 077
if [ ! -e "$kept" ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    head -c 64 /dev/urandom >"$work/noise"
    echo >"$work/password"
    certutil -N -d "$work" -f "$work/password"
    certutil -R -s "CN=$cluster" -o "$work/request" -d "$work" -f "$work/password" -z "$work/noise" >&2
    corosync-qnetd-certutil -s -c "$work/request" -n "$cluster" >&2
    certutil -A -n "QNet CA" -t CT,c,c -d "$work" -f "$work/password" -i "$database/qnetd-cacert.crt"
    # corosync-qdevice looks the certificate up by this nickname.
    certutil -A -n "Cluster Cert" -t u,u,u -d "$work" -f "$work/password" -i "$database/cluster-$cluster.crt"
    pk12util -d "$work" -k "$work/password" -o "$work/p12" -W "" -n "Cluster Cert" >&2
    mv "$work/p12" "$kept"
fi
cat "$database/qnetd-cacert.crt" "$kept" | sha256sum | cut -d ' ' -f 1
base64 -w 0 "$database/qnetd-cacert.crt"
echo
base64 -w 0 "$kept"
echo
