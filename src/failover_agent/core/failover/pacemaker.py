"""Where Pacemaker decides who is primary: what it told this node, and what this node offers it (D1 to D5).

Pacemaker's word is a leave to take the lease, and no more: the lease proves who may write, whatever Pacemaker
believes. So a fence that did not happen, or a person's wrong word for one, leaves a cluster without a primary
and never with two.

→ an operator vouched by `stonith_admin --confirm` for a node that still served.
"""

from __future__ import annotations

import math

from failover_agent.core.facts import node as f
from failover_agent.core.facts import peers as o
from failover_agent.core.failover.election import on_the_line, unfit
from failover_agent.core.lease.suspicion import free_since, is_expired, is_free
from failover_agent.core.model import LeaseItem, LeaseSeen, NodeReport, Role, Server, ServerState
from failover_agent.core.replication.lsn import show
from failover_agent.core.snapshot import Snapshot

HEARD_S = 30.0  # Pacemaker asks every node several times within this, unless it was told not to, or is gone
FOLLOWED_S = 5.0  # a stream may break for so long, and its standby still counts as one that followed

NEVER = -1_000_000  # Pacemaker's -INFINITY
ACCEPTED, OFFERED, HOLDS, FIRST = 3000, 2000, 1000, 800  # scores; each far above those after it
PER_NAME, LAST, BEHIND = 10, 50, 400

STRANDED_S = 15.0  # nobody was promoted for so long: who was fenced may be the one that is missing


def pacemaker_decides(s: Snapshot) -> bool:
    """As the lease says, or last said: what Pacemaker told is forgotten where the agents decide."""
    item = s.mine.item if s.mine is not None else s.item()
    return item.stack == "pacemaker" if item is not None else s.told is not None


def i_may_claim_as_far_as_it_goes(s: Snapshot) -> bool:
    """It promoted this node, and says so still; or it did, and the lease was this node's last (D2).

    The second goes on while Pacemaker is told to keep its hands off: a restart in place is no move.
    """
    if not pacemaker_decides(s):
        return True
    if s.told is None or s.told.role != "primary":
        return False
    item = s.item()
    return s.now - s.told.at <= HEARD_S or (item is not None and item.last_holder == s.me.name)


def it_has_not_promoted_me(s: Snapshot) -> bool:
    return not i_may_claim_as_far_as_it_goes(s)


def it_takes_my_role(s: Snapshot) -> bool:
    """Only its word does: silence leaves the primary where it is."""
    return pacemaker_decides(s) and s.told is not None and s.told.role != "primary"


def it_has_me_stopped(s: Snapshot) -> bool:
    return pacemaker_decides(s) and s.told is not None and s.told.role == "stopped"


def score(s: Snapshot) -> int:
    """What this node offers Pacemaker: a number of its own that stays the same while nothing is wrong (D3).

    → scores went by WAL positions. Each change makes Pacemaker drop its plan and begin anew, so under load
    nobody was promoted.
    """
    if f.the_lease_is_mine(s):
        return HOLDS
    if why_not(s):
        return NEVER
    if o.a_person_accepted_the_loss(s):
        return ACCEPTED
    if _is_offered(s):
        return OFFERED
    rank = sorted(m.name for m in (s.me, *s.others)).index(s.me.name)
    if _lets_others_go_first(s):
        return FIRST - BEHIND - PER_NAME * rank
    return FIRST + LAST if _may_go_on(s) else FIRST - PER_NAME * rank


