"""`failoverctl restore` shows what it discards, asks, follows the agent, and prints the undo command."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.support.archive_model import NOON_US, Model
from tests.support.one_agent import OneAgent, one_agent

from failover_agent.adapters.postgres.rebuild.executor import Executor
from primacy.node.backup import settings
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import in_place
from primacy.node.backup.settings import Settings
from primacy.node.ctl import restore

UNDO = "`primacy restore --in-place --to 2026-12-24T12:09:59.123Z --timeline 1`"
TO = ("restore", "--to", "2026-12-24T12:00:06.654321Z")
ORDER = {"until": TO[2], "why": "", "left": "2026-12-24T12:09:59.123Z", "left_timeline": 1}
MODEL = Model()
BACKUP = MODEL.backup()
COMMITS = [(MODEL.write(), MODEL.switch())[0] for _ in range(5)]  # the third is the last before TO


@pytest.fixture
def agent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[OneAgent]:
    """The primary's agent, with MODEL as its backup repository."""
    (tmp_path / "pgbackrest.conf").write_text("[global]\nrepo1-path=/nowhere\n")
    monkeypatch.setattr(settings, "load", lambda: Settings("c", 7, config=f"{tmp_path}/pgbackrest.conf"))
    monkeypatch.setattr(Repository, "catalog", lambda *_, **__: MODEL.catalog())
    monkeypatch.setattr(Repository, "reader", lambda *_, **__: MODEL.read)
    monkeypatch.setattr(time, "time", lambda: NOON_US / 1e6 + 407)
    monkeypatch.setattr(restore, "POLL_S", 0.0)
    monkeypatch.setattr(in_place, "archive_until_now", lambda _: None)
    monkeypatch.setattr(Executor, "tablespaces", lambda _: {"16384": str(tmp_path)})
    monkeypatch.setattr(restore, "_back_up_now", lambda: None)
    with one_agent(tmp_path) as one:
        one.answers["/cluster"] = lambda _: cluster("running", None)
        yield one


def cluster(state: str, order: dict[str, Any] | None, holder: str = "db1") -> dict[str, Any]:
    members = [{"name": "db1", "state": state}]
    return {
        "system_identifier": "1",
        "holder": holder,
        "lease": {"timeline": 1},
        "members": members,
        "restore": order,
    }


def test_a_dry_run_names_backup_wal_time_and_loss_and_orders_nothing(agent: OneAgent) -> None:
    result = json.loads(agent.run(*TO, "--dry-run", "--json").stdout)

    assert (result["backup"], result["wal_files"], result["thrown_away_s"]) == (BACKUP.label, 4, 400)
    assert result["takes_about_s"] > 0
    assert [path for path, _ in agent.requests] == ["/cluster"]


def test_without_a_yes_nothing_is_ordered(agent: OneAgent) -> None:
    ended = agent.run(*TO)

    assert ended.exit_code == 1
    assert "discarded: all commits of the last 7 minutes" in ended.stderr
    assert "/restore" not in [path for path, _ in agent.requests]


@pytest.mark.guard
@pytest.mark.parametrize(("options", "is_ordered"), [((), False), (("--lose-unlogged-rows",), True)])
def test_yes_alone_does_not_empty_an_unlogged_table(
    agent: OneAgent, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], is_ordered: bool
) -> None:
    monkeypatch.setattr(in_place, "unlogged_tables", lambda _: ["app.public.carts"])
    states = iter([cluster("running", None)])
    agent.answers["/cluster"] = lambda _: next(states, cluster("running", ORDER | {"step": "done"}))
    agent.answers["/restore"] = lambda _: {"ok": True, "begun": True}
    agent.answers["/go-back"] = lambda _: {"ok": True, "findings": []}

    ended = agent.run(*TO, "--yes", "--json", *options)

    assert ("/restore" in [path for path, _ in agent.requests]) == is_ordered
    assert json.loads(ended.stdout).get("error") == (None if is_ordered else "UnloggedRowsLost")


