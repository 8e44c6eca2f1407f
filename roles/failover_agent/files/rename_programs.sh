#!/bin/sh
# Have the units of 0.4.0 start primacy-node, before `current` moves to a release without the modules that they name. Every unit can
# start after each step, so an interruption leaves none dead. Prints the units that it changes.
# usage: rename_programs.sh RELEASE_DIR UNIT_DIR
set -eu
release=$1 units=$2
bin=${release%/releases/*}/current/venv/bin

[ -d "$bin" ] || exit 0
[ -L "$bin/primacy-node" ] || [ ! -e "$bin/primacy-node" ] || exit 0

# The new name must work while `current` is 0.4.0: now, and after a rollback that leaves some units as they are.
ln -sfn "$release/venv/bin/primacy-node" "$bin/primacy-node"
sync -f "$bin"

grep -lsE 'python( -[Iu])* -m (failover_agent|primacy\.node)\.' "$units"/failover-*.service "$units"/failover-schedule.service.d/drill.conf |
while read -r unit; do
    sed -i -E '
        /^ConditionPathExistsGlob=.*\/site-packages\//d
        s/python( -[Iu])* -m failover_agent\.cli\.timer/primacy-node switchover-timer/
        s/python( -[Iu])* -m failover_agent\.drill\.timer/primacy-node drill-timer/
        s/python( -[Iu])* -m failover_agent\.iam_login/primacy-node iam-login/
        s/python( -[Iu])* -m failover_agent\.migration/primacy-node migrate/
        s/python( -[Iu])* -m failover_agent\.rotation --timer/primacy-node rotation-timer/
        s/python( -[Iu])* -m failover_agent\.storage\.filesystem/primacy-node grow-at-boot/
        s/python( -[Iu])* -m failover_agent\.(prewarm|storage|upgrade)/primacy-node \2/
        s/python( -[Iu])* -m primacy\.node\.housekeeping/primacy-node housekeeping/
        s/python( -[Iu])* -m primacy\.node\.verify\.follow_up/primacy-node examine-pages/
        s/python( -[Iu])* -m primacy\.node\.verify/primacy-node verify-rewind/
    ' "$unit"
    echo "$unit"
done
sync -f "$units"
systemctl daemon-reload
