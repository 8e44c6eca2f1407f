"""What happened between the two clusters of a pair, as values. Each cluster has its own history as well."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

from failover_agent.core.model import Fork
from tests.sim.history import History


@dataclass(frozen=True, slots=True)
class Crossing:
    """The first promotion of a term, or of a standby cluster that was detached."""

    at: float
    begun_at: float  # when the lease ceased to follow
    cluster: str
    node: str
    term: int
    how: str  # switchover, takeover or detach
    is_leader: bool  # the node began the term itself; if not, a local failover came between
    is_async: bool
    fork: Fork  # the end of the WAL that it had
    partner_lsn: int  # the furthest that any lease or node of the partner had got
    missing: tuple[int, ...]  # numbers of acknowledged writes that it lacks


@dataclass(frozen=True, slots=True)
class Replayed:
    """What a crossing has made of the partner's archive."""

    crossing: Crossing
    is_due: bool  # S3 answered throughout, and no operator skipped it
    left: tuple[int, ...]  # numbers of writes that it lacks, although the archive continues its WAL with them
    abandoned: tuple[int, ...]  # LSNs that it took from the archive, and that the partner had abandoned


@dataclass(slots=True)
class Order:
    """An operator's `failoverctl region STEP` on a node of `cluster`. No `answer`: its agent died."""

    begin: float
    cluster: str
    step: str
    words: Mapping[str, object]
    end: float = math.inf
    answer: Mapping[str, object] | None = None

    @property
    def says_gone(self) -> bool:
        return self.words.get("partner_is_gone") is True

    @property
    def wants_copy(self) -> bool:
        return self.words.get("independent_copy") is True


@dataclass(frozen=True, slots=True)
class WitnessRead:
    """A node of `cluster` read the witness."""

    at: float
    cluster: str
    is_attached: bool  # its lease
    is_reliable: bool  # no fault was on its way to the witness
    has_ended: bool  # the witness said so


@dataclass(frozen=True, slots=True)
class Replaced:
    """The data of a node was rewound, or cloned over."""

    at: float
    node: str
    how: str


@dataclass(frozen=True, slots=True)
class Quiet:
    """A time in which only `what` happened, to a healthy pair whose writer was `cluster`."""

    what: str
    cluster: str
    begin: float
    end: float


@dataclass(slots=True)
class PairHistory:
    has_witness: bool
    clusters: dict[str, History] = field(default_factory=dict)
    crossings: list[Crossing] = field(default_factory=list)
    replays: list[Replayed] = field(default_factory=list)
    orders: list[Order] = field(default_factory=list)
    replaced: list[Replaced] = field(default_factory=list)
    quiet: list[Quiet] = field(default_factory=list)
    reads: list[WitnessRead] = field(default_factory=list)
    served: list[tuple[float, str]] = field(default_factory=list)  # when a cluster heard its partner serve
    alone: dict[str, tuple[float, bool]] = field(default_factory=dict)  # when it detached; as the writer?
    parted_at: float = math.inf  # when an operator made two clusters of the pair: both may write from then on