def test_restore_waits_until_clients_are_admitted_and_prints_the_undo_command(agent: OneAgent) -> None:
    states = iter(
        [
            cluster("running", None),
            cluster("restore 40 %", ORDER | {"step": "files"}),
            cluster("not serving", ORDER | {"step": "done"}),
            cluster("running", ORDER | {"step": "done"}),
        ]
    )
    agent.answers["/cluster"] = lambda _: next(states)
    agent.answers["/restore"] = lambda _: {"ok": True, "begun": True}

    agent.answers["/go-back"] = lambda _: {"ok": True, "findings": ["billing keeps its password"]}

    ended = agent.run(*TO, "--yes")

    assert ended.exit_code == 0, ended.stderr
    assert "restore 40 %" in ended.stderr
    assert "WARNING: billing keeps its password" in ended.stderr
    assert ended.stdout.endswith(f"{UNDO}\n")
    request = next(body for path, body in agent.requests if path == "/restore")
    assert (request["backup"], request["until"], request["timeline"]) == (BACKUP.label, TO[2], 1)
    assert (request["last_lsn"], request["end_lsn"]) == (COMMITS[2].lsn, COMMITS[2].end_lsn)


@pytest.fixture
def blocked(agent: OneAgent) -> OneAgent:
    """The restored primary cannot apply the current roles, until it is told to do without."""

    def has_accepted() -> bool:
        return any(body.get("accepts_old_roles") for path, body in agent.requests if path == "/go-back")

    def status(_: object) -> dict[str, Any]:
        if has_accepted() or "/restore" not in [path for path, _ in agent.requests]:
            return cluster("running", None)
        return cluster("not serving", ORDER | {"step": "ready"})

    agent.answers["/cluster"] = status
    agent.answers["/restore"] = lambda _: {"ok": True, "begun": True}
    agent.answers["/go-back"] = lambda _: {"ok": True, "findings": [], "blocked": "billing is locked"}
    return agent


@pytest.mark.guard
def test_blocked_roles_fail_the_command_and_only_a_confirmed_option_accepts_the_old_ones(
    blocked: OneAgent,
) -> None:
    assert blocked.run("restore", "--restore-roles", "--yes").exit_code == 2
    failed = blocked.run(*TO, "--yes")
    assert (failed.exit_code, "billing is locked" in failed.stderr) == (1, True)

    for words in (
        (*TO, "--yes"),
        ("restore", "--restore-roles"),
        ("restore", "--restore-roles", "--dry-run"),
    ):
        blocked.run(*words)
    assert not any("accepts_old_roles" in body for path, body in blocked.requests if path == "/go-back")

    accepted = blocked.run("restore", "--restore-roles", "--yes")
    assert accepted.exit_code == 0, accepted.stderr


@pytest.fixture
def late(agent: OneAgent) -> OneAgent:
    """Adds the delayed standby db3, which has replayed the second commit."""
    members = [{"name": "db1", "state": "running"}, {"name": "db3", "state": "streaming"}]
    members[1]["replay_delay_min"] = 8  # type: ignore[assignment]  # as in JSON
    agent.answers["/cluster"] = lambda _: cluster("running", None) | {"members": members}
    result = {
        "ok": True,
        "replayed_lsn": COMMITS[1].end_lsn,
        "received_lsn": MODEL.position,
        "left_bytes": 60_000_000,
    }
    agent.answers["/go-back"] = lambda request: result if request == {"by": "db3", "look": True} else {}
    return agent


def test_a_delayed_standby_is_used_if_the_target_is_still_ahead_of_it(late: OneAgent) -> None:
    ahead = json.loads(late.run(*TO, "--dry-run", "--json").stdout)
    behind = json.loads(late.run("restore", "--to", "2026-12-24T12:00:03Z", "--dry-run", "--json").stdout)
    on_request = json.loads(late.run(*TO, "--dry-run", "--json", "--from-backup").stdout)

    assert (ahead["by"], ahead["backup"], ahead["wal_bytes"]) == ("db3", None, 60_000_000)
    assert behind["backup"] == on_request["backup"] == BACKUP.label
    assert "the delayed standby db3" in late.run(*TO, "--dry-run").stderr


