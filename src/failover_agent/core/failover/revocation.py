"""Replace a primary that renews its lease, but is of no use to its standbys or clients (S13).

A standby *revokes* the lease: it writes the item again with a new token, and changes nothing that decides who
may write or claim. The holder's next write is refused, so it stops, and its sync set stays as it is. From
there on, everything is as if the holder had stopped renewing: the standbys wait, seal and claim as always.

The standbys do so when they all miss the primary. For as long as that may take, a `quorum` primary keeps
waiting for them instead of committing alone, and any primary leaves their readers where they are. It cannot
ask them, because it may be unable to hear them.
"""

from __future__ import annotations

import math

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover.election import unfit
from failover_agent.core.lease.suspicion import expires_at
from failover_agent.core.model import LeaseItem, LeaseSeen, NodeReport, Server, ServerState
from failover_agent.core.monitoring.liveness import IDLE_BYTES
from failover_agent.core.snapshot import Snapshot

# Between a primary and one standby, neither can tell whose network is at fault.
LEAST_WITNESSES = 2
# The standbys need one ttl to miss the primary, and then agree and write.
PRIMARY_WAITS_TTLS = 2


# The standbys' side


def i_lack_the_primary(s: Snapshot) -> bool:
    """True while this standby gets no reports from the holder, or no WAL although the holder serves."""
    item = s.item()
    if item is None or item.holder is None or item.holder.name == s.me.name:
        return False
    is_restarting = item.suspect_after_s >= item.ttl_s  # L8
    if is_restarting or not isinstance(s.server, Server) or not node_facts.i_am_a_standby(s):
        return False

    holder = s.report_of(item.holder.name)
    if holder is None:
        return True
    has_replayed = node_facts.unreplayed(s) <= IDLE_BYTES  # PostgreSQL reconnects only then
    return holder.serving and s.server.upstream == holder.name and s.unmoved_s > 0 and has_replayed


def i_miss_the_primary(s: Snapshot) -> bool:
    """True once it has lacked the primary for one ttl. The last report counted for a part of that."""
    item = s.item()
    if item is None or not s.lacking_s:
        return False
    is_unheard = s.report_of(item.last_holder) is None
    return s.lacking_s + (s.timings.suspect_after_s if is_unheard else 0.0) >= item.ttl_s


def all_standbys_miss_the_primary(s: Snapshot) -> bool:
    """True if this member of the sync set and all others miss the primary, and could replace it."""
    item = s.item()
    if item is None or item.paused:
        return False
    if s.me.name not in item.sync.members or not i_miss_the_primary(s):
        return False

    witnesses = {s.me.name, *(r.name for r in s.fresh() if r.missed_epoch == item.epoch)}
    if len(witnesses) < LEAST_WITNESSES or not witnesses.issuperset(item.sync.members):
        return False
    return not why_not_revoke(s) and not why_commits_may_be_lost(s)


def why_not_revoke(s: Snapshot) -> str:
    """Return why not even an operator can have this node revoke the lease, or "" if one can."""
    if not isinstance(s.lease, LeaseSeen) or s.lease.store_silence is not None:
        return f"{s.me.name} cannot read the lease"

    item = s.lease.item
    if item.holder is None or item.revoked_by:
        return "a change of primary is already under way"
    if item.holder.name == s.me.name:
        return f"{s.me.name} is the primary itself"
    if item.follows:
        return "this is a standby cluster, which has no primary"
    if item.is_upgrading:
        return "a major upgrade is under way"
    if bound := peer_facts.who_is_bound_by_a_promise(s):
        return f"the primary is running without DynamoDB, covered by promises of {', '.join(bound)}"
    return ""


def why_commits_may_be_lost(s: Snapshot) -> str:
    """Return why no standby could prove that it has every acknowledged commit, or "" if one could (S1)."""
    item = s.item()
    assert item is not None, "called only where a lease was seen"
    if item.mode == "async":
        return "in async mode, commits do not wait for a standby"
    if not item.sync.k:
        return f"{item.last_holder} commits alone"

    candidates = {r.name: peer_facts.candidate_of(r) for r in s.fresh()} | {s.me.name: peer_facts.myself(s)}
    for name in item.sync.members:
        candidate = candidates.get(name)
        if candidate is None:
            return f"{name} may be the only standby with the last commits, and does not answer"
        why = "a volume refuses writes" if candidate.may_fail_to_promote else unfit(candidate, item, math.inf)
        if why:
            return f"{name} may be the only standby with the last commits, and {why}"
    return ""


# The primary's side


def standbys_may_take_over(s: Snapshot, item: LeaseItem, gone_s: float) -> bool:
    """True while a primary that lost its last sync standby `gone_s` ago must not commit alone."""
    if item.paused or gone_s >= PRIMARY_WAITS_TTLS * item.ttl_s:
        return False

    witnesses = {member.name for member in s.others if _may_miss_me(s.report_of(member.name))}
    return len(witnesses) >= LEAST_WITNESSES and witnesses.issuperset(item.sync.members)


def i_suspect_myself(s: Snapshot, gone_s: float) -> bool:
    """True while a primary that no standby has followed for `gone_s` must leave the readers to them."""
    item = s.held_lease.item if s.held_lease else None
    return item is not None and item.sync.k > 0 and standbys_may_take_over(s, item, gone_s)


def _may_miss_me(report: NodeReport | None) -> bool:
    """False only if the standby's own report rules it out."""
    if report is None:
        return True
    is_standby = isinstance(report.server, Server) and report.server.state is ServerState.STANDBY
    return is_standby and report.reads_store and not report.drained


def my_lease_was_revoked(s: Snapshot) -> bool:
    item = s.item()
    return item is not None and bool(item.revoked_by) and item.last_holder == s.me.name


def the_standbys_go_first(s: Snapshot) -> bool:
    """True for one ttl after this node's revoked lease has expired. If none has claimed by then, none can."""
    if not isinstance(s.lease, LeaseSeen) or not my_lease_was_revoked(s):
        return False
    return s.now < expires_at(s.lease) + s.lease.item.ttl_s
