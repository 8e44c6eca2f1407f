#!/bin/sh
# Print "due: REASON" if the agent needs a restart to pick up changed files, otherwise nothing.
systemctl --quiet is-active failover-agent.service || { echo "due: the agent is not running"; exit 0; }
started=$(cat /run/failover-agent/started-with 2>/dev/null) || { echo "due: the agent recorded no fingerprint at startup"; exit 0; }
now=$(/opt/failover-agent/fingerprint) || exit 1
[ "$started" = "$now" ] || echo "due: the agent's release, settings or secrets have changed since it started"
