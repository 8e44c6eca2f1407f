"""A takeover replays the partner's archive for as long as that advances, and no longer (X9)."""

from __future__ import annotations

import pytest

from failover_agent.core.regions.terms import TAKEOVER_WAIT_S
from tests.sim.health import primary_of
from tests.sim.hunt import run_all
from tests.sim.regions import run
from tests.sim.regions.checkers import judge_pair
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.operators import order
from tests.sim.regions.pair import ARCHIVE_SEED, Pair
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.sim.test_sim_regions import answer

COMMANDS = [("takeover", {"accept_loss": True}), ("detach", {"partner_is_gone": True})]
PROMOTION_S = 8.0  # with the requests that the lost partner leaves unanswered


@pytest.mark.slow
def test_pairs_with_archives_show_no_anomaly() -> None:
    found = {r.seed: r.anomalies for r in run_all(range(ARCHIVE_SEED, ARCHIVE_SEED + 40)) if r.anomalies}
    assert found == {}, f"again: ./run sim --seeds 1 --seed {min(found)}"


@pytest.fixture
def lost():
    """The writer went on for a minute behind a cut peering, and is lost now."""
    pair = Pair(ARCHIVE_SEED + 12)
    with threading_of(pair.scheduler, threaded_modules()):
        assert run.heals(pair)
        faults = RegionFaults(pair, pair.dice_for("test"))
        faults.peering_cut(pair.clusters[0])
        pair.run(60)
        faults.region_lost(pair.clusters[0])
        yield pair, faults
        pair.close()
    assert judge_pair(pair.history) == []


def serves_after_s(pair: Pair) -> float:
    began = pair.scheduler.now
    assert pair.scheduler.run(began + 400, lambda: primary_of(pair.clusters[1]) is not None)
    return pair.scheduler.now - began


def test_the_preview_names_the_position_at_which_the_term_then_begins(lost) -> None:
    standby = lost[0].clusters[1]

    shown = answer(standby, "takeover", accept_loss=False)["loss"]
    real = answer(standby, "takeover", accept_loss=True)["loss"]

    assert (shown["lsn"], shown["bytes"], shown["archive"]["bytes"] > 0) == (real["lsn"], None, True)
    assert lost[0].history.replays[-1].left == ()


@pytest.mark.parametrize(("step", "words"), COMMANDS)
@pytest.mark.parametrize("how", ["refuses", "hangs", "trickles"])
def test_an_s3_that_does_not_answer_delays_nothing(lost, how: str, step: str, words) -> None:
    pair, faults = lost
    faults.s3_fails(pair.clusters[0], how)

    given = order(pair.clusters[1], pair.dice_for("test"), step, **words)

    assert serves_after_s(pair) < TAKEOVER_WAIT_S + PROMOTION_S
    assert pair.scheduler.run(pair.scheduler.now + 20, lambda: given.answer is not None)
    assert given.answer.get("loss", given.answer)["archive_left_out"]


@pytest.mark.parametrize(("step", "words"), COMMANDS)
def test_a_slow_replay_shows_progress_and_is_not_cut_off(lost, step: str, words) -> None:
    pair, faults = lost
    faults.s3_fails(pair.clusters[0], "slow")

    told = answer(pair.clusters[1], step, **words, answer_within_s=5.0)
    assert told["error"] == "StillWaiting"
    term = pair.clusters[1].item().pairing.term
    while (progress := told.get("progress", {})).get("step") == "archive":  # as `PrimaryChange` does
        since = {"since_epoch": progress["epoch"], "since_term": progress["term"]}
        told = answer(pair.clusters[1], step, **words, **since, answer_within_s=5.0)

    serves_after_s(pair)
    replayed = pair.history.replays[-1]
    assert (replayed.left, replayed.crossing.term) == ((), term)


def test_an_operator_cuts_a_replay_short(lost) -> None:
    pair, faults = lost
    faults.s3_fails(pair.clusters[0], "slow")
    assert (
        answer(pair.clusters[1], "takeover", accept_loss=True, answer_within_s=5.0)["error"] == "StillWaiting"
    )

    order(pair.clusters[1], pair.dice_for("test"), "takeover", accept_loss=True, skip_archive=True)

    assert serves_after_s(pair) < PROMOTION_S
    assert pair.history.replays[-1].left


@pytest.mark.parametrize("fault", ["power-loss", "agent-killed", "postmaster-dies"])
def test_a_crash_of_the_standby_leader_during_the_replay_loses_nothing_archived(lost, fault: str) -> None:
    pair, faults = lost
    standby = pair.clusters[1]
    order(standby, pair.dice_for("test"), "takeover", accept_loss=True)
    assert pair.scheduler.run(pair.scheduler.now + 60, lambda: len(standby.restored) >= 3)

    faults.local[standby.name].strike_by_name(fault, standby.hosts[standby.item().last_holder], 300)

    serves_after_s(pair)
    assert pair.history.replays[-1].left == ()
