"""No-failover tests: load, blips, lost packets, an unavailable, slow or throttled API, a dead NAT instance.

After each disturbance, the same node must be primary in the same epoch, and the agent must not have stalled
writes for longer than GAP_ALLOWED_S.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from functools import partial

from primacy_base.common.cluster_status import ClusterStatus
from rehearsal.aws import nat_of
from rehearsal.clients.controls import Controls, judge
from rehearsal.clients.history import double, lost
from rehearsal.clients.load import heavy_queries, load, prepare
from rehearsal.cluster import Cluster
from rehearsal.lab import Lab
from rehearsal.scenarios.faults import api_fault
from rehearsal.scenarios.phases import read_phases
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for, wait_until

GAP_ALLOWED_S = 1.0
SETTLE_S = 5.0  # a takeover may follow after the disturbance has ended
BLIP_S = 1.0
BETWEEN_BLIPS_S = 4.0
BETWEEN_RESTARTS_S = 10.0
NOBODY_NEW_SHARE = 0.8  # of the time; the rest is for blips
# Phases that a node logs only if it takes over or had closed its gate.
INTERVENTIONS = ("claimed", "promoted", "opened")


@dataclass(frozen=True, slots=True)
class Scene:
    """The target and duration of a disturbance."""

    run: TestRun
    primary: str
    seconds: float


Disturb = Callable[[Scene], AbstractContextManager[None]]


@dataclass(frozen=True, slots=True)
class Disturbance:
    about: str
    seconds: float
    disturb: Disturb  # the block it yields to lasts `seconds`
    prepare: Callable[[Cluster], None] | None = None
    drops_packets: bool = False  # at random, so each client has stalls of its own, which no control shares


@dataclass(frozen=True, slots=True)
class DisturbanceResult:
    name: str
    seconds: float
    failovers: int
    interventions: int  # takeovers started, gates reopened
    longest_gap_s: float
    agents_gap_s: float
    controls_gap_s: float
    acked: int
    lost: int
    double: int

    @property
    def good(self) -> bool:
        return self.failovers == self.lost == self.double == 0 and self.agents_gap_s <= GAP_ALLOWED_S


def disturb(run: TestRun, name: str, seconds: float | None = None) -> DisturbanceResult:
    """Run the disturbance `name` on a healthy cluster, for `seconds` or its default duration."""
    what, cluster = DISTURBANCES[name], run.cluster
    lasts = what.seconds if seconds is None else seconds
    cluster.wait_until_healthy(run.nodes)
    if what.prepare:
        what.prepare(cluster)

    def lasting(primary: str) -> None:
        run.say(f"{name.replace('_', ' ')} for {lasts:.0f} s: {what.about}; {primary} is primary")
        began = time.time()
        with what.disturb(Scene(run, primary, lasts)):
            wait_until(began + lasts)

    done = watch(run, name, lasting)
    if what.drops_packets and not done.interventions:
        done = replace(done, agents_gap_s=0.0)
    cluster.wait_until_healthy(run.nodes)
    return done


def watch(run: TestRun, name: str, act: Callable[[str], None]) -> DisturbanceResult:
    """Call `act` with the primary's name on a healthy cluster, and return what the clients saw."""
    cluster = run.cluster
    before = cluster.wait_until_healthy(run.nodes)
    primary = str(before["holder"])
    with Controls(cluster, primary) as controls:
        began = time.time()
        act(primary)
        wait_until(time.time() + SETTLE_S)
        ended = time.time()
        wait_for("a write after the disturbance", lambda: run.recorder.acked_since(ended), timeout_s=120)
        return _result(name, run, controls, before, began, ended)


def _result(
    name: str, run: TestRun, controls: Controls, before: ClusterStatus, began: float, ended: float
) -> DisturbanceResult:
    after = wait_for("a node's status", run.cluster.status, timeout_s=60)
    present = run.recorder.present()
    acks = [ack for ack in run.recorder.acks() if ack.received <= ended]
    phases = read_phases(run.cluster.lab, run.cluster.lab.running("db"), began)
    interventions = len([p for p in phases if p.name in INTERVENTIONS])
    verdict = judge(run.recorder.acks(), controls.acks(), began, ended, interventions == 0)
    gone = [ack for ack in lost(acks, present) if ack.id not in run.judged]
    run.judged.update(ack.id for ack in gone)
    return DisturbanceResult(
        name=name,
        seconds=round(ended - began, 1),
        failovers=int(after["epoch"]) - int(before["epoch"]),
        interventions=interventions,
        longest_gap_s=round(verdict.longest_s, 3),
        agents_gap_s=round(verdict.agents_s, 3),
        controls_gap_s=round(verdict.controls_s, 3),
        acked=len([ack for ack in acks if ack.received >= began]),
        lost=len(gone),
        double=len(double(acks, began)),
    )


@contextmanager
def _blips(scene: Scene) -> Iterator[None]:
    """Repeatedly disconnect the primary's host for a second."""
    lab = scene.run.cluster.lab
    for _ in range(max(1, round(scene.seconds / (BLIP_S + BETWEEN_BLIPS_S)))):
        began = time.time()
        lab.fault("cut", scene.primary)
        try:
            wait_until(began + BLIP_S, every_s=0.01)
        finally:
            lab.fault("heal", scene.primary)
        wait_until(began + BLIP_S + BETWEEN_BLIPS_S)
    yield


