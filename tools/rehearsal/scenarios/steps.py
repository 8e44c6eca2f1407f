"""The basic steps of a fault test, and the evaluation of what the clients saw."""

from __future__ import annotations

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field, replace

from failover_agent.core.replication.slots import slot_name
from failover_agent.core.timings import PROFILES
from rehearsal import dead_ends
from rehearsal.clients.history import Ack, acked_after, double, longest_gap, lost
from rehearsal.clients.recorder import POOL, Recorder
from rehearsal.cluster import Cluster, Say
from rehearsal.errors import BuildFailed, RehearsalError
from rehearsal.lab import Lab
from rehearsal.scenarios.leases import last_write
from rehearsal.scenarios.phases import first_after_opening, read_phases, since_fault
from rehearsal.waiting import wait_for, wait_until

# In async mode a crash may lose unreplicated commits. Lag in the lab is below this: an older loss is a bug.
ASYNC_WINDOW_S = 1.0
STREAMING = "select application_name from pg_stat_replication where state = 'streaming'"


@dataclass(frozen=True, slots=True)
class StepResult:
    name: str
    outage_s: float
    phases: dict[str, float] = field(default_factory=dict)
    acked: int = 0
    lost: int = 0
    double: int = 0
    late: int = 0  # acknowledged by a deposed node after its lease expired
    rejoined_s: float = 0.0
    lost_beyond_mode: int = 0  # lost writes that the mode does not allow
    began_at: float = 0.0  # seconds since 1970
    healed_at: float = 0.0  # when the fault ended
    victim: str = ""  # the node with the fault
    pooled_outage_s: float | None = None  # of a client through the pooler; None: there was none
    floor_s: float = 0.0  # PostgreSQL's own shutdown and promotion
    rewound: bool | None = None  # whether a node needed pg_rewind; None: not looked up
    alone: int | None = None  # acknowledged while on one disk only; None: not checked
    patient_outage_s: float | None = None  # of a client that gives each login long; None: there was none
    slow_s: float | None = None  # for which commits were slow; None: not measured

    @property
    def good(self) -> bool:
        return self.double == 0 and self.late == 0 and self.lost_beyond_mode == 0 and not self.alone

    def with_more_lost(self, lost: int, beyond_mode: int) -> StepResult:
        """Return this result with the losses of another client added."""
        return replace(self, lost=self.lost + lost, lost_beyond_mode=self.lost_beyond_mode + beyond_mode)

    def as_json(self) -> dict[str, object]:
        return asdict(self)


@dataclass(frozen=True, slots=True)
class TestRun:
    """A cluster with recording clients."""

    __test__ = False  # pytest would collect it for its name

    cluster: Cluster
    recorder: Recorder
    nodes: int
    say: Say
    profile: str = "balanced"
    mode: str = "async"
    still_s: float = 60.0  # how long an agent or host stays frozen
    judged: set[int] = field(default_factory=set)  # lost IDs that an earlier step has already counted
    late_routes_s: float = 0.0  # how long a route takes to move

    @property
    def ttl_s(self) -> float:
        return PROFILES[self.profile].ttl_s


@dataclass(frozen=True, slots=True)
class Reign:
    """The primary just before a fault."""

    node: str
    address: str
    timeline: int
    ttl_s: float  # of its last renewal


def reign(run: TestRun) -> Reign:
    node = run.cluster.primary()
    timeline = max(ack.timeline for ack in run.recorder.acks())
    return Reign(node, run.cluster.nodes()[node], timeline, run.ttl_s)


def power_loss(run: TestRun) -> StepResult:
    """Cut the primary's power, wait for the takeover, and power the host on again."""
    cluster, say = run.cluster, run.say
    victim = cluster.primary()
    say(f"cutting the power of {victim}")
    fault_at = time.time()
    cluster.lab.fault("crash", victim)
    first_write = wait_for_another(run, victim, fault_at)
    say(f"writes resume after {first_write - fault_at:.2f} s; powering {victim} on again")
    powered_at = give_power_back(cluster.lab, victim)
    rejoined_s = wait_for_rejoin(run, victim, powered_at)
    say(f"{victim} streams again {rejoined_s:.1f} s after power-on")
    may_lose_since = fault_at - ASYNC_WINDOW_S
    return result("power_loss", run, fault_at, powered_at, rejoined_s, may_lose_since)


def give_power_back(lab: Lab, host: str) -> float:
    """Power on `host` and return when it ran. A fenced instance is started by the new primary instead."""
    with contextlib.suppress(BuildFailed):
        lab.fault("start", host)
    wait_for(f"{host} to run", lambda: host in lab.running(host), timeout_s=120)
    return time.time()


