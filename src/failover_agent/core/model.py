"""The values that agents exchange and that `rules` decides on.

Times are seconds on the local node's CLOCK_BOOTTIME, which counts suspend and never steps; they are
meaningless on another node. LSNs are integer byte positions in the WAL. Labels such as L3 name the safety
rules in docs/development/safety-rules.md.

The lease is one item in DynamoDB (`LeaseItem`), and only its holder may be primary. The gate is a firewall
rule in front of PostgreSQL's port. It is closed by default and is only ever opened until a deadline, at which
the kernel closes it even if the agent hangs or is dead.

- It opens on the holder once PostgreSQL is primary, the lease names its timeline, and the sync set is in
  place (`SyncProgress`). On a standby it opens only for readers (`NodeReport.reads_open`).
- It stays open while its deadline is moved. A confirmed renewal (`WriteAccepted`) moves it to at most
  `ttl_s - margin_s` after the renewal was first sent (`Timings`). Where members may take over before the
  lease expires, it is also less than `suspect_after_s` after the last renewal or their last answers.
- It closes at the deadline, at once if another write has replaced the holder's (`Refused`), and before the
  holder releases the lease.
- A renewal whose result is `Unknown` neither moves the deadline nor closes the gate: see `WriteOutcome`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Literal, NamedTuple

from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.monitoring.health import WELL, Health
from failover_agent.core.monitoring.work import Work
from failover_agent.core.replication.slots import NOTHING_RETAINED, RetainedWal
from failover_agent.core.upgrade.upgrading import LeaseUpgrade, Upgrading
from failover_agent.errors import AgentError

Mode = Literal["async", "quorum", "strict"]
Stack = Literal["agents", "pacemaker"]  # who decides which node may take the lease
EgressState = Literal["open", "closed", ""]  # out of the VPC; empty: not known
LeadsTo = Literal["primary", "reader", "pool"]  # which node an endpoint is for

Role = Literal["stopped", "standby", "primary"]  # that Pacemaker gives a node
PairState = Literal["writer", "standby", "taking over", "detaching", "detached"]

# Version 2 adds the synchronous modes, 3 the pause, 4 Pacemaker and 5 a major upgrade that is under way; each
# restricts who may claim. An item uses the lowest version that can express it, so older agents keep working.
# Version 6 says which generation has the clients, 7 which of a pair of clusters writes, and 8 which
# instances are retired.
TURN_SCHEMA_VERSION = 6
PAIR_SCHEMA_VERSION = 7
LEASE_SCHEMA_VERSION = RETIRED_SCHEMA_VERSION = 8


@dataclass(frozen=True, slots=True)
class Unknown:
    """No trustworthy answer was received. Never the same as "no": a write may have been applied."""

    why: str
    # the underlying error, if it can be classified
    cause: AgentError | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class Damaged(Unknown):
    """No postmaster is running, and none can start: the control file is damaged or missing."""


@dataclass(frozen=True, slots=True)
class NotListening(Unknown):
    """The peer's host refused the connection: the host is up, but its agent is not running."""


@dataclass(frozen=True, slots=True)
class Overdue(Unknown):
    """The peer's last report is too old, but no request has failed since: this node may be the slow one."""


@dataclass(frozen=True, slots=True)
class TooNew(Unknown):
    """The lease item has a schema that only a newer agent may interpret or write."""


@dataclass(frozen=True, slots=True)
class Fork:
    """One line of a timeline history: `timeline` ended at `lsn` (PostgreSQL's .history files)."""

    timeline: int
    lsn: int


@dataclass(frozen=True, slots=True)
class Holder:
    """The lease holder. A name is not enough: two hosts may come from one volume snapshot (L2)."""

    name: str
    instance_id: str
    nonce: str  # new at every start of an agent


@dataclass(frozen=True, slots=True)
class Retired:
    """An instance that may never again act as the node `name` (L9)."""

    name: str
    instance_id: str


@dataclass(frozen=True, slots=True)
class SyncSet:
    """The synchronous standbys. Any |members| - k + 1 together hold every acknowledged commit (S1)."""

    members: tuple[str, ...] = ()
    k: int = 0
    version: int = 0
    # the IDs of the members' data directories, in the order of `members` (S5)
    incarnations: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Pairing:
    """A cluster's part in a pair with a cluster in another region (X1 to X3)."""

    partner: str
    term: int  # grows with every change of the writing cluster
    state: PairState
    mode: Mode = "async"  # the replication mode with which it resumes as the writer
    # it has streamed since it last wrote, so its readers see no commit that a takeover lost
    streamed: bool = False
    handed_at: Fork | None = None  # a switchover gave this term to the partner: where the WAL ended

    @property
    def is_attached(self) -> bool:
        return self.state not in ("detaching", "detached")


