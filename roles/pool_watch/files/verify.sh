#!/bin/sh
# Check the pooler and the pool watch on this host. Prints a line "problem: …" for each fault.
# usage: verify.sh POOLER PORT
pooler=$1 port=$2
for unit in "primacy-$pooler.service" primacy-pool-watch.service; do
    systemctl --quiet is-active "$unit" || echo "problem: $unit is $(systemctl is-active "$unit")"
    [ "$(systemctl is-enabled "$unit")" = enabled ] || echo "problem: $unit does not start at boot"
done
# Both poolers only warn if they cannot bind one address family. Clients use IPv4, so check who owns that socket.
listens() { ss -4Hltne "sport = :$port" | grep -q "uid:$(id -u "$pooler") "; }
for _ in $(seq 50); do
    ! listens || exit 0
    sleep 0.2
done
echo "problem: $pooler is not listening on port $port, which is held by $(ss -4Hltnp "sport = :$port" | grep -o 'users:.*' || echo no process)"
