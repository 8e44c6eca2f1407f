#!/bin/sh
# Restart a pooler without refusing new clients: their SYN packets are dropped meanwhile, so their kernels try again.
# usage: restart.sh POOLER PORT
set -e
trap 'nft delete table inet primacy_pool_restart' EXIT
# The element expires even if this script is killed.
nft -f - <<END
table inet primacy_pool_restart
delete table inet primacy_pool_restart
table inet primacy_pool_restart {
    set ports { type inet_service; flags timeout; elements = { $2 timeout 15s }; }
    chain input { type filter hook input priority filter; tcp dport @ports tcp flags & (syn | ack) == syn drop; }
}
END
sleep 0.5 # for logins under way
systemctl restart "primacy-$1.service"
for _ in $(seq 100); do
    [ -z "$(ss -Hltn "sport = :$2")" ] || break
    sleep 0.05
done
