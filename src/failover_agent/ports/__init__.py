"""What the runtime asks of the world. Implementations live in `adapters`, one suite of
contract tests per port runs over all of them.

Every call is bounded in time by its implementation. A call that may change something is
"look, change what differs, look again" and safe to repeat. Silence becomes `Unknown`,
a foreseen refusal an `AgentError`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from failover_agent.core.failover.fencing import Membership
from failover_agent.core.failover.seals import Seal, Sealed
from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer
from failover_agent.core.lease.promises import Promise
from failover_agent.core.lease.relay import RouteChange
from failover_agent.core.model import (
    Absent,
    LeaseItem,
    NodeReport,
    PeerReport,
    Unknown,
    Version,
    WriteOutcome,
)
from failover_agent.core.monitoring.liveness import Readings
from failover_agent.core.network.connection_reset import Connection
from failover_agent.core.network.nat import NatsSeen
from failover_agent.core.requests import OperatorRequest
from failover_agent.ports.postgres import BackupCopies, InPlaceRestore, Postgres, Progress

__all__ = [
    "Addresses",
    "BackupCopies",
    "BootstrapToken",
    "Clients",
    "Clock",
    "Fence",
    "Gate",
    "InPlaceRestore",
    "LeaseStore",
    "Notebook",
    "Pacemaker",
    "Peers",
    "Pooler",
    "Postgres",
    "Probes",
    "Progress",
    "Pulses",
    "RouteTables",
    "Supervisor",
    "WayOut",
]


class Clock(Protocol):
    def now(self) -> float:
        """Seconds on CLOCK_BOOTTIME."""

    def wall(self) -> float:
        """Seconds since 1970; for people and for the gate's absolute bound, never compared between nodes."""

    def wait(self, wake: object, timeout_s: float) -> bool:
        """Wait until the threading.Event `wake` is set or the time is over; True when it was set."""


class LeaseStore(Protocol):
    """One item per cluster that changes only under condition, and small notes beside it."""

    def read(self) -> LeaseItem | Unknown | None:
        """A consistent read. None: the store says that there is no item (an alarm, L6)."""

    def write(self, item: LeaseItem, *, only_if: Absent | Version) -> WriteOutcome:
        """Replace the item if the condition holds, atomically. One attempt, no retry (L3, R1).

        `Unknown` means that it may have landed, now or later.
        """

    def note(self, key: str, value: Mapping[str, str]) -> Unknown | None:
        """Unconditional side note, e.g. `member#db1`, `history#7`. Last writer wins."""

    def notes(self, prefix: str) -> Mapping[str, Mapping[str, str]] | Unknown: ...

    def replace_note(
        self, key: str, value: Mapping[str, str], *, before: Mapping[str, str] | None
    ) -> bool | Unknown:
        """`note`, if the note still reads `before` (None: there is none), atomically; False: it does not."""


class Gate(Protocol):
    """The kernel's say over who may talk to PostgreSQL (G1 to G7)."""

    def open_until(self, deadline: float) -> None:
        """Let traffic pass until `deadline` (CLOCK_BOOTTIME), then never again by itself.

        Raises GateFailed when the kernel did not take it; the gate is then shut or as before,
        never open longer.
        """

    def shut(self) -> None:
        """Shut at once. Raises GateFailed."""

    def end_sessions(self) -> int:
        """Destroy every TCP socket of PostgreSQL's port, orphans too (G7); how many there were.

        To be called while shut. Raises GateFailed when one could not be ended.
        """

    def dismiss(self) -> int:
        """Destroy the sockets of PostgreSQL's clients, so that they hear at once; how many there were.

        Members' are spared: they still replicate. To be called while shut. Raises GateFailed.
        """

    def can_end_sessions(self) -> bool:
        """Whether this kernel can; where it cannot, nobody may come in who would have to go again."""

    def intact(self) -> bool:
        """Whether our table stands in the kernel as we wrote it."""

    def restore(self) -> None:
        """Put the table back, shut (G5)."""

    def watch(self, disturbed: Callable[[], None]) -> None:
        """Call `disturbed` from a thread of the adapter whenever somebody else changes our table."""


