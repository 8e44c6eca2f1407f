"""The history gives the outage that clients had, and not only the time in which no gate was open."""

from __future__ import annotations

import time
from collections.abc import Mapping
from pathlib import Path

import pytest
from tests.unit.monitor.recorded import RecordedWorld

from primacy.node.monitor.history.changes import Change
from primacy.node.monitor.history.first_connection import FRESH_S, FirstConnection
from primacy.node.monitor.history.text import as_text
from primacy.node.monitor.probes import Target
from primacy_base.common import logfmt
from primacy_base.common.endpoint_probe import Attempt

WRITER = Target("db1", "172.16.52.1", 5432)
REFUSED = Attempt(0.0, "Connection refused")


def connects(
    world: RecordedWorld, node: str, after_s: float, was_refused: bool = True, failing: float | str = ""
) -> Change:
    """Let a node's monitor connect this long after the gate opened, and return the change."""
    change = world.history()[0]
    facts = {"at_connected": change["at"] + after_s, "was_refused": was_refused, "at_failing": failing}
    recorder = world.recorder(node)
    recorder.add(change["epoch"], facts)
    recorder.store()
    return world.history()[0]


@pytest.fixture
def switched(tmp_path: Path) -> RecordedWorld:
    world = RecordedWorld(tmp_path)
    world.order_switchover("db3")
    return world


def test_a_late_route_counts_for_the_clients_but_not_as_time_without_a_primary(
    switched: RecordedWorld,
) -> None:
    assert switched.history()[0]["outage_s"] is None

    change = connects(switched, "db2", after_s=20)

    assert change["without_primary_s"] < 1
    assert (change["outage_s"], change["outage_seen_from"]) == (pytest.approx(20, abs=1), "db2")
    assert f"{change['outage_s']:.2f} s" in as_text([change])


def test_a_node_that_began_to_try_late_has_timed_nothing(switched: RecordedWorld) -> None:
    assert connects(switched, "db2", after_s=20, was_refused=False)["outage_s"] is None
    assert connects(switched, "db1", after_s=0.1, was_refused=False)["outage_seen_from"] == "db1"


def test_earlier_failures_count_only_if_every_witness_had_them(switched: RecordedWorld) -> None:
    failing = switched.history()[0]["at"] - 60

    assert connects(switched, "db2", after_s=0, failing=failing)["outage_s"] == pytest.approx(60)
    assert connects(switched, "db1", after_s=0)["outage_s"] < 1


@pytest.mark.parametrize(("fault", "limit_s"), [("stuck", 10), ("hung", 8)])
def test_the_outage_of_a_hanging_primary_begins_with_its_last_progress(
    tmp_path: Path, fault: str, limit_s: float
) -> None:
    world = RecordedWorld(tmp_path)
    setattr(world.nodes["db1"].probes, fault, True)
    world.run_until(lambda: world.lease().epoch == 2)
    world.run(5)

    change = connects(world, "db3" if world.primary() == "db2" else "db2", after_s=0)

    assert change["outage_s"] >= limit_s > change["without_primary_s"]


def test_a_crash_is_named_as_the_cause(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path)
    world.postmaster_dies("db1")
    world.run(10)

    assert world.history()[0]["cause"].endswith("db1 crashed")


def timed(*attempts: Attempt, known: int = 1, age_s: float = 0) -> list[tuple[int, object]]:
    """Return the epochs that db2 records when its agent logs epoch 2, and whether it was refused first."""
    recorded: list[tuple[int, Mapping[str, object]]] = []
    answers = iter(attempts)
    first = FirstConnection(
        "db2", lambda *record: recorded.append(record), lambda: None, lambda _: next(answers)
    )

    first.learn(known)
    first.read(time.time() - age_s, logfmt.line("decision", {"rule": "follow", "epoch": 2}))
    first.turn(WRITER, wait_s=0)
    return [(epoch, facts["was_refused"]) for epoch, facts in recorded]


def test_a_monitor_tries_until_it_reaches_the_new_primary() -> None:
    assert timed(REFUSED, REFUSED, Attempt(0.0, server="db3")) == [(2, True)]


def test_the_new_primary_is_no_witness_of_its_own_route() -> None:
    assert timed(Attempt(0.0, server="db2")) == []


def test_nothing_is_timed_without_a_change_that_has_just_happened() -> None:
    assert timed(known=2) == timed(known=0) == timed(age_s=FRESH_S) == []
