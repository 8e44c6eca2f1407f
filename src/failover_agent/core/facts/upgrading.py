"""Predicates about a major upgrade (U1). While the lease is unknown, a node neither undoes nor continues."""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover import pacemaker
from failover_agent.core.model import LeaseItem, Server
from failover_agent.core.snapshot import Snapshot
from failover_agent.core.upgrade.upgrading import LeaseUpgrade, Upgrading

CATCH_UP_S = 10.0  # without replay, once a standby's stream has ended before the shutdown checkpoint
SILENT_S = 5.0  # the primary waits this long for a standby whose agent does not answer
SWITCH_S = 60.0  # for the holder to restart its agent, and again to start the new version


def lease_item(s: Snapshot) -> LeaseItem | None:
    """Prefer the holder's own copy: a resent write may have landed since `s.lease` was taken."""
    return s.held_lease.item if s.held_lease is not None else s.item()


def plan(s: Snapshot) -> LeaseUpgrade | None:
    item = lease_item(s)
    return item.upgrade if item else None


def an_upgrade_is_under_way(s: Snapshot) -> bool:
    item = lease_item(s)
    return item is not None and item.is_upgrading


def the_upgrade_is_committed(s: Snapshot) -> bool:
    return plan(s) is not None and not an_upgrade_is_under_way(s)


def _my_part(s: Snapshot) -> Upgrading | None:
    """Return this node's part in the upgrade that is under way, unless it has failed."""
    part = s.upgrading
    if part is None or part.failure:
        return None
    is_current = an_upgrade_is_under_way(s) and part.plan == plan(s)
    return part if is_current else None


def part_of(s: Snapshot, name: str) -> Upgrading | None:
    """Return another node's part in the upgrade that the lease names."""
    report = s.report_of(name)
    if report is None or report.upgrading is None:
        return None
    return report.upgrading if report.upgrading.plan == plan(s) else None


def primarys_part(s: Snapshot) -> Upgrading | None:
    item = s.item()
    return part_of(s, item.last_holder) if item else None


# Before the commit


def my_part_is_open(s: Snapshot) -> bool:
    """True if this node runs the old version, whose data directory may not be ready to start."""
    part = s.upgrading
    return part is not None and not part.is_over and s.postgres_version < part.plan.to_version


def an_upgrade_was_requested_here(s: Snapshot) -> bool:
    part = s.upgrading
    if part is None or s.held_lease is None:
        return False
    return part.step == "ordered" and not part.failure and part.plan.epoch == s.held_lease.epoch


def the_lease_lacks_my_attempt(s: Snapshot) -> bool:
    """True if the lease is known to name the old data, but not this node's attempt."""
    item = lease_item(s)
    part = s.upgrading
    if item is None or part is None:
        return False
    return item.system_identifier == part.plan.from_identifier and item.upgrade != part.plan


def i_cannot_continue(s: Snapshot) -> bool:
    part = _my_part(s)
    return part is None or part.is_over


def no_node_can_continue(s: Snapshot) -> bool:
    return (
        node_facts.no_agent_holds_the_lease(s)
        and not node_facts.i_am_bound_by_a_promise(s)
        and not s.me.replica
    )


def awaited(s: Snapshot) -> list[str]:
    """Return the standbys that have not yet reported what the primary needs from them."""
    own_part = _my_part(s)
    if own_part is None or own_part.by != s.me.name:
        return []

    built = dict.fromkeys(own_part.links, ("built", own_part.identifier))
    wanted = built | dict.fromkeys(own_part.keeps, ("stopped", ""))
    return [name for name in sorted(wanted) if not _has_reached(part_of(s, name), *wanted[name])]


def _has_reached(part: Upgrading | None, step: str, identifier: str) -> bool:
    if part is None or part.failure:
        return False
    return part.step == step and part.identifier == identifier


def every_node_is_built(s: Snapshot) -> bool:
    own_part = _my_part(s)
    return own_part is not None and own_part.step == "built" and not awaited(s)