@dataclass(frozen=True, slots=True)
class LeaseItem:
    """The lease item in DynamoDB (L1). Every write is conditional and replaces the entire item.

    A claim raises the epoch, a renewal keeps it, and a release removes the holder. The item has no time of
    expiry: each node counts `ttl_s` on its own clock, from when it first sent or first saw the token.
    """

    cluster: str
    system_identifier: str  # empty until initdb has run
    holder: Holder | None  # None: released
    epoch: int  # grows by one with every claim, never shrinks
    token: str  # new at every write, but the same in every retry of that write
    ttl_s: float  # a node that has seen the same token for this long may consider the lease expired
    timeline: int  # the timeline that `lsn` belongs to
    lsn: int  # the holder's WAL position when it wrote this
    sync: SyncSet = SyncSet()
    may_claim: tuple[str, ...] = ()  # the nodes that may claim; in async mode, fewer than two means any (P2)
    claim_needs: Literal["any"] = "any"  # stored in every lease
    offered_to: str = ""  # the only node that may claim a released lease within one ttl; empty: any node
    schema_version: int = 1
    history: tuple[Fork, ...] = ()  # the last lines of `timeline`'s history; empty: unknown (older agent)
    agent: str = ""  # version of the agent that wrote it, for operators
    mode: Mode = "async"  # replication mode; changed at run time by the holder
    released_by: str = ""  # the last holder of a released lease, which seals refer to
    unfenced: tuple[Holder, ...] = ()  # earlier holders that neither released it nor are fenced (`fencing`)
    paused: str = ""  # when (UTC) an operator paused failover (`pausing`); empty: not paused
    # no node suspects a silent holder sooner, and the holder's gate closes before that (F6); 0: older agent
    suspect_after_s: float = 0.0
    stack: Stack = "agents"  # switched at run time, by the holder (D1)
    # the highest timeline that a holder may have begun, and that standbys may have followed (N2)
    reserved_timeline: int = 0
    upgrade: LeaseUpgrade | None = None  # the last major upgrade, unless it was canceled (U1)
    early_claimants: tuple[str, ...] = ()  # async: nodes that may claim once they suspect the holder (F7)
    # False: the cluster's other generation has the clients or may take them, so the gate admits none (T1)
    clients: bool = True
    turn: int = 0  # the number of the last handover of the clients in which this generation took part
    given_to: int = 0  # the generation that may take this turn; 0: none
    pairing: Pairing | None = None  # None: it never had a partner
    retired: tuple[Retired, ...] = ()  # only ever grows (L9)
    revoked_by: str = ""  # the standby that wrote this token, so that the holder can no longer renew (S13)
    # the standbys known to have all WAL of the node that released it (C1); None: held, or an older agent's
    have_all_wal: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        if self.retired and self.schema_version < RETIRED_SCHEMA_VERSION:  # an older agent would claim
            object.__setattr__(self, "schema_version", RETIRED_SCHEMA_VERSION)
        if self.pairing and self.schema_version < PAIR_SCHEMA_VERSION:  # an older agent would promote
            object.__setattr__(self, "schema_version", PAIR_SCHEMA_VERSION)
        if self.has_turns and self.schema_version < TURN_SCHEMA_VERSION:  # an older agent would serve
            object.__setattr__(self, "schema_version", TURN_SCHEMA_VERSION)

    @property
    def has_turns(self) -> bool:
        """False for a first generation that has always had the clients."""
        return self.turn > 0 or not self.clients

    @property
    def has_given(self) -> bool:
        """True from when this generation gives the clients up until it takes them back."""
        return self.turn > 0 and not self.clients

    @property
    def follows(self) -> bool:
        """True in a standby cluster: the holder is its standby leader, and is not promoted."""
        return self.pairing is not None and self.pairing.state in ("standby", "taking over")

    @property
    def is_paired(self) -> bool:
        return self.pairing is not None and self.pairing.is_attached

    @property
    def is_upgrading(self) -> bool:
        """True if a major upgrade has begun, and is neither committed nor canceled."""
        return self.upgrade is not None and self.upgrade.from_identifier == self.system_identifier

    @property
    def needs_every_member(self) -> bool:
        """True if the commits of the holder's successor would wait until the holder is a standby."""
        return self.mode == "strict" and len(self.sync.members) <= self.sync.k

    @property
    def highest_timeline(self) -> int:
        return max(self.timeline, self.reserved_timeline)

    @property
    def last_holder(self) -> str:
        """The name of the holder, or of the node that released the lease; empty if unknown."""
        return self.holder.name if self.holder else self.released_by

    def retiring(self, old: Retired) -> LeaseItem:
        """Return this item with `old` among the retired instances."""
        return self if old in self.retired else self.but(retired=(*self.retired, old))

    def but(self, **changes: object) -> LeaseItem:
        """Return a copy with these fields changed."""
        return replace(self, **changes)  # type: ignore[arg-type]  # names are checked by replace itself


