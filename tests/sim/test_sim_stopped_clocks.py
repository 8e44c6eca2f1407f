"""What each mode and fencing guarantee when a host is paused together with its clocks (G4)."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from itertools import count

import pytest

from failover_agent.core.failover.fencing import OFF, Fencing
from failover_agent.core.lease.heartbeats import Heartbeat
from failover_agent.core.model import Mode
from tests.sim import checkers
from tests.sim.faults import Faults
from tests.sim.health import is_healthy, primary_of, until_healthy
from tests.sim.history import Ack
from tests.sim.host import Host
from tests.sim.run import run_seed, threaded_modules
from tests.sim.sched import threading_of
from tests.sim.seeds import FIRST_STOPPED_CLOCKS_SEED
from tests.sim.stopped_clocks import stop_clocks
from tests.sim.wal import commits_of
from tests.sim.world import World

pytestmark = pytest.mark.slow

PAUSE_S = 20.0
SEEDS = 12


class Cluster:
    """Three healthy nodes with the profile `balanced`."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.faults = Faults(world, world.dice_for("faults"))
        until_healthy(world, 60)
        world.run(world.timings.ttl_s)  # until then, a newly started agent neither votes nor seals (P1)
        self.old = self.primary()
        self.standbys = [host for host in world.in_service() if host is not self.old]
        self.resumed_at = 0.0

    def primary(self) -> Host:
        primary = primary_of(self.world)
        assert primary is not None
        return primary

    def pause(self, host: Host) -> None:
        """Pause it, and run until just before it resumes."""
        stop_clocks(self.world, self.faults, host, PAUSE_S, loses_packets=True)
        self.resumed_at = self.world.scheduler.now + PAUSE_S
        self.world.run(PAUSE_S - 0.001)

    def cut_off(self, *, peers: bool) -> None:
        """Cut the old primary off from DynamoDB, and perhaps from its peers."""
        self.faults.strike_by_name("store-away", self.old, PAUSE_S)
        mend = self.faults.links([(host.name, self.old.name) for host in self.standbys if peers])
        self.world.scheduler.after(PAUSE_S, mend)

    def open_s(self) -> float:
        """Return for how long after the pause the old primary's gate lets clients pass."""
        self.world.run(0.002)
        assert self.world.run(PAUSE_S, lambda: not self.old.gate_lets_pass())
        return self.world.scheduler.now - self.resumed_at

    def late_acks(self, *, local: bool) -> list[Ack]:
        """Return the commits that the old primary took and acknowledged after the pause."""
        acks = self.world.history.acks
        return [
            a for a in acks if a.node == self.old.name and a.local == local and a.sent_at >= self.resumed_at
        ]

    def lost(self) -> set[int]:
        """Let the cluster recover, and return the acknowledged commits that its primary lacks."""
        until_healthy(self.world, 60)
        assert is_healthy(self.world)
        wal = self.primary().postgres.wal
        assert wal is not None
        return {ack.number for ack in self.world.history.acks if not ack.local} - commits_of(wal)


Build = Callable[..., Cluster]


@pytest.fixture
def cluster_in() -> Iterator[Build]:
    with ExitStack() as stack:

        def build(mode: Mode, fencing: Fencing = OFF) -> Cluster:
            def suits(w: World) -> bool:
                is_plain = w.pacemaker is None and not w.deaf_to_heartbeats and w.failsafe
                shape = (w.mode, w.profile, len(w.in_service()), w.lag_limit_bytes > 1000)
                return is_plain and shape == (mode, "balanced", 3, True)

            world = next(filter(suits, map(World, count(1))))
            world.fencing = fencing  # before its agents start
            world.relay = False
            stack.enter_context(threading_of(world.scheduler, threaded_modules()))
            stack.callback(world.close)
            return Cluster(world)

        yield build


def test_in_async_a_resumed_primary_acknowledges_commits_that_are_lost(cluster_in: Build) -> None:
    cluster = cluster_in("async")
    cluster.pause(cluster.old)
    assert cluster.primary() is not cluster.old
    cluster.cut_off(peers=True)

    cluster.open_s()

    late = {ack.number for ack in cluster.late_acks(local=False)}
    assert late
    assert late <= cluster.lost()


@pytest.mark.parametrize("mode", ["quorum", "strict"])
def test_with_synchronous_commits_it_answers_only_sessions_that_wait_for_no_standby(
    cluster_in: Build, mode: Mode
) -> None:
    cluster = cluster_in(mode)
    cluster.pause(cluster.old)
    assert cluster.primary() is not cluster.old
    cluster.faults.strike_by_name("store-away", cluster.old, 5.0)
    mend = cluster.faults.links([(cluster.primary().name, cluster.old.name)])

    assert cluster.open_s() > 0.5, "meanwhile it serves stale reads"
    mend()

    assert cluster.late_acks(local=True)
    assert cluster.late_acks(local=False) == []
    assert cluster.lost() == set()


