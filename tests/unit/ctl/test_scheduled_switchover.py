"""A scheduled switchover runs at most once, never early and never late."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from tests.support.memory import MemoryLeaseStore
from tests.support.one_agent import OneAgent

from failover_agent.core.model import Unknown
from failover_agent.errors import AgentError, PeerRefused, StillWaiting
from primacy.node import schedule
from primacy.node.backup.restore import times
from primacy.node.control_client import ControlClient
from primacy.node.ctl import switchover
from primacy.node.ctl.timer import run_if_due
from primacy.node.monitor.scheduled import Scheduled
from primacy.node.primary_change import NEWS_S

AT = int(time.time()) + 86400
POSSIBLE = {"ok": True, "possible": True, "from": "db1", "target": "db2", "why_not": "", "standbys": []}
REFUSED = POSSIBLE | {"possible": False, "target": "", "why_not": "no standby can take over"}


class Cluster:
    """An agent and a store, with a switchover to db2 that alice has scheduled for AT."""

    def __init__(self, agent: OneAgent) -> None:
        self.agent, self.store = agent, MemoryLeaseStore()
        self.status = {"holder": "db1", "paused": False}
        agent.answers["/cluster"] = lambda _: self.status
        agent.answers["/switchover-check"] = lambda _: POSSIBLE
        agent.answers["/switchover"] = lambda _: {"ok": True, "from": "db1", "target": "db2"}

    def tick(self, *late_s: float) -> None:
        for late in late_s:
            run_if_due(self.store, ControlClient(self.agent.socket), lambda: AT + late)  # noqa: B023  # at once

    def orders(self) -> list[dict[str, Any]]:
        return [body for path, body in self.agent.requests if path == "/switchover"]

    def state(self, late_s: float = 0) -> str:
        return str(schedule.as_of(schedule.ITEM.read(self.store) or {}, AT + late_s)["state"])


@pytest.fixture
def cluster(agent: OneAgent, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    created = Cluster(agent)
    monkeypatch.setenv("PRIMACY_OPERATOR", "alice")
    monkeypatch.setattr(switchover, "TIMER", agent.config)
    monkeypatch.setattr(switchover, "lease_store", lambda _: created.store)
    done = agent.run("switchover", "--to", "db2", "--at", f"@{AT}", "--reason", "kernel", "--yes")
    assert done.exit_code == 0, done.output
    return created


def test_a_scheduled_switchover_runs_once_at_its_time_in_the_name_of_its_author(cluster: Cluster) -> None:
    cluster.tick(-60, -0.1)
    assert cluster.orders() == []

    cluster.tick(0, 60)

    order = {"to": "db2", "by": "alice", "reason": "kernel", "may_lose": [], "answer_within_s": NEWS_S}
    assert (cluster.orders(), cluster.state()) == ([order], "done")


def test_after_the_grace_period_it_is_missed_even_if_no_node_records_that(cluster: Cluster) -> None:
    assert (cluster.state(schedule.GRACE_S), cluster.state(schedule.GRACE_S + 1)) == ("scheduled", "missed")

    cluster.tick(schedule.GRACE_S + 1)

    assert (cluster.orders(), cluster.state()) == ([], "missed")


def test_slow_checks_do_not_make_it_run_late(cluster: Cluster) -> None:
    def now() -> float:
        return AT + (schedule.GRACE_S + 1 if cluster.state() == "started" else 0)

    run_if_due(cluster.store, ControlClient(cluster.agent.socket), now)

    assert (cluster.orders(), cluster.state()) == ([], "missed")


def test_a_scheduled_switchover_waits_for_the_end_of_a_pause_and_for_a_standby(cluster: Cluster) -> None:
    cluster.status["paused"] = True
    cluster.tick(0)
    cluster.status["paused"] = False
    cluster.agent.answers["/switchover-check"] = lambda _: REFUSED
    cluster.tick(60)
    assert cluster.orders() == []

    cluster.agent.answers["/switchover-check"] = lambda _: POSSIBLE
    cluster.tick(120)

    assert len(cluster.orders()) == 1


def test_nothing_is_ordered_if_the_target_has_become_the_primary(cluster: Cluster) -> None:
    cluster.status["holder"] = "db2"
    cluster.tick(0)

    assert (cluster.orders(), cluster.state()) == ([], "done")


def test_a_switchover_that_fails_is_not_repeated(cluster: Cluster) -> None:
    cluster.agent.answers["/switchover"] = lambda _: PeerRefused("no", hint="Look.").refusal("it")
    cluster.tick(0, 60)

    assert (len(cluster.orders()), cluster.state()) == (1, "failed")


def test_a_claim_whose_confirmation_is_lost_orders_nothing_then_or_later(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The note is left as after a crash between the claim and the order."""
    replace = cluster.store.replace_record

    def unconfirmed(key: str, value: Mapping[str, str], *, before: Mapping[str, str]) -> Unknown:
        replace(key, value, before=before)
        return Unknown("timed out")

    with monkeypatch.context() as patched, pytest.raises(AgentError):  # noqa: PT012  # only within it
        patched.setattr(cluster.store, "replace_record", unconfirmed)
        cluster.tick(0)
    cluster.tick(60)

    assert (cluster.orders(), cluster.state(60), cluster.state(3600)) == ([], "started", "failed")
    assert cluster.agent.run("switchover", "--cancel").exit_code == 1


