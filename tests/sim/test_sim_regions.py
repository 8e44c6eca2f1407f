"""Goal: a pair has one writer through any faults and orders, and survives an agent's death at any step.

Method: seeds from FIRST_SEED on, and one order for each kill point. The checks have planted bugs.
"""

from __future__ import annotations

import math

import pytest

from failover_agent import killpoints
from failover_agent.core.model import ServerState
from failover_agent.errors import PostgresFailed
from failover_agent.runtime.regions.answers import partner_status
from failover_agent.runtime.regions.steps import Step
from primacy.node.upgrade.go_back import await_copy
from tests.sim.health import primary_of
from tests.sim.history import ModeOrdered
from tests.sim.hunt import run_all
from tests.sim.regions import run
from tests.sim.regions.checkers import a_region_switchover_rewinds_nothing, judge_pair
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.history import PairHistory, Quiet, Replaced
from tests.sim.regions.operators import order, take_over
from tests.sim.regions.pair import Pair
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.support.generations import IN_A_PAIR
from tests.support.requests import give

SEEDS = 40
ONCE_WRONG = (3000123, 3000154, 3001849, 3003912, 3004409, 3006456)  # each showed a bug of the agent


@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param(ONCE_WRONG, id="once wrong"),
        pytest.param(range(run.FIRST_SEED, run.FIRST_SEED + SEEDS), id="the first", marks=pytest.mark.slow),
        pytest.param(
            range(run.ANY_COMMAND_SEED, run.ANY_COMMAND_SEED + SEEDS),
            id="any command",
            marks=pytest.mark.slow,
        ),
        pytest.param((3500945, 3501037, 3501317), id="detached at a bad time", marks=pytest.mark.slow),
    ],
)
def test_pairs_show_no_anomaly(seeds) -> None:
    found = {r.seed: r.anomalies for r in run_all(seeds) if r.anomalies}
    assert found == {}, f"again: ./run sim --seeds 1 --seed {min(found)}"


@pytest.mark.parametrize("point", sorted(IN_A_PAIR))
def test_a_pair_heals_after_a_death_at(point: str) -> None:
    pair = Pair(run.FIRST_SEED + 1)
    dice, (writer, standby) = pair.dice_for("test"), pair.clusters
    with threading_of(pair.scheduler, threaded_modules()):
        assert run.heals(pair)
        RegionFaults(pair, dice).local[writer.name].dies_at(point)
        try:
            take_over(standby, dice) if point == "witness-before-lease" else order(writer, dice, "switchover")
            assert pair.scheduler.run(pair.scheduler.now + 10, lambda: pair.shared.events[-1][2] == "dies-at")
        finally:
            killpoints.arm("", lambda: None)
        pair.run(1)
        run.heals(pair)
        pair.close()

    assert judge_pair(pair.history) == []
    has_committed = point in ("witness-before-lease", "term-released-before-claim")
    assert pair.roles()[0] is (standby if has_committed else writer)


@pytest.fixture
def healthy():
    pair = Pair(run.FIRST_SEED + 1)
    with threading_of(pair.scheduler, threaded_modules()):
        assert run.heals(pair)
        yield pair
        pair.close()
    assert judge_pair(pair.history) == []


def test_a_takeover_that_a_switchover_overtakes_reports_no_loss(healthy, monkeypatch) -> None:
    dice, (writer, standby), observe = healthy.dice_for("test"), healthy.clusters, Step.running_standby

    def overtaken(step):
        server, switchover = observe(step), order(writer, dice, "switchover")
        while switchover.answer is None:
            healthy.scheduler.sleep(0.1)
        return server

    monkeypatch.setattr(Step, "running_standby", overtaken)
    takeover = take_over(standby, dice)

    assert healthy.scheduler.run(healthy.scheduler.now + 30, lambda: takeover.answer is not None)
    assert (takeover.answer["writer"], takeover.answer["changed"]) == (standby.name, False)
    assert not takeover.answer.get("loss")


