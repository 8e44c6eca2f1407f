"""The record of a run: what the clients saw, what was done to the cluster, and what it held in the end.

A client *requests* to append to the list of a key. Every attempt at a request brings an *element* that no
other attempt has, and the database applies at most one of them. So a retry cannot hide a discarded attempt.

Times are Unix times; all lab hosts share one clock.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Literal

WRITER, POOL, READER = "writer", "pool", "reader"  # the endpoints, as the service file names them

Lists = Mapping[int, Sequence[int]]


@dataclass(frozen=True, slots=True)
class Operation:
    """One attempt of one session. With an `error`, its outcome is unknown."""

    session: str
    via: str  # an endpoint, or the node to whose own address the session connects
    kind: Literal["append", "read", "wait"]
    began: float
    ended: float
    error: str = ""

    # Of an append.
    key: int = 0
    request: int = 0
    element: int = 0
    is_retry: bool = False

    # The answer, if the statement has one. A read has every list from its lowest key on.
    lists: Lists = field(default_factory=dict)
    node: str = ""
    timeline: int = 0  # 0: not a primary

    @property
    def is_commit(self) -> bool:
        return self.kind == "append" and not self.error


@dataclass(frozen=True, slots=True)
class Event:
    """A step of the run. `refused` is a fault or cure that could not be applied."""

    at: float
    kind: Literal["round", "fault", "cure", "refused", "recovered"]
    text: str


@dataclass(frozen=True, slots=True)
class Anomaly:
    kind: str
    at: float
    evidence: str


@dataclass(frozen=True, slots=True)
class Copy:
    """The rows that logical replication has delivered, beside those of its source."""

    name: str
    source: Set[int]
    received: Set[int]
    optional: Set[int] = frozenset()  # committed while its slot was being created


@dataclass(frozen=True, slots=True)
class History:
    sessions: Sequence[str]
    operations: Sequence[Operation]
    lists: Lists  # on the last primary
    applied: Mapping[int, int]  # there: the element of each request
    copies: Sequence[Copy] = ()
    events: Sequence[Event] = ()
    observed: Sequence[Anomaly] = ()  # during the run, such as a recovery that made no progress
    can_reset: bool = True  # otherwise a session waits for TCP's next retransmission
