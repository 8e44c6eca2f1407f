#!/bin/sh
# Check the pooler and the pool watch on this host. Prints a line "problem: …" for each fault.
# usage: verify.sh POOLER PORT
pooler=$1 port=$2
for unit in "primacy-$pooler.service" primacy-pool-watch.service; do
    systemctl --quiet is-active "$unit" || echo "problem: $unit is $(systemctl is-active "$unit")"
    [ "$(systemctl is-enabled "$unit")" = enabled ] || echo "problem: $unit does not start at boot"
done
# pgpool only warns if it cannot bind its port, so check who owns the socket.
listens() { ss -Hltne "sport = :$port" | grep -q "uid:$(id -u "$pooler") "; }
for _ in $(seq 50); do
    ! listens || exit 0
    sleep 0.2
done
echo "problem: $pooler is not listening on port $port, which is held by $(ss -Hltnp "sport = :$port" | grep -o 'users:.*' || echo no process)"
