"""The autoscaler's settings, observations and plan."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

State = Literal["stopped", "starting", "joining", "running", "draining", "stopping", "unavailable"]


@dataclass(frozen=True, slots=True)
class Policy:
    """The value of `primacy_replicas`. A target of 0 is not tracked."""

    min: int = 0
    max: int = 0
    cpu_percent: int = 0
    sessions: int = 0
    scale_out_after_s: int = 180
    scale_in_after_s: int = 900
    drain_timeout_s: int = 300


@dataclass(frozen=True, slots=True)
class Load:
    """A node's load, as its monitor has measured it."""

    serves: bool  # the agent's answer to /reader
    cpu_percent: float  # the recent mean
    sessions: float  # the recent mean
    open_sessions: int


@dataclass(frozen=True, slots=True)
class Node:
    """A standby or a replica, as the primary sees it."""

    name: str
    az: str
    is_replica: bool = False
    answers: bool = False  # its agent does
    streams: bool = False
    drained: bool = False
    load: Load | None = None  # None: unknown
    instance: str = ""  # a replica's state in EC2
    refusal: str = ""  # why EC2 rejected the last request to start or stop it

    @property
    def serves(self) -> bool:
        return self.load.serves if self.load else self.streams and not self.drained


@dataclass(frozen=True, slots=True)
class Orders:
    """The requests of operators and playbooks."""

    count: int | None = None  # set by `failoverctl replicas --count`
    by: str = ""
    held_until: float = 0.0  # a playbook is running, and no replica may be stopped
    skipped: tuple[str, ...] = ()  # replicas that a playbook could not configure


@dataclass(frozen=True, slots=True)
class Seen:
    now: float
    nodes: tuple[Node, ...]
    orders: Orders = Orders()
    lsn: int = 0  # of the primary
    timeline: int = 0
    has_clients: bool = True  # False: the cluster's other generation has them

    @property
    def is_held(self) -> bool:
        return self.now < self.orders.held_until


@dataclass(frozen=True, slots=True)
class Replica:
    state: State
    since: float
    why: str
    # stopped: it is not started before then. draining: it stops then. Other transitions are overdue after.
    until: float = 0.0
    extra: bool = False  # it runs for a playbook or to catch up, and not because of the load
    lsn: int = 0  # the primary's position when it was drained
    timeline: int = 0

    @property
    def failed_to_start(self) -> bool:
        return self.state == "stopped" and self.until > self.since


@dataclass(frozen=True, slots=True)
class Plan:
    """The result of one decision, and the memory of the next."""

    at: float = 0.0
    replicas: Mapping[str, Replica] = field(default_factory=dict)
    wanted: int = 0
    why: str = "the minimum"
    count: int | None = None  # the order that it has seen
    needed: int = 0  # by the present load, even above the maximum
    load: str = ""
    above_since: float | None = None
    below_since: float | None = None