def answer(cluster, step: str, **words: object):
    given, scheduler = order(cluster, cluster.dice_for("test"), step, **words), cluster.scheduler
    assert scheduler.run(scheduler.now + 100, lambda: given.answer is not None)
    return given.answer


def lose_the_stream_at_each_stop(pair: Pair, monkeypatch, times: int) -> list[float]:
    """Restart the standby leader's WAL receiver as the primary begins to stop. Returns when that was."""
    (writer, standby), stops = pair.clusters, []
    primary = primary_of(writer).postgres
    stop = primary.stop

    def stop_unheard(*args, **words):
        stops.append(pair.scheduler.now)
        for host in standby.in_service() if len(stops) <= times else ():
            if host.life.holds_lease():
                host.postgres.streaming = False
                standby.receivers[host.name]._next_try = pair.scheduler.now + 1
        stop(*args, **words)

    monkeypatch.setattr(primary, "stop", stop_unheard)
    return stops


def test_a_switchover_succeeds_although_the_wal_receiver_restarts(healthy, monkeypatch) -> None:
    (writer, standby), stops = healthy.clusters, lose_the_stream_at_each_stop(healthy, monkeypatch, 1)

    assert answer(writer, "switchover").get("writer") == standby.name

    assert run.heals(healthy)
    assert len(stops) == 2
    assert all(window.end <= stops[0] for window in writer.history.windows)
    assert healthy.history.replaced == []


def test_the_writer_resumes_if_the_partner_misses_the_last_wal_twice(healthy, monkeypatch) -> None:
    writer, stops = healthy.clusters[0], lose_the_stream_at_each_stop(healthy, monkeypatch, 2)

    assert answer(writer, "switchover")["ok"] is False

    assert len(stops) == 2
    assert run.heals(healthy)
    assert healthy.roles()[0] is writer


def test_a_deposed_writer_that_follows_no_longer_reports_what_failed_on_its_primary(healthy) -> None:
    (writer, standby), old = healthy.clusters, primary_of(healthy.clusters[0])

    def stop_meanwhile() -> tuple[str, ...]:
        order(writer, healthy.dice_for("test"), "switchover")
        while old.postgres.state is ServerState.PRIMARY:
            healthy.scheduler.sleep(0.05)
        raise PostgresFailed("the database system is shutting down", hint="It is a test.")

    old.postgres.repair_roles = stop_meanwhile
    assert healthy.scheduler.run(healthy.scheduler.now + 30, lambda: primary_of(standby) is not None)
    assert run.heals(healthy)
    healthy.run(2)

    assert old.life.agent.context.journal.problems() == ()


def pair_status(cluster):
    life, found = cluster.in_service()[0].life, []
    agent = life.agent
    life.spawn("status", lambda: found.append(partner_status(agent.context, cluster.item(), agent.report())))
    cluster.pair.run(0.5)
    return found[0]


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["region_lost", "region_cut_off"])
@pytest.mark.parametrize("reaches", ["witness", "partner", "neither"])
def test_a_writer_that_was_declared_gone_never_writes_again(healthy, fault: str, reaches: str) -> None:
    """X6."""
    (old, new), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    returns, witness_returns = getattr(faults, fault)(old), faults.witness_lost(new)

    told = answer(new, "detach", partner_is_gone=True)

    assert (told["promoted"], told["witnessed"], pair_status(new)["ended"]) == (True, False, False)
    if reaches != "partner":
        faults.peering_cut(old)
    if reaches == "witness":
        witness_returns()
        healthy.run(5)
        assert pair_status(new)["ended"]
    since = healthy.scheduler.now
    returns()
    healthy.run(30)
    assert (primary_of(old), primary_of(new) is None) == (None, False)
    assert all(window.end < since for window in old.history.windows)
    assert old.item().follows == pair_status(old)["ended"] == (reaches != "neither")
    assert (pair_status(old)["wrote_last"], pair_status(new)["wrote_last"]) == (False, True)
    assert not [replaced for replaced in healthy.history.replaced if replaced.at > since]