@pytest.mark.parametrize("mode", ["async", "quorum"])
def test_cut_off_from_everything_its_gate_closes_within_suspect_after(cluster_in: Build, mode: Mode) -> None:
    cluster = cluster_in(mode)
    cluster.pause(cluster.old)
    cluster.cut_off(peers=True)
    assert cluster.open_s() < cluster.world.timings.suspect_after_s


def test_its_next_renewal_closes_its_gate(cluster_in: Build) -> None:
    cluster = cluster_in("async")
    cluster.pause(cluster.old)
    cluster.faults.links([(host.name, cluster.old.name) for host in cluster.standbys])

    assert cluster.open_s() < cluster.world.timings.beat_s + 0.05
    assert cluster.old.life is not None
    assert not cluster.old.life.holds_lease()


@pytest.mark.parametrize("message", ["heartbeat", "request"])
def test_the_first_message_from_its_successor_closes_its_gate(cluster_in: Build, message: str) -> None:
    cluster = cluster_in("async")
    cluster.pause(cluster.old)
    cluster.cut_off(peers=True)
    cluster.world.run(0.1)
    assert cluster.old.life is not None
    agent = cluster.old.life.agent
    item = cluster.world.item()
    assert agent is not None
    assert item is not None

    def receive(epoch: int) -> None:
        if message == "heartbeat":
            agent.answer_heartbeat(item.last_holder, Heartbeat(epoch, item.token))
        else:
            agent.report_to(item.last_holder, epoch)

    receive(item.epoch - 2)
    assert cluster.old.gate_lets_pass(), "a predecessor's message changes nothing"
    receive(item.epoch)
    assert not cluster.old.gate_lets_pass()


def test_a_wall_clock_that_is_stepped_over_the_pause_closes_its_gate(cluster_in: Build) -> None:
    cluster = cluster_in("async")
    cluster.pause(cluster.old)
    cluster.cut_off(peers=True)
    cluster.world.run(0.1)
    assert cluster.old.gate_lets_pass()

    cluster.old.step_wall(PAUSE_S)

    assert not cluster.world.run(PAUSE_S / 2, cluster.old.gate_lets_pass)


def test_a_primary_that_is_fenced_never_resumes(cluster_in: Build) -> None:
    cluster = cluster_in("async", Fencing("stop-instance", "wait", 20.0, "automatic"))
    cluster.pause(cluster.old)
    cluster.cut_off(peers=True)
    cluster.world.run(5)

    cluster.world.end_windows()
    assert cluster.primary() is not cluster.old
    assert cluster.late_acks(local=False) == cluster.late_acks(local=True) == []
    assert checkers.no_two_writers(cluster.world.history) == []


def test_promises_from_before_the_pause_keep_its_gate_open_for_less_than_a_ttl(cluster_in: Build) -> None:
    cluster = cluster_in("quorum")
    cluster.faults.strike_by_name("store-away-for-all", cluster.old, 10.0)
    cluster.world.run(9)
    assert cluster.world.history.promises
    assert cluster.primary() is cluster.old

    cluster.pause(cluster.old)
    assert cluster.primary() is not cluster.old
    cluster.cut_off(peers=True)

    assert cluster.open_s() < cluster.world.timings.ttl_s
    assert cluster.late_acks(local=False) == []


@pytest.mark.parametrize("mode", ["async", "quorum", "strict"])
def test_a_paused_standby_causes_no_failover(cluster_in: Build, mode: Mode) -> None:
    cluster = cluster_in(mode)
    promotions = len(cluster.world.history.promotions)
    cluster.pause(cluster.standbys[0])
    cluster.world.run(5)

    assert cluster.lost() == set()
    assert len(cluster.world.history.promotions) == promotions


def test_a_claimant_that_is_paused_before_its_promotion_never_serves_beside_another(
    cluster_in: Build,
) -> None:
    cluster = cluster_in("async")
    claimants: list[Host] = []
    cluster.faults.trigger_at("promote", claimants.append)
    cluster.faults.strike_by_name("power-loss", cluster.old, 60.0)
    assert cluster.world.run(20, lambda: bool(claimants))

    cluster.pause(claimants[0])
    assert cluster.primary() is not claimants[0]
    cluster.world.run(10)

    cluster.world.end_windows()
    assert checkers.no_two_writers(cluster.world.history) == []


def test_a_primary_that_is_powered_off_while_paused_does_not_serve_again(cluster_in: Build) -> None:
    cluster = cluster_in("async")
    cluster.pause(cluster.old)
    assert cluster.primary() is not cluster.old

    cluster.old.power_off()
    cluster.world.run(1)

    cluster.world.end_windows()
    assert checkers.no_two_writers(cluster.world.history) == []


def test_seeds_with_stopped_clocks_show_no_anomaly() -> None:
    seeds = range(FIRST_STOPPED_CLOCKS_SEED, FIRST_STOPPED_CLOCKS_SEED + SEEDS)
    assert [result for result in map(run_seed, seeds) if result.anomalies] == []