class Addresses(Protocol):
    """Virtual addresses on this node (R1: bound before routed)."""

    def bind(self, vip: str) -> None: ...

    def unbind(self, vip: str) -> None: ...

    def bound(self) -> frozenset[str]: ...


class Clients(Protocol):
    """Their TCP connections to virtual addresses (R2)."""

    def connected(self, vips: frozenset[str]) -> list[Connection]:
        """Those that this host has, as of at most a second ago. Raises ClientsNotTold."""

    def tickle(self, connections: tuple[Connection, ...]) -> None:
        """Have their other ends send a segment, which this host resets unless it has that connection.

        The addresses are bound here. Raises ClientsNotTold.
        """


class Pacemaker(Protocol):
    """The cluster manager that runs on this node, where it decides who is primary."""

    def offer(self, score: int, node: str = "") -> None:
        """How much this node is to be promoted, or `node`, until that says another. Raises AgentError."""

    def hands_off(self, off: bool) -> None:
        """Have it move, start and stop nothing in the whole cluster (maintenance mode). Raises AgentError."""

    def standing(self, node: str) -> Membership | Unknown:
        """What it takes another node for. Unknown also where this node has no quorum."""

    def confirm_off(self, node: str) -> None:
        """Pass on a person's word that a lost node runs no more. Raises AgentError."""


class Pooler(Protocol):
    """This node's connection pooler. systemd starts it again, not the agent."""

    def is_well(self) -> bool | None:
        """Whether its main process lives and its port takes connections. None: there is no pooler here."""


class RouteTables(Protocol):
    """The VPC's route tables. One attempt per call, no SDK retry (R1)."""

    def targets(self, vip: str) -> Mapping[str, str] | Unknown:
        """Route table id → interface id of the VIP's /32, "" where there is no route or a blackhole."""

    def point(self, table_id: str, vip: str, interface_id: str) -> Unknown | None:
        """Replace the route, or create a missing one. Raises RouteDidNotMove when the API says no."""

    def zones(self) -> Mapping[str, str] | Unknown:
        """Route table id → the one availability zone whose subnets use it, "" where it is not one."""

    def source_dest_check_on(self, interface_id: str) -> bool | Unknown:
        """Whether the source/destination check of an interface is on: the VIP's packets are dropped then."""


class Egress(Protocol):
    """This node's way to what lies outside the VPC, and the default routes that lead there (W1 to W4)."""

    def is_open(self) -> bool:
        """Whether EC2's API can be reached by this node's own way: not whether it is well."""

    def look(self) -> NatsSeen | Unknown:
        """The cluster's private route tables and NAT instances."""

    def leads_to(self, table_id: str) -> str | Unknown:
        """The interface that a table's default route leads to; empty: none."""

    def lead(self, table_id: str, interface_id: str) -> Unknown | None:
        """Replace a table's default route, once. Raises RouteDidNotMove when the API says no."""


class Fence(Protocol):
    """The cloud's hand on another node's machine, by one method. One attempt per call, no SDK retry.

    The holder of the lease fences, or whom Pacemaker asks. Silence is never a fence.
    """

    def is_fenced(self, instance_id: str) -> bool | Unknown:
        """Whether the cloud shows that the machine does not run, or that nothing reaches or leaves it."""

    def before(self, instance_id: str) -> Mapping[str, str] | Unknown:
        """What `undo` has to put back, to be kept before `fence`; empty: nothing."""

    def fence(self, instance_id: str) -> Unknown | None:
        """Ask for it; that it was taken is no proof yet. Raises FenceRefused: it never will be."""

    def undo(self, instance_id: str, before: Mapping[str, str]) -> Unknown | None:
        """Let the machine run, or reach others, again. Raises FenceRefused."""


class Probes(Protocol):
    """Whoever keeps trying whether PostgreSQL here and its volumes make progress (N4). Never blocks."""

    def start(self) -> None: ...

    def watch_primary(self, primary: bool) -> None:
        """Whether PostgreSQL here is a primary whose sessions and commits are to be watched."""

    def readings(self) -> Readings:
        """What the probes have shown up to now."""


