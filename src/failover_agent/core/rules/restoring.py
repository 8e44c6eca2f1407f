"""Rules for a node that performs an in-place point-in-time recovery (B1).

They come right after the safety rules: no later rule may start, promote or follow with half-restored data.
"""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import restoring as restore_facts
from failover_agent.core.rules import details
from failover_agent.core.rules.rule import Rule, do
from failover_agent.core.snapshot import AllowClaim, FollowAgain, Release, Restore, StopPostgres

RESTORING = (
    Rule(
        "restore-names-standbys",
        when=(node_facts.i_hold_the_lease, restore_facts.a_standby_is_locked_out),
        then=lambda s: (AllowClaim(restore_facts.locked_out_standbys(s)),),
        because="this node claimed a new lease during a restore: listing the standbys that have all the old"
        " data, so that they can take over if the restore is canceled",
    ),
    Rule(
        "restore-given-up",
        when=(node_facts.i_hold_the_lease, restore_facts.the_restore_was_canceled),
        then=do(*details.SHUT_OUT, StopPostgres(), Release("", data_lost=True)),
        because="failover was resumed during the restore: releasing the lease to a node that still has all"
        " data, to clone it afterwards",
    ),
    Rule(
        "restore-undo",
        when=(
            node_facts.i_hold_the_lease,
            restore_facts.the_restore_failed,
            restore_facts.a_standby_has_the_old_data,
        ),
        then=do(Restore()),
        because="the restore failed and a standby has all the old data: resuming failover so that it takes"
        " over",
    ),
    Rule(
        "restore-failed",
        when=(node_facts.i_hold_the_lease, restore_facts.the_restore_failed),
        because="the restore failed, and no standby that could take over is known to have all the old data",
        do="Start a standby, or run `primacy ctl --node THIS_NODE restore` again: `primacy status` shows"
        " the target that restores the old data.",
    ),
    Rule(
        "restore-rests",
        when=(
            node_facts.i_hold_the_lease,
            restore_facts.i_have_to_restore,
            node_facts.i_back_off_after_a_failure,
        ),
        because="a step of the restore failed; retrying shortly",
        do="Read the preceding `event=trouble` in `journalctl -u failover-agent`. `primacy resume`"
        " cancels the restore, and another node takes over with all data.",
    ),
    Rule(
        "restore",
        when=(node_facts.i_hold_the_lease, restore_facts.i_have_to_restore),
        then=do(Restore()),
        because="running the in-place point-in-time recovery that an operator requested",
        do="Wait. `primacy status` shows its progress.",
    ),
    Rule(
        "restore-claims",
        when=(
            node_facts.i_do_not_hold_the_lease,
            restore_facts.i_am_half_restored,
            restore_facts.i_may_continue,
        ),
        then=details.claim,
        because="claiming the lease to continue the in-place restore",
    ),
    Rule(
        "late-unasked",
        when=(
            node_facts.i_do_not_hold_the_lease,
            restore_facts.i_get_ready_for_the_primary,
            restore_facts.the_primary_asks_no_more,
        ),
        then=do(StopPostgres(), FollowAgain()),
        because="the primary no longer requests the restore: resuming as a delayed standby",
    ),
    Rule(
        "late-goes-back",
        when=(
            node_facts.i_do_not_hold_the_lease,
            restore_facts.i_get_ready_for_the_primary,
            restore_facts.my_data_is_not_ready,
        ),
        then=do(Restore()),
        because="the primary asked this delayed standby to restore the cluster: replaying up to the target",
        do="Wait. `primacy status` shows its progress.",
    ),
    Rule(
        "late-ready",
        when=(node_facts.i_do_not_hold_the_lease, restore_facts.i_get_ready_for_the_primary),
        because="this delayed standby has reached the target; waiting for the primary to hand over the lease",
    ),
    Rule(
        "restore-waits",
        when=(
            node_facts.i_do_not_hold_the_lease,
            restore_facts.i_am_half_restored,
            restore_facts.no_other_node_serves,
        ),
        because="the data is half restored; waiting to reclaim the lease, or for a primary to clone from",
        do="If this persists: `primacy explain not-me`.",
    ),
)