def switchover(run: TestRun, to: str) -> StepResult:
    """Switch over to the standby `to`."""
    cluster, say = run.cluster, run.say
    before = cluster.primary()
    say(f"switching over from {before} to {to}")
    began_at = time.time()

    def time_the_rejoin() -> float:
        wait_for_another(run, before, began_at)
        return wait_for_rejoin(run, before, began_at)

    # The command may return after the rejoin, because it also waits for the clients and the sync set.
    with ThreadPoolExecutor(1) as thread:
        rejoin = thread.submit(time_the_rejoin)
        cluster.switch_over(to)
    return result("switchover", run, began_at, began_at, rejoin.result(), may_lose_since=None)


def wait_for_rejoin(run: TestRun, node: str, since: float) -> float:
    """Wait until `node` streams, and return the seconds from `since` until `pg_stat_replication` said so.

    That is how a peer is timed. An agent's status can be later by the interval at which it asks the others.
    """
    cluster = run.cluster

    def streams() -> bool:
        names = (cluster.try_query(cluster.primary(), STREAMING) or "").split()
        return slot_name(node) in names or node in names  # a replica, or a released agent's standby

    wait_for(f"{node} to catch up", streams, timeout_s=240, check=cluster.needs_node(node))
    rejoined_s = time.time() - since
    cluster.wait_until_streaming(node, since)
    return rejoined_s


def wait_for_another(run: TestRun, not_this: str, since: float) -> float:
    """Wait until another node acknowledges a write through the virtual IP, and return the time."""

    def first() -> float | None:
        answers = (a.received for a in run.recorder.sent_since(since) if a.node != not_this)
        return min(answers, default=None)

    def is_another(host: str) -> bool:
        return host.startswith("db") and host != not_this

    check = dead_ends.agents(run.cluster.lab, 1, is_another, "the other database nodes")
    return wait_for(f"a write on a node other than {not_this}", first, 90, every_s=0.05, check=check)


def result(
    name: str,
    run: TestRun,
    since: float,
    healed_at: float,
    rejoined_s: float,
    may_lose_since: float | None,
    deposed: Reign | None = None,
) -> StepResult:
    """Evaluate what the clients saw since `since`. `deposed` is a primary whose lease was left to expire.

    Async mode may lose commits from `may_lose_since` on; the other modes may lose none.
    """
    wait_until(time.time() + run.late_routes_s)  # the route's move may be an outage of its own
    until = time.time()
    may_lose_since = may_lose_since if run.mode == "async" else None
    wait_for("a write after the step", lambda: run.recorder.acked_since(until), timeout_s=60)
    if run.recorder.pooled:
        wait_for("a write through the pooler", lambda: run.recorder.acked_since(until, POOL), timeout_s=60)
    present = run.recorder.present()
    acks = [ack for ack in run.recorder.acks() if ack.received <= until]
    gap, pooled = (longest_gap(acks, via, since, until) for via in ("writer", POOL))
    if gap is None:
        raise RehearsalError(f"no writes around the step {name}", hint="Check the application host.")
    gone = [ack for ack in lost(acks, present) if ack.id not in run.judged]
    run.judged.update(ack.id for ack in gone)
    phases = read_phases(run.cluster.lab, run.cluster.lab.running("db"), since - 0.05, check=False)
    first_write = first_after_opening(phases, acks, since) or gap.ended
    return StepResult(
        name=name,
        outage_s=round(gap.seconds, 3),
        phases=since_fault(phases, since, first_write),
        acked=sum(1 for ack in acks if ack.received >= since),
        lost=len(gone),
        double=len(double(acks, since)),
        late=len(late_acks(run, deposed, since, healed_at)) if deposed else 0,
        rejoined_s=round(rejoined_s, 2),
        lost_beyond_mode=len([ack for ack in gone if not excused(ack, may_lose_since)]),
        began_at=since,
        healed_at=healed_at,
        victim=deposed.node if deposed else "",
        pooled_outage_s=round(pooled.seconds, 3) if pooled else None,
    )


def with_losses_of(acks: list[Ack], done: StepResult, run: TestRun, may_lose_since: float) -> StepResult:
    """Add the lost writes of a further client to a step's result."""
    gone = lost(acks, run.recorder.present())
    forbidden = [ack for ack in gone if run.mode != "async" or not excused(ack, may_lose_since)]
    return done.with_more_lost(len(gone), len(forbidden))


def late_acks(run: TestRun, deposed: Reign, since: float, healed_at: float) -> list[Ack]:
    """Return the writes that a deposed primary acknowledged after its last lease expired."""
    renewed_at = last_write(run.cluster.lab, deposed.address, since - run.ttl_s, healed_at)
    if renewed_at is None:
        raise RehearsalError(
            f"the API's history shows no renewal by {deposed.node} before the fault",
            hint="The lease expiry cannot be determined without it. Check api-history.jsonl.",
        )
    return acked_after(run.recorder.acks(), deposed.node, deposed.timeline, renewed_at + deposed.ttl_s)


def excused(ack: Ack, may_lose_since: float | None) -> bool:
    """True if the mode allows losing this write. With `may_lose_since` None, no loss is allowed."""
    return may_lose_since is not None and ack.received >= may_lose_since