@dataclass(frozen=True, slots=True)
class Absent:
    """The condition of the first write: the item does not exist."""


@dataclass(frozen=True, slots=True)
class Version:
    """The condition of every later write: the item still has this epoch and token (L2, F5)."""

    epoch: int
    token: str


@dataclass(frozen=True, slots=True)
class WriteAccepted:
    """DynamoDB accepted the write. Only now does a claim or a renewal count, from its first sending (L3)."""


@dataclass(frozen=True, slots=True)
class Refused:
    """The write's condition failed.

    If `current` has the write's own epoch and token, an earlier attempt was applied, and the write counts as
    accepted (L3). Otherwise the lease is lost, and the holder closes its gate at once.
    """

    current: LeaseItem | None  # the item found instead; None: there is none


# The result of one attempt to write the lease item.
#
# After Unknown, DynamoDB may hold the old item or the new one. The holder resends the same write, with the
# same token, and keeps serving, at most until the lease's end, which does not move. If no attempt is
# confirmed by then, the gate closes and the holder drops the lease. Only the promises of all nodes that may
# claim can extend the lease without DynamoDB (P1, `lease.promises`).
WriteOutcome = WriteAccepted | Refused | Unknown


@dataclass(frozen=True, slots=True)
class LeaseSeen:
    """The lease as observed by a node that does not hold it (L4).

    It has expired only if a read still shows the token `ttl_s` after it was first seen. A failed read proves
    nothing, so a DynamoDB outage starts no failover.
    """

    item: LeaseItem
    token_seen_at: float  # when the answer that first showed this token was received
    read_at: float  # when the last successful read was received
    # set if the read failed, and the holder has passed the item on with a request for a promise (P6)
    store_silence: Unknown | None = field(default=None, repr=False)


class ServerState(Enum):
    ABSENT = "absent"  # no data directory
    STOPPED = "stopped"
    STARTING = "starting"  # running, not yet accepting connections
    STANDBY = "standby"  # in recovery
    PRIMARY = "primary"


@dataclass(frozen=True, slots=True)
class Server:
    """The last observed state of PostgreSQL on this node."""

    state: ServerState
    system_identifier: str = ""
    timeline: int = 0
    received_lsn: int = 0  # standby: on disk; primary: flushed; stopped: end of local WAL, 0 if unread
    replayed_lsn: int = 0
    streaming: bool = False  # a WAL receiver is connected and streaming
    upstream: str = ""  # the node that a running or starting standby is configured to follow
    clean: bool = False  # stopped: the control file says so
    history: tuple[Fork, ...] = ()  # the history of its timeline, oldest first
    replicas: tuple[str, ...] = ()  # primary: the nodes that stream from it
    standby_signal: bool = False  # stopped or starting: standby.signal exists
    slot: str = ""  # standby: the upstream slot that it uses, or tries to
    held: str = ""  # standby: the settings, lower than the primary's, that pause replay
    replay_waits: bool = False  # standby: replay is paused or delayed; promotion ends both
    whole_from: int = 0  # stopped or starting: the LSN at which it becomes consistent
    stalled_s: float = 0.0  # starting, or just stopped while starting: for how long it has not advanced
    awaited_wal: int = 0  # with `stalled_s`: the start of the segment that it has reached; 0 if unknown
    damage: str = ""  # stopped: the fault in its data directory at which its starts have long been failing
    stale: bool = False  # an earlier answer, repeated because PostgreSQL gave none; it may have more WAL now
    promoting: bool = False  # its promotion was requested and is not finished; it may write at any moment
    replay_blocked: bool = False  # standby: replay waits for a query, whose session a promotion ends
    crashed: bool = False  # stopped: because one of its child processes crashed
    receiver_hung_s: float = 0.0  # standby: for how long its WAL receiver has overrun its own timeout
    wal_unreadable: bool = False  # standby: replay waits for WAL, although more than that was received
    index_mark: str = ""  # running: whether its indexes await a check, as `core.facts.indexes` reads it (I1)