def why_not(s: Snapshot) -> str:
    """Why Pacemaker must not promote this node; empty: it may."""
    if s.lease is not None and not isinstance(s.lease, LeaseSeen):
        return "DynamoDB does not answer, so it cannot take the lease"
    item = s.item()
    if item is None:
        return "there is no lease"
    if s.job:
        return f"it is busy: {s.job}"
    if s.half_rewound:
        return "a rewind was interrupted there"
    if o.a_person_accepted_the_loss(s):
        return "" if f.i_am_a_standby(s) else "its PostgreSQL is not a standby"
    by_seals = item.mode != "async"
    if why := unfit(o.myself(s), item, math.inf if by_seals else s.lag_limit_bytes):
        return why
    if o.another_node_serves(s):
        return "it does not stream from the primary" if s.unstreamed_s > FOLLOWED_S else ""
    return "" if by_seals or _is_offered(s) else _why_not_known_whole(s, item)


def _why_not_known_whole(s: Snapshot, item: LeaseItem) -> str:
    """In mode async nobody vouches for a standby: it followed to the end, or knows what the others have (D4).

    → two nodes: db2 died, db1 wrote on alone and died, db2 booted alone. Pacemaker had quorum by its third
    vote and promoted db2: all that db1 had acknowledged since was gone, with less lag than is allowed.
    """
    assert isinstance(s.server, Server), "checked by unfit"
    if s.followed == item.epoch or on_the_line(s.server, item) >= item.lsn:
        return ""
    silent = [m.name for m in s.others if not _tells_its_position(s.report_of(m.name))]
    if not silent:
        return ""
    has, wrote = show(on_the_line(s.server, item)), f"{item.last_holder} had written up to {show(item.lsn)}"
    return f"{wrote}, it has {has}; waiting for {', '.join(silent)}"


def _tells_its_position(report: NodeReport | None) -> bool:
    if report is None or not isinstance(report.server, Server):
        return False
    return report.server.state is ServerState.ABSENT or report.server.received_lsn > 0


def _is_offered(s: Snapshot) -> bool:
    return f.it_was_offered_to_me(s) and isinstance(s.lease, LeaseSeen) and not is_expired(s.lease, s.now)


def _lets_others_go_first(s: Snapshot) -> bool:
    """After trouble of its own, or while nobody serves and another standby has more WAL: it would wait."""
    if s.stands_back:
        return True
    item = s.item()
    if item is None or o.another_node_serves(s) or not isinstance(s.server, Server):
        return False
    mine = on_the_line(s.server, item)
    return any(
        isinstance(r.server, Server)
        and r.server.state is ServerState.STANDBY
        and on_the_line(r.server, item) > mine
        for r in s.fresh()
    )


def _may_go_on(s: Snapshot) -> bool:
    """The last holder, while nobody serves: it needs no seals, which may be missing.

    → db2 was promoted and waited for a seal of db3, which had lost its data; db1 was back with everything.
    """
    item = s.item()
    return item is not None and item.last_holder == s.me.name and not o.another_node_serves(s)


def is_stranded(s: Snapshot) -> bool:
    """Everybody had time to take the lease, and nobody could."""
    if not isinstance(s.lease, LeaseSeen) or f.the_lease_is_mine(s):
        return False
    return is_free(s.lease, s.me.name, s.now) and s.now >= free_since(s.lease, s.me.name) + STRANDED_S


def follows(s: Snapshot) -> int | None:
    """The epoch whose holder this standby follows; 0: it lost its stream; None: as it was."""
    item = s.item()
    if item is None or not isinstance(s.server, Server) or not o.another_node_serves(s):
        return None
    if s.server.streaming and s.server.upstream == item.last_holder:
        return item.epoch
    return 0 if s.unstreamed_s > FOLLOWED_S else None


def ocf_role(s: Snapshot) -> Role:
    """What runs here, as it is found by a Pacemaker that has given no order yet (a fresh one adopts it)."""
    if f.the_lease_is_mine(s):
        return "primary"
    return "standby" if f.i_am_a_standby(s) else "stopped"


def another_holds_the_lease(s: Snapshot) -> bool:
    """And says so: then Pacemaker's idea that this node is primary is wrong (D2)."""
    return f.the_lease_is_not_mine(s) and any(r.holds_lease for r in s.fresh())
