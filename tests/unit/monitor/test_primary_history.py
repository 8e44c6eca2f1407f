"""The history that real agents' journals give, from the log line to the text."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

import pytest
from tests.support.memory import MemoryLeaseStore
from tests.support.requests import give, let_decide
from tests.unit.monitor.recorded import RecordedWorld

from failover_agent.core.model import Unknown
from failover_agent.core.replication.slots import Slot
from failover_agent.errors import StoreUnreachable
from primacy.node.monitor.history.changes import Change, read_changes
from primacy.node.monitor.history.records import KEPT_CHANGES, KEPT_LOCALLY, PREFIX
from primacy.node.monitor.history.store import CACHED_S, REPLAY_S, CachedHistory, Recorder
from primacy.node.monitor.history.text import as_text
from primacy_base.common import logfmt


class FailingStore(MemoryLeaseStore):
    away = False
    queries = 0

    def put_record(self, key: str, value: Mapping[str, str]) -> Unknown | None:
        return Unknown("timed out") if self.away else super().put_record(key, value)

    def records(self, prefix: str) -> Mapping[str, Mapping[str, str]] | Unknown:
        self.queries += 1
        return Unknown("timed out") if self.away else super().records(prefix)


def phases(change: Change, node: str) -> list[str]:
    return [phase["name"] for phase in change["phases"] if phase["node"] == node]


def claimed(epoch: int) -> str:
    return logfmt.line("phase", {"name": "claimed", "epoch": epoch, "at": 1000.0 + epoch})


def test_a_power_loss_is_timed_from_the_last_sign_of_life_on_one_clock(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum", heartbeats=True)
    died_at = world.clock.wall()
    world.lose_power("db1")

    change, created = world.history()

    new = world.primary()
    assert (created["kind"], created["new"], created["old"]) == ("created", "db1", None)
    assert (change["kind"], change["old"], change["new"], change["by"]) == ("failover", "db1", new, None)
    assert phases(change, new)[:4] == ["last-seen", "suspected", "sealed", "claimed"]
    assert died_at - 0.5 <= change["phases"][0]["at"] <= died_at
    assert change["measured_on"] == new
    assert change["without_primary_s"] == change["phases"][-1]["after_s"]
    assert change["lost"]["state"] == "nothing"


def test_a_failover_names_the_logical_slots_that_it_lost(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.postgres("db1").logical = (Slot("cdc", 50, logical=True),)
    world.run(5)
    world.lose_power("db1")

    change, created = world.history()

    assert (change["lost_slots"], created["lost_slots"]) == (["cdc"], [])


def test_the_old_primary_names_a_slot_of_which_its_successor_never_heard(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    for name in ("db2", "db3"):
        world.postgres(name).logical = (Slot("dropped_later", 50, logical=True, synced=True),)
    world.run(5)
    world.lose_power("db1")
    world.run(5)

    for name in ("db2", "db3"):
        world.postgres(name).logical = ()
    own = (Slot(name, 50, logical=True, left_over=True) for name in ("dropped_later", "late"))
    world.postgres("db1").logical = tuple(own)
    world.run(5)
    world.power_on("db1")
    world.run(20)

    assert world.history()[0]["lost_slots"] == ["late"]


@pytest.mark.parametrize("mode", ["async", "quorum"])
def test_a_switchover_names_who_and_why_and_is_timed_on_the_old_primary(tmp_path: Path, mode: str) -> None:
    world = RecordedWorld(tmp_path, mode=mode)
    world.order_switchover("db3", by="alice", reason='kernel "6.12" epoch=9')

    change = world.history()[0]

    assert (change["kind"], change["old"], change["new"]) == ("switchover", "db1", "db3")
    assert (change["by"], change["reason"]) == ("alice", 'kernel "6.12" epoch=9')
    assert phases(change, "db1") == ["closed", "released", "successor-seen"]
    assert (change["measured_on"], change["lost"]["state"]) == ("db1", "nothing")


def test_a_refused_switchover_is_not_blamed_for_a_later_power_loss(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.power_off("db3")
    world.order_switchover("db3", by="alice", reason="test")
    world.bring_back("db3")
    world.run(10)
    world.lose_power("db1")

    change = world.history()[0]

    assert "switchover" in world.rules_of("db1")
    assert (change["kind"], change["by"], change["reason"]) == ("failover", None, None)


def test_a_crash_of_postgresql_is_a_failover_with_a_handover(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path)
    world.postmaster_dies("db1")
    world.run(10)

    change = world.history()[0]

    assert (change["kind"], change["old"], change["lost"]["state"]) == ("failover", "db1", "nothing")
    assert phases(change, "db1") == ["closed", "released", "successor-seen"]


def test_an_async_loss_is_unknown_until_the_old_primary_has_measured_it(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="async")
    world.lagging |= {"db2", "db3"}
    world.run(2)
    world.power_off("db1")
    world.lagging.clear()
    world.lose_power("db1")
    assert world.history()[0]["lost"]["state"] == "unknown"

    world.bring_back("db1")
    [(_, rewind)] = world.said("diverged-kept", by="db1")
    rewind["lost"] = json.dumps({"unreadable": "the fork is not known"})
    assert world.history()[0]["lost"]["state"] == "unknown"

    (tmp_path / "db1.json").unlink()
    rewind["lost"] = json.dumps({"bytes": 4096, "transactions": 3, "tables": [{"table": "app.public.t"}]})
    lost = world.history()[0]["lost"]
    assert (lost["state"], lost["bytes"]) == ("bytes", 4096)


def test_an_async_failover_lost_nothing_once_the_old_primary_follows_without_a_rewind(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="async")
    world.lose_power("db1")
    assert world.history()[0]["lost"]["state"] == "unknown"

    world.bring_back("db1")

    assert "rewind" not in world.rules_of("db1")
    assert world.history()[0]["lost"]["state"] == "nothing"


def test_a_forced_failover_in_quorum_mode_does_not_claim_that_nothing_was_lost(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.power_off("db1")
    world.power_off("db2")
    world.run(20)
    give(world.nodes["db3"].agent, "failover", to="db3", accept_loss=True, by="bob", reason="zone is gone")

    change = world.history()[0]

    assert (change["kind"], change["by"], change["reason"]) == ("forced-failover", "bob", "zone is gone")
    assert change["lost"]["state"] == "unknown"


@pytest.mark.parametrize("revoker", ["db2", "db3"])
def test_an_operators_revocation_names_who_and_why(tmp_path: Path, revoker: str) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    give(world.nodes[revoker].agent, "revoke", by="bob", reason="the disk stalls")
    world.run(15)

    change = world.history()[0]

    assert (change["kind"], change["by"], change["reason"]) == ("failover", "bob", "the disk stalls")
    assert change["lost"]["state"] == "nothing"


def test_a_lease_that_expires_during_an_outage_of_dynamodb_is_reclaimed_as_a_restart(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.no_api |= set(world.nodes)
    world.run(20)
    world.no_api.remove("db1")
    world.run_until(lambda: world.rules_of("db1").count("claim") > 0)
    world.no_api.clear()
    world.run_until(world.is_healthy)

    change = world.history()[0]

    assert (change["kind"], change["old"], change["new"]) == ("restart", "db1", "db1")
    assert (change["measured_between"][0], change["lost"]["state"]) == ("lease-lost", "nothing")


@pytest.mark.parametrize(
    ("demoted", "kind", "clock"), [(True, "switchover", "db1"), (False, "failover", "db3")]
)
def test_a_change_under_pacemaker_names_it(tmp_path: Path, demoted: bool, kind: str, clock: str) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    let_decide(world, "pacemaker")
    for node in world.nodes.values():
        node.agent.ask_for_pacemaker("monitor", "")
    if demoted:
        world.nodes["db1"].agent.ask_for_pacemaker("demote", "")
    else:
        world.power_off("db1")
    world.run(10)
    world.nodes["db3"].agent.ask_for_pacemaker("promote", "")
    world.run(5)

    change = world.history()[0]

    assert (change["kind"], change["old"], change["new"]) == (kind, "db1", "db3")
    assert "Pacemaker" in change["cause"]
    assert change["measured_on"] == clock
    assert change["without_primary_s"] >= 10  # of simulated time
    assert change["lost"]["state"] == "nothing"


def test_a_change_without_any_monitor_is_listed_with_nothing_guessed(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.lose_power("db1")

    change = read_changes(world.store)[0]

    assert (change["kind"], change["old"], change["new"]) == ("unknown", "db1", world.primary())
    assert (change["at"], change["without_primary_s"], change["lost"]["state"]) == (None, None, "unknown")
    assert "db1 → " in as_text([change])


def test_reading_the_journal_again_from_any_entry_changes_nothing(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="async")
    world.order_switchover("db2", by="alice")
    world.order_switchover("db1", by="bob")
    world.lose_power("db1")
    world.bring_back("db1")
    first, journal = world.history(), world.journal_of("db1")

    for begin in range(len(journal)):
        recorder = world.recorder("db1")
        for at, message in journal[begin:]:
            recorder.read(at, message)
        assert not recorder.store(), journal[begin]

    assert read_changes(world.store) == first
    assert [change["by"] for change in first] == [None, "bob", "alice", None]


def test_a_record_survives_an_outage_of_dynamodb_and_a_restart_of_the_monitor(tmp_path: Path) -> None:
    store = FailingStore()
    store.away = True
    recorder = Recorder("db2", tmp_path / "state.json", lambda: store)
    recorder.read(1.0, claimed(2))
    with pytest.raises(OSError, match="epoch 2"):
        recorder.store()
    with pytest.raises(StoreUnreachable):
        read_changes(store)

    store.away = False
    Recorder("db2", tmp_path / "state.json", lambda: store).store()

    assert [(change["epoch"], change["new"]) for change in read_changes(store)] == [(2, "db2")]


def test_a_record_reaches_dynamodb_although_the_local_disk_fails(tmp_path: Path) -> None:
    store = MemoryLeaseStore()
    recorder = Recorder("db2", tmp_path / "missing" / "state.json", lambda: store)
    recorder.read(1.0, claimed(2))

    with pytest.raises(FileNotFoundError):
        recorder.store()

    assert len(read_changes(store)) == 1


def test_a_new_monitor_on_an_old_primary_still_records_its_rewind(tmp_path: Path) -> None:
    store = MemoryLeaseStore()
    recorder = Recorder("db1", tmp_path / "state.json", lambda: store)
    for now in (0.0, REPLAY_S):
        recorder.learn_holder(lambda: {"holder": "db1", "epoch": 7}, now)
    recorder.read(99.0, logfmt.line("diverged-kept", {"at": "/kept", "lost": '{"bytes": 5}'}))
    recorder.store()

    assert store.records(PREFIX) == {
        "change#08#db1": {"epoch": "8", "rejoin": "rewind", "diverged_path": "/kept", "diverged_bytes": "5"}
    }


def test_the_number_of_items_is_bounded_and_the_newest_changes_remain(tmp_path: Path) -> None:
    store = MemoryLeaseStore()
    recorder = Recorder("db2", tmp_path / "state.json", lambda: store)
    for epoch in range(1, 131):
        recorder.read(1.0, claimed(epoch))
        if epoch % 10 == 0:
            recorder.store()

    assert len(store.records("")) == KEPT_CHANGES  # type: ignore[arg-type]
    assert [change["epoch"] for change in read_changes(store)] == list(range(130, 30, -1))
    assert len(json.loads((tmp_path / "state.json").read_text())["stored"]) == KEPT_LOCALLY


def test_the_route_queries_once_for_many_requests_and_keeps_its_answer_through_an_outage() -> None:
    store, now = FailingStore(), [0.0]
    store.put_record("history#1", {"node": "db1"})
    cached = CachedHistory(lambda: store, lambda: now[0])
    first, queries = cached.answer({}), store.queries
    assert (cached.answer({"limit": "5"}), store.queries) == (first, queries)

    store.away, now[0] = True, CACHED_S
    stale = cached.answer({})

    assert stale["error"]
    assert (stale["changes"], stale["read_at"]) == (first["changes"], first["read_at"])
    with pytest.raises(ValueError, match="limit"):
        cached.answer({"limit": "-1"})


@pytest.mark.parametrize("text", ["", "plain", 'a "b" c=d', "back\\slash and \\n", "two\nlines here", "ü ß"])
def test_a_logged_value_is_parsed_back_unchanged(text: str) -> None:
    assert logfmt.parse(logfmt.line("order", {"reason": text, "to": "db2"})) == {
        "event": "order",
        "reason": text,
        "to": "db2",
    }


def test_a_reason_cannot_drive_the_terminal_or_add_a_line(tmp_path: Path) -> None:
    change = RecordedWorld(tmp_path).history()[0]

    harmless, hostile = (as_text([{**change, "reason": text}]) for text in ("x", "\x1b[2J\nlost nothing"))

    assert "\x1b" not in hostile
    assert hostile.count("\n") == harmless.count("\n")


@pytest.mark.parametrize(
    ("rule", "follows", "kind", "lost"),
    [("claim-to-rebuild", False, "region-change", "unknown"), ("claim", True, "failover", "nothing")],
)
def test_a_standby_leader_is_not_shown_as_a_primary(
    tmp_path: Path, rule: str, follows: bool, kind: str, lost: str
) -> None:
    store = MemoryLeaseStore()
    recorder = Recorder("db2", tmp_path / "db2.json", lambda: store)
    claim = {"step": "claim", "rule": rule, "epoch": 4, "old": "db1", "released": False, "term": 2}
    for line in (logfmt.line("primary-change", claim | {"follows": follows}), claimed(5)):
        recorder.read(1000.0, line)
    recorder.store()

    (change,) = read_changes(store)

    assert (change["standby_leader"], change["kind"], change["lost"]["state"]) == (True, kind, lost)
    assert "no primary" not in as_text([change])