@dataclass(frozen=True, slots=True)
class PacemakerRequest:
    """The role that Pacemaker last assigned to this node, and when it last checked that role."""

    role: Role
    at: float


@dataclass(frozen=True, slots=True)
class SyncProgress:
    """The state of this primary's sync set, as of the last round (S2)."""

    in_place: bool = True  # the lease and PostgreSQL match the mode, so the gate may open
    waiting_for: str = ""  # what is awaited, as text for operators; empty: nothing
    away: tuple[str, ...] = ()  # the missing standbys: commits block until enough of these stream again
    waiting: int = 0  # sessions waiting to commit
    longest_wait_s: float = 0.0  # the age of the oldest statement among them


IN_PLACE = SyncProgress()


@dataclass(frozen=True, slots=True)
class ZoneRoute:
    """The node that one route table sends clients to, and why."""

    table_id: str
    az: str  # the Availability Zone of its subnets; empty: several, or not known
    node: str  # the route's target; empty: none of our nodes
    because: str


@dataclass(frozen=True, slots=True)
class EndpointRoutes:
    """The lease holder's routing plan for a reader or pooler endpoint."""

    vip: str
    # the nodes that must bind the address: current and possible targets
    vip_holders: tuple[str, ...] = field(metadata={"alias": "carriers"})
    zones: tuple[ZoneRoute, ...]
    keep_sessions: tuple[str, ...] = ()  # nodes whose sessions go on when the routes move (R3)


class ReportedPromotion(NamedTuple):
    """A node's own last promotion. Peers and the status get it as a list, so never reorder the fields."""

    epoch: int
    timeline: int  # the one that it began
    fork: int  # the LSN at which that timeline began
    digest: str  # tells it from another timeline with the same number