@pytest.mark.slow
def test_a_writer_that_reaches_the_witness_is_stopped_and_cannot_take_over(healthy) -> None:
    (old, new), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    assert "still answers" in answer(new, "detach", partner_is_gone=True)["why"]
    faults.peering_cut(old)

    assert answer(new, "detach", partner_is_gone=True)["witnessed"]

    assert old.history.acks[-1].at < healthy.history.crossings[-1].at
    assert (primary_of(old), primary_of(new) is None) == (None, False)
    assert "has ended" in answer(old, "takeover", accept_loss=True)["why"]


@pytest.mark.slow
def test_the_last_term_is_later_than_a_takeover_that_was_never_seen(healthy) -> None:
    (left, gone), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    reconnects = faults.peering_cut(left)
    faults.witness_away_here(left)
    assert answer(gone, "takeover", accept_loss=True)["changed"]
    returns = faults.region_lost(gone)
    faults.witness_away_here(gone)

    assert answer(left, "detach", partner_is_gone=True)["changed"]

    reconnects()
    returns()
    healthy.run(30)
    assert (gone.item().follows, primary_of(gone), primary_of(left) is None) == (True, None, False)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["region_lost", "peering_cut"])
def test_a_standby_cluster_detaches_from_an_unseen_writer_only_as_an_independent_copy(healthy, fault) -> None:
    (writer, standby), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    returns = getattr(faults, fault)(writer)

    assert answer(standby, "detach")["error"] == "RegionRefused"
    assert standby.item().follows

    assert answer(standby, "detach", independent_copy=True)["promoted"]
    returns()
    assert run.heals(healthy)
    assert all(map(primary_of, healthy.clusters))


@pytest.mark.slow
def test_a_writer_that_was_replaced_is_not_promoted_by_a_plain_detach(healthy) -> None:
    (old, new), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    reconnects = faults.peering_cut(old)
    assert answer(new, "detach", partner_is_gone=True)["promoted"]
    reconnects()
    healthy.run(30)

    assert "--independent-copy" in answer(old, "detach")["hint"]
    assert primary_of(old) is None


@pytest.mark.slow
def test_a_standby_cluster_stops_detaching_when_the_writer_has_done_so_meanwhile(healthy) -> None:
    (writer, standby), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    faults.peering_cut(writer)
    witness_returns = faults.witness_away_here(standby)
    given = order(standby, healthy.dice_for("test"), "detach", partner_is_gone=True)
    assert answer(writer, "detach")["changed"]
    healthy.run(10)
    witness_returns()

    assert healthy.scheduler.run(healthy.scheduler.now + 60, lambda: given.answer is not None)
    assert (given.answer["ok"], primary_of(standby), primary_of(writer) is None) == (False, None, False)


@pytest.mark.slow
@pytest.mark.parametrize("when", ["before", "handed"])
def test_a_switchover_to_a_cluster_that_cannot_serve_names_the_way_on(healthy, when: str) -> None:
    """X7. The standbys of a strict cluster fail before the order, or as the term passes."""
    (writer, standby), faults = healthy.clusters, RegionFaults(healthy, healthy.dice_for("test"))
    leader = standby.hosts[standby.item().last_holder]
    standby.history.modes_ordered.append(ModeOrdered(healthy.scheduler.now, leader.name, "strict"))
    leader.life.spawn("mode", lambda: give(leader.life.agent, "mode", mode="strict"))
    healthy.run(3)

    def fail(_: object = None) -> None:
        for host in standby.in_service():
            if host is not leader:
                faults.local[standby.name].power_loss(host, 0.0)

    if when == "handed":
        faults.local[writer.name].trigger_at("standby", fail)
    else:
        fail()
        healthy.run(standby.slowest.suspect_after_s + 2)
    began = healthy.scheduler.now
    told = answer(writer, "switchover")

    assert "`primacy -i PARTNER_INVENTORY config replication --mode quorum`" in told["hint"]
    if when == "handed":
        assert "`primacy region takeover --accept-loss`" in told["hint"]
        assert answer(writer, "takeover", accept_loss=True)["changed"]
    else:
        assert all(window.end < began for window in writer.history.windows), "the gate has not closed"
    assert primary_of(writer) is not None


