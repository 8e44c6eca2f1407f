"""A node's view of the partner cluster and the witness."""

from __future__ import annotations

import math
from dataclasses import dataclass, field

from failover_agent.core.model import NodeReport, Pairing

SLOT_OWNER = "partner"  # in place of a member's name: all nodes of the partner share one slot
FRESH_S = 5.0  # how long the report of the partner's holder counts
REQUEST_S = 2.0  # for a request to another region, which may include a TLS handshake
READ_S = 5.0  # between two reads of every node, so that a local failover waits for none


def qualified(cluster: str, node: str) -> str:
    """Return a node's name in the other cluster. No member's name has a dot (X5)."""
    return f"{cluster}.{node}"


def is_qualified(name: str) -> bool:
    return "." in name


@dataclass(frozen=True, slots=True)
class Witness:
    """The witness's item. Only `attach`, `takeover` and `detach` write it, so its term may be old."""

    term: int
    ended: bool = False  # a cluster has detached: no takeover can follow


@dataclass(frozen=True, slots=True)
class PartnerLease:
    """The partner's lease, from a consistent read by one of its agents."""

    system_identifier: str
    pairing: Pairing | None
    holder: str  # empty: released
    timeline: int
    highest_timeline: int
    lsn: int


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A reason why a cluster would not serve as the writer, and what removes it."""

    why: str
    remedy: str


@dataclass(frozen=True, slots=True)
class PartnerAnswer:
    """The answer of one of the partner's agents."""

    lease: PartnerLease | None  # None: the partner has none yet
    report: NodeReport
    # what its standbys lack for a takeover; set only by the holder
    obstacle: Obstacle | None = None


@dataclass(frozen=True, slots=True)
class PartnerView:
    """This node's view of the pair, for one decision."""

    cluster: str  # the partner's name
    parity: int  # the parity of this cluster's terms and timelines (X4)
    has_witness: bool
    lease: PartnerLease | None = None  # the partner's lease as last read
    # the report of the partner's holder, under its qualified name, while it is fresh
    holder: NodeReport | None = None
    silent_s: float = math.inf  # the time since the partner last answered
    witness: Witness | None = None  # the witness as last read
    witness_silent_s: float = math.inf
    running_s: float = math.inf  # the time since this agent started
    highest_term: int = 0  # the highest term that any read has shown
    taken_term: int = 0  # the highest that a takeover began, rather than a switchover
    # the end of the permission to write, in a term that is at least `highest_term` (X1)
    permitted_until: float = -math.inf
    waited_s: float = 0.0  # how long this holder's lease has been in the state "taking over" (X2)
    replays_archive: bool = False  # this standby leader is replaying the partner's archive (X9)
    # the step of an operator's `region` command that waits for the loop
    requested_step: str = field(default="", metadata={"alias": "order"})
    is_foreign: bool = field(default=False, repr=False)  # it is the source of a migration (X10)

    @property
    def pairing(self) -> Pairing | None:
        return self.lease.pairing if self.lease else None

    def shows_end(self, term: int) -> bool:
        """True if the witness or the partner's lease was detached in this term, or in a later one."""
        witness = self.witness
        theirs = self.pairing
        by_witness = witness is not None and witness.ended and witness.term >= term
        by_partner = theirs is not None and not theirs.is_attached and theirs.term >= term
        return by_witness or by_partner

    def permits_until(self, own: Pairing | None) -> float:
        """Return until when the holder of a writer's lease with this pairing may write (X1)."""
        is_current = own is not None and own.partner == self.cluster and self.highest_term <= own.term
        return self.permitted_until if is_current else -math.inf