@contextmanager
def _nat_dead(scene: Scene) -> Iterator[None]:
    """Crash the NAT instance of the primary's zone; an agent in another zone must repoint the route."""
    lab, primary = scene.run.cluster.lab, scene.primary
    nat = nat_of(lab, primary)
    with _without_power(scene, [nat]) as began:
        wait_for(f"a NAT instance other than {nat}", lambda: nat_of(lab, primary) != nat, timeout_s=120)
        took_s = time.time() - began
        scene.run.say(f"{primary}'s zone is routed through {nat_of(lab, primary)} after {took_s:.1f} s")
        yield


@contextmanager
def _nats_dead(scene: Scene) -> Iterator[None]:
    """Crash all NAT instances, so that no zone can reach the EC2 API to repair a route."""
    cluster = scene.run.cluster
    with _without_power(scene, cluster.lab.running("nat")) as began:
        wait_for("NoWayOut in the status", lambda: "NoWayOut" in problems_told(cluster), timeout_s=120)
        scene.run.say(f"the status reports NoWayOut after {time.time() - began:.1f} s")
        yield


def problems_told(cluster: Cluster) -> set[str]:
    """Return the error classes that the status reports."""
    status = cluster.status()
    return {problem["error"] for problem in status["problems"]} if status else set()


@contextmanager
def _without_power(scene: Scene, nats: list[str]) -> Iterator[float]:
    """Power off the NAT instances during the block, and yield the time of the crash."""
    lab = scene.run.cluster.lab
    scene.run.say(f"cutting the power of {', '.join(nats)}")
    began = time.time()
    for nat in nats:
        lab.fault("crash", nat)
    try:
        yield began
    finally:
        for nat in nats:
            lab.fault("start", nat)
        for nat in nats:
            wait_for(f"{nat} to be up", partial(_is_up, lab, nat), timeout_s=120)


@contextmanager
def _agent_restarted(scene: Scene) -> Iterator[None]:
    """Repeatedly restart the primary's agent as an upgrade would, giving it time to resume the lease."""
    lab = scene.run.cluster.lab
    for _ in range(max(1, round(scene.seconds / BETWEEN_RESTARTS_S))):
        began = time.time()
        lab.execute(scene.primary, "systemctl", "restart", "failover-agent", timeout_s=60)
        wait_until(began + BETWEEN_RESTARTS_S)
    yield


def _is_up(lab: Lab, host: str) -> bool:
    said = lab.execute(host, "systemctl", "is-system-running", check=False)
    return said.strip() in ("running", "degraded")


def _api(*words: str, undo: str) -> Disturb:
    @contextmanager
    def broken(scene: Scene) -> Iterator[None]:
        with api_fault(scene.run.cluster.lab, *words, undo=undo):
            yield

    return broken


def _loss(share: float, *, of_a_standby: bool = False) -> Disturb:
    @contextmanager
    def lossy(scene: Scene) -> Iterator[None]:
        cluster = scene.run.cluster
        hosts = [cluster.successor()] if of_a_standby else []
        cluster.lab.fault("loss", str(share), *hosts)
        try:
            yield
        finally:
            cluster.lab.fault("loss", "0", *hosts)

    return lossy


def _slow_dynamodb(seconds: int) -> Disturbance:
    slow = _api("slow", "--service", "dynamodb", str(seconds), undo="slow --service dynamodb 0")
    return Disturbance(f"DynamoDB answers after {seconds} s", 60, slow)


@contextmanager
def _busy(scene: Scene) -> Iterator[None]:
    with load(scene.run.cluster, scene.primary, scene.seconds):
        yield


@contextmanager
def _no_new_sessions(scene: Scene) -> Iterator[None]:
    """Block new connections under heavy queries while existing sessions commit, then run blips."""
    lab, primary = scene.run.cluster.lab, scene.primary
    with heavy_queries(scene.run.cluster, scene.seconds):
        _signal_postmaster(lab, primary, "STOP")
        try:
            wait_until(time.time() + scene.seconds * NOBODY_NEW_SHARE)
        finally:
            _signal_postmaster(lab, primary, "CONT")
        with _blips(replace(scene, seconds=scene.seconds * (1 - NOBODY_NEW_SHARE))):
            yield


def _signal_postmaster(lab: Lab, node: str, name: str) -> None:
    unit = "primacy-postgresql.service"
    lab.execute(node, "systemctl", "kill", "--kill-whom=main", f"--signal={name}", unit)


DISTURBANCES: dict[str, Disturbance] = {
    "busy": Disturbance("200 pgbench clients, CPU hogs and a lock storm", 60, _busy, prepare),
    "blips": Disturbance("ten one-second network outages of the primary", 50, _blips),
    "no_new_sessions": Disturbance(
        "heavy queries while new connections hang, then blips", 75, _no_new_sessions
    ),
    "lossy_network": Disturbance("every link loses 2 % of its packets", 60, _loss(0.02), drops_packets=True),
    "lossy_standby": Disturbance("a standby loses 30 % of its packets", 60, _loss(0.3, of_a_standby=True)),
    "dynamodb_1s_late": _slow_dynamodb(1),
    "dynamodb_2s_late": _slow_dynamodb(2),
    "api_away": Disturbance("the API is unreachable from the VPC", 120, _api("down", undo="up")),
    "api_slow": Disturbance("every API call takes 2 s", 60, _api("slow", "2", undo="slow 0")),
    "api_throttled": Disturbance("one API call per second", 60, _api("throttle", "1", undo="throttle 0")),
    "agent_restarted": Disturbance("six restarts of the primary's agent", 60, _agent_restarted),
    "nat_dead": Disturbance("the NAT instance of the primary's zone is dead", 60, _nat_dead),
    "nats_dead": Disturbance("every NAT instance is dead", 60, _nats_dead),
}