def test_a_cancellation_during_the_last_check_still_prevents_it(cluster: Cluster) -> None:
    def cancel_meanwhile(_: object) -> dict[str, Any]:
        assert cluster.agent.run("switchover", "--cancel").exit_code == 0
        return POSSIBLE

    cluster.agent.answers["/switchover-check"] = cancel_meanwhile

    with pytest.raises(AgentError):
        cluster.tick(0)

    assert (cluster.orders(), cluster.state()) == ([], "cancelled")


def test_a_second_one_is_refused_until_the_first_is_cancelled(cluster: Cluster) -> None:
    def switch_over(*args: str) -> Any:
        return json.loads(cluster.agent.run("switchover", *args, "--yes", "--json").stdout)

    assert switch_over("--at", "in 2 hours")["error"] == "ScheduleRefused"
    assert [switch_over("--cancel")["changed"] for _ in range(2)] == [True, False]
    assert switch_over("--at", "in 2 hours")["switchover"]["state"] == "scheduled"


@pytest.mark.parametrize("at", ["2020-01-01 03:00", "5 minutes ago", "in 900 days", "soon", "25:00", ""])
def test_a_time_that_cannot_work_is_refused_and_nothing_is_ordered(cluster: Cluster, at: str) -> None:
    done = cluster.agent.run("switchover", "--at", at, "--yes", "--json")

    assert (done.exit_code, json.loads(done.stdout)["object"], cluster.orders()) == (1, f"--at {at!r}", [])


@pytest.mark.parametrize(
    ("typed", "means"),
    [
        ("in 90 min", "2026-12-26T18:10:00Z"),
        ("+2h", "2026-12-26T18:40:00Z"),
        ("17:00", "2026-12-26T17:00:00Z"),
        ("3am", "2026-12-27T03:00:00Z"),
        ("tomorrow at 5:30 PM", "2026-12-27T17:30:00Z"),
        ("Sat 16:00", "2027-01-02T16:00:00Z"),
        ("sunday 03:00 Europe/Berlin", "2026-12-27T02:00:00Z"),
        ("tomorrow 03:00 Asia/Tokyo", "2026-12-27T18:00:00Z"),  # it is already Sunday there
        ("12:00 -08:00", "2026-12-26T20:00:00Z"),
        ("Sun 2027-01-03 03:00:00 UTC", "2027-01-03T03:00:00Z"),
    ],
)
def test_times_are_read_as_people_type_them(typed: str, means: str) -> None:
    saturday = datetime(2026, 12, 26, 16, 40, tzinfo=UTC).timestamp()

    assert times.show(times.parse_future(typed, times.from_seconds(saturday))) == means


@pytest.mark.parametrize(("answer", "exit_code"), [(POSSIBLE, 0), (REFUSED, 1)])
def test_the_exit_status_of_a_dry_run_shows_its_result(
    cluster: Cluster, answer: dict[str, Any], exit_code: int
) -> None:
    cluster.agent.answers["/switchover-check"] = lambda _: answer

    done = cluster.agent.run("switchover", "--dry-run", "--yes", "--json")

    printed = answer | {"needs_consent": False}
    assert (done.exit_code, json.loads(done.stdout), cluster.orders()) == (exit_code, printed, [])