def i_have_to_stop(s: Snapshot) -> bool:
    """True once this standby has replayed the primary's last checkpoint, or cannot be waited for."""
    primary = primarys_part(s)
    if primary is None or not primary.checkpoint or s.me.name not in (*primary.links, *primary.keeps):
        return False
    if s.upgrading is not None and s.upgrading.plan == primary.plan:
        return False
    replayed = isinstance(s.server, Server) and s.server.replayed_lsn > primary.checkpoint
    stalled_s = max(min(s.unstreamed_s, s.replay_still_s), s.blind_s)
    return replayed or node_facts.nothing_runs_here(s) or stalled_s > CATCH_UP_S


def i_have_to_link(s: Snapshot) -> bool:
    own_part = _my_part(s)
    primary = primarys_part(s)
    if own_part is None or primary is None:
        return False
    return own_part.step == "stopped" and s.me.name in own_part.links and primary.step == "built"


def why_give_up(s: Snapshot, lasted_s: float) -> str:
    """Return why this node's part has failed; empty if it has not. `lasted_s`: since the request."""
    part = s.upgrading
    if part is None or not part.can_fail or part.failure:
        return ""
    if the_upgrade_is_committed(s) and part.plan == plan(s):
        return ""

    if part.by != s.me.name:
        return f"{part.by} did not complete it" if the_lease_lacks_my_attempt(s) else ""
    if s.held_lease is None or s.held_lease.epoch != part.plan.epoch:
        return f"{s.me.name} lost the lease"
    if pacemaker.pacemaker_demotes_me(s):
        return f"Pacemaker demoted {s.me.name}"
    if s.restoring is not None and not s.restoring.is_over:
        return "an in-place restore was requested"
    if lasted_s > part.limit_s:
        return f"it was not complete after {part.limit_s:g} s"
    return _why_not_the_standbys(s, part)


def _why_not_the_standbys(s: Snapshot, own_part: Upgrading) -> str:
    for name in awaited(s):
        theirs = part_of(s, name)
        if theirs is not None and theirs.failure:
            return f"{name}: {theirs.failure}"
        waited_long_enough = own_part.step == "built" and s.upgrade_step_s > SILENT_S
        if waited_long_enough and s.report_of(name) is None:
            return f"the agent of {name} does not answer"
    return ""


# After the commit


def i_run_the_old_version(s: Snapshot) -> bool:
    """True if the upgrade is committed, and this agent's configuration still names an earlier version."""
    committed = plan(s)
    return committed is not None and the_upgrade_is_committed(s) and s.postgres_version < committed.to_version


def i_am_held_back(s: Snapshot) -> bool:
    return s.held_back


def no_epoch_has_begun_since(s: Snapshot) -> bool:
    """True if the lease is in the epoch of the commit. Every built node may claim it, so none may write."""
    item = lease_item(s)
    if item is None or item.upgrade is None:
        return False
    return the_upgrade_is_committed(s) and item.upgrade.epoch == item.epoch


def the_new_version_does_not_start(s: Snapshot) -> bool:
    runs = node_facts.i_am_a_standby(s) and not i_run_the_old_version(s)
    return not runs and (node_facts.starts_keep_failing(s) or s.upgrade_step_s > SWITCH_S)


def the_standbys_wait_for_my_claim(s: Snapshot) -> bool:
    """True if this node has committed the upgrade, and the lease still names it as the holder."""
    item = s.item()
    if item is None or item.holder is None:
        return False
    return item.holder.name == s.me.name and no_epoch_has_begun_since(s)


def the_primary_may_yet_claim(s: Snapshot) -> bool:
    """True for `SWITCH_S`, unless it has released the lease. Its lease can expire while its agent restarts.

    Its reports are not consulted: an agent that restarts on a busy host is as silent as a dead one.
    """
    item = s.item()
    if item is None or item.holder is None or item.stack == "pacemaker":
        return False
    if peer_facts.an_operator_accepted_the_loss(s):
        return False
    return item.holder.name != s.me.name and s.upgrade_step_s < SWITCH_S


def i_may_start_the_new_version(s: Snapshot) -> bool:
    if not node_facts.i_am_stopped(s) or node_facts.my_data_is_foreign(s) or node_facts.my_storage_hangs(s):
        return False
    return not (s.resting or node_facts.starts_keep_failing(s) or pacemaker.pacemaker_stops_me(s))