def test_the_deadline_without_a_write_permission_closes_the_gate(healthy) -> None:
    """A lease write can meet a later term before the rules do."""
    primary = primary_of(healthy.clusters[0])
    lease = primary.life.agent.keeper._lease
    lease.permission = lambda _: -math.inf
    assert primary.gate_lets_pass()

    lease.gate.shorten(lease.held_lease.epoch, lease.unchallenged_until())

    assert not primary.gate_lets_pass()


def test_a_rewind_counts_only_within_an_undisturbed_switchover() -> None:
    history = PairHistory(
        has_witness=True, quiet=[Quiet("switchover", "a", 10, 20), Quiet("takeover", "b", 30, 40)]
    )
    history.replaced += [Replaced(at, "a.db1", "rewind") for at in (5, 35)]
    assert a_region_switchover_rewinds_nothing(history) == []

    history.replaced.append(Replaced(15, "a.db1", "rewind"))
    assert len(a_region_switchover_rewinds_nothing(history)) == 1


def test_a_standby_cluster_refuses_the_writers_detach(healthy) -> None:
    """X8."""
    writer, standby = healthy.clusters

    assert not answer(standby, "detach", as_writer=True)["ok"]
    assert (writer.item().pairing.state, standby.item().pairing.state) == ("writer", "standby")


@pytest.mark.slow
@pytest.mark.parametrize("is_promoted", [False, True])
def test_a_standby_cluster_is_attached_again_unless_it_was_promoted(healthy, is_promoted: bool) -> None:
    """X8."""
    writer, standby = healthy.clusters
    term = writer.item().pairing.term
    assert answer(writer, "detach", as_writer=True)["changed"]
    healthy.run(10)
    assert not answer(standby, "takeover", accept_loss=True)["ok"]
    if is_promoted:
        assert answer(standby, "detach", independent_copy=True)["promoted"]

    assert not answer(writer, "attach")["ok"]
    assert answer(writer, "attach", again=True)["ok"] != is_promoted

    if not is_promoted:
        assert healthy.scheduler.run(healthy.scheduler.now + 120, lambda: run.is_whole(healthy))
        assert writer.item().pairing.term == standby.item().pairing.term == term + 2
        assert answer(writer, "switchover")["writer"] == standby.name


@pytest.mark.slow
def test_a_former_writer_whose_data_was_set_aside_keeps_its_lease_and_copies_again(healthy) -> None:
    """X8: the steps of roles/upgrade/tasks/copy.yml."""
    standby, writer = healthy.clusters
    assert answer(standby, "switchover")["writer"] == writer.name
    assert run.heals(healthy)
    assert answer(writer, "detach", as_writer=True)["changed"]
    for host in (hosts := standby.in_service()):
        host.power_off()
        host.postgres.wal = None
        for note in ("promotion", "incarnation"):
            host.state_files.pages.pop(note, None)
    healthy.run(5)
    epoch = standby.item().epoch

    for identifier in ("of another version", writer.item().system_identifier):
        await_copy(standby.store, identifier, healthy.run)
    for host in hosts:
        host.power_on()
        standby.starter(host)()
    healthy.run(10)

    attached = answer(writer, "attach", again=True)
    assert attached["ok"], attached["why"]
    assert healthy.scheduler.run(healthy.scheduler.now + 120, lambda: run.is_whole(healthy))
    assert standby.item().epoch > epoch
    assert answer(writer, "switchover")["writer"] == standby.name
