#!/bin/sh
# pgpool accepts an old password for as long as it caches a connection that was opened with it. Close the cached connections if the
# roles' secrets have changed since the last run; otherwise print nothing.
# usage: forget.sh DIGEST DIRECTORY
set -e
[ -d "$2" ] || exit 0 # this host has no pgpool
[ "$(cat "$2/roles.sha256" 2>/dev/null)" != "$1" ] || exit 0
/usr/local/bin/failover-pool-watch --forget
echo "$1" >"$2/roles.sha256"
sync "$2/roles.sha256" "$2" # or the next run repeats this after a power loss
