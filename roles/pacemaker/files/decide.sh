#!/bin/sh
# Hand failover control from the agents to Pacemaker. Every step is idempotent. Until the last one, `primacy-changes-stack` records
# that the change is unfinished and that we, not an operator, enabled maintenance mode.
# usage: decide.sh [paused]     paused: `failoverctl resume` will end maintenance mode
set -eu
property() { crm_attribute --type crm_config --name "$@" >&2; }

# True once Pacemaker sees a promoted node with a positive promotion score. Without the score it would demote that node.
primary_seen() {
    name=$(crm_resource --locate --resource postgresql-clone 2>/dev/null | sed -n 's/.*: \(.*\) Promoted.*/\1/p')
    [ -n "$name" ] && attrd_updater --query --all --name master-postgresql 2>/dev/null |
        grep "host=\"$name\"" | grep -q 'value="[1-9]'
}

property primacy-changes-stack --update true
property maintenance-mode --update true
failoverctl stack pacemaker >&2

# Discard the resource state that Pacemaker recorded while the agents were in control.
crm_resource --refresh --resource postgresql-clone >&2
looks=0
until primary_seen; do
    looks=$((looks + 1))
    [ "$looks" -lt 120 ] || {
        echo "PrimaryNotSeen: after 60 s Pacemaker has not identified the primary. It stays in maintenance mode, so" \
            "there is no failover. HINT: check 'crm_mon -1A', then run this playbook again." >&2
        exit 1
    }
    sleep 0.5
done

[ "${1:-}" = paused ] || property maintenance-mode --delete
property primacy-changes-stack --delete