@dataclass(frozen=True, slots=True)
class NodeReport:
    """A node's report to its peers. Saved decisions of earlier releases lack fields, or have None in them."""

    name: str
    az: str
    instance_id: str
    server: Server | Unknown
    epoch: int  # the highest epoch that it has seen
    holds_lease: bool
    doing: str = ""  # its running job, with progress, such as "clone 42 %"; empty: none
    reaches_ec2: bool = False  # it can call EC2, and so can move the routes itself (P5)
    reads_store: bool = True  # it read the lease recently
    nofailover: bool = False  # it is not a candidate in a failover
    # `nofailover` is temporary, after a failure; the node still acknowledges commits
    in_cooldown: bool = field(default=False, metadata={"alias": "stands_back"})
    priority: int = 0  # breaks ties in an election; the higher one wins
    version: str = ""  # the version of its agent
    serving: bool = False  # primary, and its gate is open to clients, unless they are `withheld`
    withheld: bool = False  # its generation does not have the clients, or has stopped them (T1)
    interface_id: str = ""  # the network interface that a route must point to in order to reach it
    incarnation: str = ""  # the ID of its data directory; changes with every replacement (S5)
    sealed: tuple[int, int] = (0, 0)  # epoch and version it is sealed for; zeros: not
    reads_open: bool = False  # a standby whose gate is open to readers (G6)
    drained: bool = False  # about to stop: it should get no readers, and leave the sync set (S10)
    no_reader: str | None = None  # why it takes no new readers (`readers`); empty: it does; None: undecided
    rejoins: bool = False  # running a destructive step, with the holder's grant (N5)
    # the state of the sync set; set only by the holder, in a synchronous mode
    sync: SyncProgress | None = None
    health: Health = WELL
    # the epoch that the requesting holder stated, recorded before this report was built (F6)
    acknowledged_epoch: int = field(default=0, metadata={"alias": "noted"})
    kept: RetainedWal = NOTHING_RETAINED  # its retained WAL and slots
    promised: int = 0  # the epoch whose holder it promised not to claim (P1); 0: none
    paused: bool = False  # failover is paused, according to the lease as it last read it
    # the state of the node's own egress (W1)
    egress: EgressState = field(default="", metadata={"alias": "way_out"})
    suspects_after_s: float = 0.0  # it suspects a silent holder no sooner than this (F6); 0: not reported
    # the virtual IPs that it has bound at the holder's request; None: not known yet
    bound_vips: tuple[str, ...] | None = field(default=None, metadata={"alias": "carries"})
    # the routing plans of the reader and pooler endpoints; set only by the holder
    routes: tuple[EndpointRoutes, ...] = field(default=(), metadata={"alias": "led"})
    forwards: bool = False  # it passes on packets of other nodes' sessions (R3)
    pooler: bool | None = None  # whether its connection pooler is healthy; None: it has none
    knows_schema: int = 3  # the highest schema version of the lease item that it understands
    archiving: Archiving | None = None  # the state of WAL archiving; set only by a primary that archives
    replay_delay_min: int = 0  # the apply delay of a delayed standby; 0: none
    # the client connections at its virtual IPs; sent only to members (`connection_reset`)
    clients: tuple[str, ...] = ()
    certificates: tuple[tuple[str, float], ...] = ()  # each certificate's name and expiry, in Unix time
    upgrading: Upgrading | None = None  # its part in the last major upgrade
    leads: bool = False  # it holds the lease of a standby cluster
    partner: str = ""  # the cluster that its configuration names
    hears_partner: bool = False  # its last request there was answered
    no_room: str = ""  # why its clone waits for space
    needs_bytes: int = 0  # the free space that this clone needs on its data volume
    differs: str | None = None  # how its data differs (S12); empty: not known to
    promotion: ReportedPromotion | None = None  # only from a former primary
    job: str | None = None  # the name of the job in `doing`; empty: none
    work: Work | None = None  # its long work, for the status
    # the share of its recent heartbeats that each member has not answered; set only by the holder
    heartbeats_lost: tuple[tuple[str, float], ...] = ()
    # Of a standby (`staleness`); None: not known.
    staleness_s: float | None = None  # the age of the data that its readers see
    unreceived_s: float | None = None  # for how long the primary has had WAL that it has not received
    too_stale: bool = False  # beyond its limit for readers
    # no claim of this node can have begun a later epoch (P6); None: not known
    claimed_epoch: int | None = None
    missed_epoch: int | None = None  # the epoch whose primary it misses (S13); 0: none
    # the logical slots that it has synchronized; None: 0.4.0, which streams under its bare name (C5)
    ready_slots: int | None = None

    @property
    def accepts_writes(self) -> bool:
        return self.serving and not self.withheld


@dataclass(frozen=True, slots=True)
class PeerReport:
    """A peer's report and the time at which it was received."""

    report: NodeReport
    at: float


@dataclass(frozen=True, slots=True)
class Timings:
    """Timings in seconds. `core.timings` checks the inequalities between them (L5)."""

    ttl_s: float  # how long the lease lasts without a renewal
    beat_s: float  # interval between the holder's renewals
    suspect_after_s: float  # how long the holder must be silent before members may take over early (F1, F7)
    poll_s: float  # interval between a standby's reads of the lease
    request_timeout_s: float  # a request without a response for this long has the result Unknown
    margin_s: float  # the holder's lease, and its gate, end this much before `ttl_s` is over (L3)
    pulse_s: float = 0.0  # interval between the holder's UDP heartbeats; 0: disabled
    pulse_suspect_after_s: float = 0.0  # replaces suspect_after_s while members answer heartbeats

    @property
    def shortest_suspect_after_s(self) -> float:
        """The earliest that a node with these timings suspects a holder, whatever the lease says."""
        return self.pulse_suspect_after_s if self.pulse_s else self.suspect_after_s

    @property
    def ask_s(self) -> float:
        """The interval between requests to a member. The primary's gate tolerates one lost request (F6).

        Less often than polls: suspect_after counts from the last contact (F1), so more frequent requests
        would delay the detection of a dead primary.
        """
        return self.beat_s / 2


@dataclass(frozen=True, slots=True)
class Endpoint:
    """A name, a virtual IP and a port that clients use."""

    name: str
    vip: str
    port: int
    leads_to: LeadsTo = "primary"
    nodes: tuple[str, ...] = ()  # allowed nodes, in order of preference; empty: any


@dataclass(frozen=True, slots=True)
class Member:
    """A node of the cluster as configured."""

    name: str
    address: str
    az: str
    instance_id: str
    replica: bool = False  # it only serves readers, and is often powered off (S11)
