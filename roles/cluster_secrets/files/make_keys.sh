#!/bin/bash
# make_keys.sh KIND…: make a private key for each kind of certificate. Prints the public keys by kind, as YAML.
# A key's file is named after its public key, so a key that is still in use is never overwritten.
set -euo pipefail
mkdir -p /etc/primacy
umask 077
mkdir -p /etc/primacy/keys
cd /etc/primacy/keys
for kind; do
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out new
    public=$(openssl pkey -in new -pubout)
    sync new
    mv new "$(sha256sum <<<"$public" | cut -d ' ' -f 1).key"
    echo "$kind: |"
    sed 's/^/  /' <<<"$public"
done
sync .