class Peers(Protocol):
    """The other nodes' agents."""

    def reports(self) -> Mapping[str, PeerReport | Unknown]:
        """What each other member said last; a silent one is Unknown."""

    def refusing(self) -> frozenset[str]:
        """Whose host refused the last question: it lives, and its agent does not run, or not yet."""

    def ask(self, name: str) -> PeerReport | Unknown:
        """Ask one node now; the answer is newer than this call."""

    def carry(self, epoch: Callable[[], int], heard_by: Callable[[NodeReport, float], None]) -> None:
        """Say in every question that we hold the lease in `epoch()` (0: we do not), from now on.

        Calls `heard_by`, from any thread, with the report of each member that noted it and is not sealed, and
        with the time right before the question was sent (F6).
        """

    def ask_rejoin(self, name: str) -> bool | Unknown:
        """Ask the lease holder `name` for the one slot for destructive steps, or to keep it (N5)."""

    def ask_vote(self, name: str, seal: Seal) -> str | Unknown:
        """Ask a member why it would not seal; empty: it would. Without effect (F1)."""

    def ask_seal(self, name: str, seal: Seal) -> Sealed | Unknown:
        """Have a member seal. Unknown: refused or no answer; it may be sealed all the same."""

    def ask_promise(self, name: str, promise: Promise) -> str | Unknown:
        """Ask a member to promise not to claim; why it does not, empty: it has promised (P1)."""

    def relay_write(self, name: str, item: LeaseItem, only_if: Version) -> WriteOutcome:
        """Have a member carry our own write of the lease, once, unchanged (P4)."""

    def relay_targets(self, name: str, vip: str) -> Mapping[str, str] | Unknown:
        """Have a member look at the route tables, see `RouteTables.targets`."""

    def relay_point(self, name: str, change: RouteChange) -> Unknown | None:
        """Have a member change a route for us while our lease lasts (R1). Unknown: refused, or no answer."""

    def forward(
        self, name: str, order: OperatorRequest, within_s: float, *, again: bool
    ) -> Mapping[str, object] | Unknown:
        """Pass a person's order on to the node that must act; its answer, see `Agent.order`.

        `again`: it may be sent twice.
        """

    def wake(self, name: str) -> None:
        """Tell a node that the lease changed. A courtesy without authority; errors are swallowed."""

    def ask_every(self, seconds: float) -> None:
        """How often each member is asked for its report from now on."""


class Heartbeats(Protocol):
    """Questions of the holder that are small enough to come several times a second (`core.lease.heartbeats`)."""

    def begin(
        self,
        heartbeat: Callable[[], Heartbeat | None],
        answer: Callable[[str, Heartbeat], HeartbeatAnswer],
        answered: Callable[[HeartbeatAnswer, int, float], None],
    ) -> None:
        """From now on send `pulse()` to every other member, unless it is None, and `answer` theirs.

        Calls `answered` with what came back, and with epoch and sending time of its pulse. All three are
        called from a thread of the adapter.
        """

    def send(self) -> None:
        """Once more now, from any thread: members are to know a new token as soon as it stands."""


class StateFiles(Protocol):
    """Small notes on this node. One in run_dir (gone after a reboot), one in state_dir (survives it)."""

    def load(self, key: str) -> Mapping[str, object] | None:
        """What `save` was last given (JSON values); None when there is none or it cannot be read whole."""

    def save(self, key: str, value: Mapping[str, object]) -> None:
        """Replace the note atomically and durably before returning. Raises AgentError."""

    def forget(self, key: str) -> None:
        """Remove the note if it is there, durably."""


class BootstrapToken(Protocol):
    """The playbook's one-time leave to begin a cluster (L6): by initdb, or with data that exists."""

    def present(self) -> bool:
        """Leave to run initdb."""

    def adopts(self) -> str:
        """The system identifier of the data to begin with; empty: none."""

    def spend(self) -> None:
        """Remove it; nothing happens when it is gone already."""


class Supervisor(Protocol):
    """systemd, which restarts us when we stop telling it that we live."""

    def ready(self, status: str) -> None: ...

    def alive(self, status: str) -> None: ...

    def ends_for_good(self) -> bool:
        """Whether no next life was ordered: a stop, or the host going down. False where that is not known."""
        ...
