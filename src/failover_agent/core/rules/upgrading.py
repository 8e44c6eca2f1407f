"""Rules for a major upgrade (U1).

They come before the rules that judge the data directory: the old one has no control file from pg_upgrade on,
and looks foreign after the commit. No later rule is reached while the lease names an upgrade under way.
"""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import upgrading as upgrade_facts
from failover_agent.core.rules import details
from failover_agent.core.rules.rule import Rule, do
from failover_agent.core.snapshot import Release, Snapshot, StartStandby, Upgrade


def _failure(s: Snapshot) -> str:
    return s.upgrading.failure if s.upgrading else ""


_AFTER_THE_COMMIT = (
    Rule(
        "upgrade-gives-way",
        when=(
            upgrade_facts.no_epoch_has_begun_since,
            node_facts.i_hold_the_lease,
            upgrade_facts.the_new_version_does_not_start,
        ),
        then=do(Release("")),
        because="the new version does not start on this node: releasing the lease to the upgraded standbys",
        do="Read `journalctl -u failover-upgrade -u primacy-postgresql`.",
    ),
    Rule(
        "held-back",
        when=(
            upgrade_facts.i_run_the_old_version,
            node_facts.i_do_not_hold_the_lease,
            upgrade_facts.i_am_held_back,
        ),
        then=details.stop,
        because="this node was held back in a major upgrade: keeping its old data, and PostgreSQL stopped",
        do="`primacy upgrade` lets it join the upgraded cluster.",
    ),
    Rule(
        "upgrade-switch",
        when=(upgrade_facts.i_run_the_old_version,),
        then=do(Upgrade("switch")),
        because="the lease names a new major version: installing its files and restarting the agent",
        do="If this persists, read `journalctl -u failover-upgrade`, and run `primacy upgrade` again on the"
        " controller.",
    ),
    Rule(
        "upgrade-start",
        when=(upgrade_facts.no_epoch_has_begun_since, upgrade_facts.i_may_start_the_new_version),
        then=do(StartStandby("")),
        because="starting the new major version as a standby",
    ),
    Rule(
        "upgrade-new-epoch",
        when=(upgrade_facts.no_epoch_has_begun_since, node_facts.i_hold_the_lease, node_facts.i_am_a_standby),
        then=do(Upgrade("release")),
        because="the new major version runs: releasing the lease, to claim it in a new epoch",
    ),
    Rule(
        "upgrade-starting",
        when=(upgrade_facts.no_epoch_has_begun_since, node_facts.i_hold_the_lease),
        because="this node holds the lease; waiting for the new major version to start",
    ),
    Rule(
        "upgrade-primary-first",
        when=(
            upgrade_facts.no_epoch_has_begun_since,
            node_facts.i_am_a_standby,
            upgrade_facts.the_primary_may_yet_claim,
        ),
        because="waiting for the primary to start the new major version: only it has the logical slots",
    ),
)

_BEFORE_THE_COMMIT = (
    Rule(
        "upgrade-cancel",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_hold_the_lease,
            upgrade_facts.i_cannot_continue,
        ),
        then=do(Upgrade("cancel")),
        because="the major upgrade failed: removing it from the lease",
        detail=_failure,
    ),
    Rule(
        "upgrade-abandoned",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_do_not_hold_the_lease,
            upgrade_facts.no_node_can_continue,
        ),
        then=do(Upgrade("cancel")),
        because="the primary lost its lease during a major upgrade: removing the upgrade from the lease",
    ),
    Rule(
        "upgrade-begin",
        when=(
            upgrade_facts.an_upgrade_was_requested_here,
            node_facts.i_hold_the_lease,
            upgrade_facts.the_lease_lacks_my_attempt,
        ),
        then=do(Upgrade("begin")),
        because="an operator requested a major upgrade: recording it in the lease",
    ),
    Rule(
        "upgrade-undo",
        when=(
            upgrade_facts.my_part_is_open,
            upgrade_facts.the_lease_lacks_my_attempt,
            node_facts.i_do_not_back_off,
        ),
        then=do(Upgrade("undo")),
        because="the major upgrade was canceled: making the old version ready to start",
        detail=_failure,
        do="Correct the cause, and run `primacy upgrade` again on the controller.",
    ),
    Rule(
        "upgrade",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_hold_the_lease,
            upgrade_facts.an_upgrade_was_requested_here,
        ),
        then=do(Upgrade("run")),
        because="closing the gate, stopping PostgreSQL and running pg_upgrade",
    ),
    Rule(
        "upgrade-commit",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_hold_the_lease,
            upgrade_facts.every_node_is_built,
        ),
        then=do(Upgrade("commit")),
        because="the new data directories are built: naming the new system identifier in the lease",
        do="If this persists, the DynamoDB write is failing: `primacy explain StoreUnreachable`.",
    ),
    Rule(
        "upgrade-stop",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_do_not_hold_the_lease,
            upgrade_facts.i_have_to_stop,
        ),
        then=do(Upgrade("stop")),
        because="the primary has stopped for a major upgrade: stopping at the same checkpoint",
    ),
    Rule(
        "upgrade-link",
        when=(
            upgrade_facts.an_upgrade_is_under_way,
            node_facts.i_do_not_hold_the_lease,
            upgrade_facts.i_have_to_link,
        ),
        then=do(Upgrade("link")),
        because="the primary has run pg_upgrade: building the new data directory from this node's own files",
    ),
    Rule(
        "upgrade-waits",
        when=(lambda s: upgrade_facts.an_upgrade_is_under_way(s) or upgrade_facts.my_part_is_open(s),),
        because="a major upgrade is in progress; waiting for the other nodes, or for DynamoDB",
        detail=lambda s: ", ".join(upgrade_facts.awaited(s)),
        do="Wait. `failoverctl upgrade` shows the progress.",
    ),
)

UPGRADING = (*_AFTER_THE_COMMIT, *_BEFORE_THE_COMMIT)