@pytest.mark.guard
@pytest.mark.parametrize(
    ("options", "is_standing", "sent"),
    [((), False, []), ((), True, [None]), (("--lose-unlogged-rows",), False, [True])],
)
def test_rows_in_unlogged_tables_need_more_than_yes(
    cluster: Cluster, options: tuple[str, ...], is_standing: bool, sent: list[bool | None]
) -> None:
    rows = {"unlogged_tables": ["shop.public.carts"], "may_lose_unlogged_rows": is_standing}
    cluster.agent.answers["/switchover-check"] = lambda _: POSSIBLE | rows
    cluster.agent.run("switchover", "--cancel")

    checked = cluster.agent.run("switchover", "--dry-run", *options)
    done = cluster.agent.run("switchover", "--at", f"@{AT}", "--yes", "--json", *options)
    cluster.tick(0)

    assert [order.get("lose_unlogged_rows") for order in cluster.orders()] == sent
    refusal = (0, None) if sent else (1, "UnloggedRowsLost")
    assert (checked.exit_code, json.loads(done.stdout).get("error")) == refusal


def test_a_dry_run_never_makes_an_older_agent_switch_over(cluster: Cluster) -> None:
    del cluster.agent.answers["/switchover-check"]

    assert (cluster.agent.run("switchover", "--dry-run", "--yes").exit_code, cluster.orders()) == (1, [])


def test_the_monitor_keeps_the_last_item_while_dynamodb_is_unreachable(
    cluster: Cluster, tmp_path: Path
) -> None:
    scheduled = Scheduled(lambda: cluster.store, tmp_path / "idle")
    fresh = scheduled.answer({})

    cluster.store.silence("timed out")
    assert scheduled.answer({}) == fresh | {"stale": True}
    cluster.store.answer()
    scheduled.poll()

    assert scheduled.answer({}) == fresh


def test_the_monitor_lets_the_service_start_only_while_a_switchover_is_due(
    cluster: Cluster, tmp_path: Path
) -> None:
    scheduled = Scheduled(lambda: cluster.store, tmp_path / "idle")

    def is_idle_after(*args: str) -> bool:
        assert cluster.agent.run("switchover", *args, "--yes").exit_code == 0
        scheduled.poll()
        return (tmp_path / "idle").exists()

    assert is_idle_after("--dry-run")  # it is scheduled for tomorrow
    assert is_idle_after("--cancel")
    assert not is_idle_after("--at", "in 10 s")
    assert is_idle_after("--cancel")


def test_a_switchover_that_advances_is_not_shown_as_failed(cluster: Cluster) -> None:
    late_s = [0]
    states = []
    waiting = StillWaiting.of("a checkpoint", "Wait.", {"step": "checkpoint", "epoch": 1})

    def switch_over(_: object) -> dict[str, Any]:
        states.append(cluster.state(late_s[0]))
        late_s[0] += schedule.RESULT_S
        return waiting.refusal("switchover") if len(states) < 5 else {"ok": True, "from": "a", "target": "b"}

    cluster.agent.answers["/switchover"] = switch_over
    run_if_due(cluster.store, ControlClient(cluster.agent.socket), lambda: AT + late_s[0])

    assert (states, cluster.state(late_s[0])) == (["started"] * 5, "done")


@pytest.mark.guard
def test_it_may_lose_only_the_slots_that_its_author_was_shown(cluster: Cluster) -> None:
    lacking = {"db2": ["cdc"], "db3": ["x"]}
    standbys = [{"name": n, "can_take_over": True, "lost_logical_slots": s} for n, s in lacking.items()]
    cluster.agent.answers["/switchover-check"] = lambda _: POSSIBLE | {"standbys": standbys}
    cluster.agent.run("switchover", "--cancel")
    words = ("switchover", "--to", "db2", "--at", f"@{AT}", "--yes")

    assert json.loads(cluster.agent.run(*words, "--json").stdout).get("error") == "LogicalSlotsLost"
    assert cluster.agent.run("switchover", "--dry-run").exit_code == 1
    shown = cluster.agent.run(*words, "--lose-logical-slots").stderr
    cluster.tick(0)

    assert ("cdc" in shown, [order["may_lose"] for order in cluster.orders()]) == (True, [["cdc"]])


def test_one_that_an_earlier_release_has_scheduled_runs_as_it_did(cluster: Cluster) -> None:
    item = dict(schedule.ITEM.read(cluster.store) or {})
    del item["may_lose"]
    schedule.ITEM.write(cluster.store, item)

    cluster.tick(0)

    assert ["may_lose" in order for order in cluster.orders()] == [False]