def test_the_undo_command_names_the_new_primary(late: OneAgent) -> None:
    waits, handed = (ORDER | {"step": step, "by": "db3"} for step in ("waits", "handed"))
    states = iter(
        [
            late.answers["/cluster"]({}),
            cluster("not serving", waits),
            cluster("not serving", handed, holder="db3"),
            cluster("streaming", handed, holder="db3") | {"members": [{"name": "db3", "state": "running"}]},
        ]
    )
    late.answers["/cluster"] = lambda _: next(states)
    late.answers["/restore"] = lambda _: {"ok": True, "begun": True}

    ended = late.run(*TO, "--yes")

    assert ended.exit_code == 0, ended.stderr
    assert UNDO in ended.stdout
    request = next(body for path, body in late.requests if path == "/restore")
    assert (request["by"], request["timeline"]) == ("db3", 1)
    assert "backup" not in request


def test_on_a_standby_it_says_what_to_type_on_the_primary(agent: OneAgent) -> None:
    agent.answers["/cluster"] = lambda _: cluster("streaming", None, holder="db2")

    result = json.loads(agent.run(*TO, "--yes", "--json").stdout)

    assert result["error"] == "BackupElsewhere"
    assert f"`primacy restore --in-place --to {TO[2]}`, which uses db2" in result["remedy"]


def test_a_target_that_cannot_be_restored_orders_nothing(agent):
    result = json.loads(agent.run("restore", "--to-name", "typo", "--yes", "--json").stdout)

    assert result["error"] == "RestoreRefused"
    assert [path for path, _ in agent.requests] == ["/cluster"]


@pytest.mark.parametrize("is_undone", [True, False])
def test_a_failure_names_the_new_primary_or_the_undo_command(agent, monkeypatch, is_undone):
    monkeypatch.setattr(restore, "UNDO_S", 0.0)
    failed = cluster("stopped", ORDER | {"step": "failed", "why": "it reached 0/5"}) | {
        "paused": not is_undone
    }
    undone = failed | {"holder": "db2", "members": [{"name": "db2", "state": "running"}]}
    states = iter([cluster("running", None), failed, undone if is_undone else failed])
    agent.answers["/cluster"] = lambda _: next(states)
    agent.answers["/restore"] = lambda _: {"ok": True, "begun": True}

    result = json.loads(agent.run(*TO, "--yes", "--json").stdout)

    assert (result["error"], result["value"]) == ("RestoreFailed", "it reached 0/5")
    assert ("db2" if is_undone else f"--to {ORDER['left']} --timeline 1") in result["remedy"]


@pytest.mark.parametrize(("end_lsn", "orders"), [(COMMITS[2].end_lsn, 0), (COMMITS[0].end_lsn, 1)])
def test_the_same_command_waits_for_a_restore_under_way_and_another_replaces_it(agent, end_lsn, orders):
    under_way = ORDER | {
        "step": "replay",
        "end_lsn": end_lsn,
        "timeline": 1,
        "allow_invalid": False,
        "backup": BACKUP.label,
    }
    states = iter([cluster("restore", under_way), cluster("running", ORDER | {"step": "done"})])
    agent.answers["/cluster"] = lambda _: next(states)
    agent.answers["/restore"] = lambda _: {"ok": True, "begun": True}

    assert agent.run(*TO, "--yes").exit_code == 0
    assert [path for path, _ in agent.requests].count("/restore") == orders


@pytest.mark.parametrize(("location", "label"), [("/no/such/place", BACKUP.label), ("/", "typo")])
def test_a_missing_tablespace_location_or_base_backup_is_refused_beforehand(
    agent, monkeypatch, location, label
):
    monkeypatch.setattr(Executor, "tablespaces", lambda _: {"16384": location})

    result = json.loads(agent.run(*TO, "--base-backup", label, "--yes", "--json").stdout)

    assert (result["error"], [path for path, _ in agent.requests]) == ("RestoreRefused", ["/cluster"])
