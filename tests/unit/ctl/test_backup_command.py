"""`failoverctl backup` raises a named error for invalid requests before it calls pgBackRest or S3."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from tests.support.one_agent import OneAgent

from primacy.node.backup import settings
from primacy.node.backup.named import NamedBackups
from primacy.node.backup.storage import LocalStorage
from primacy.node.ctl import backup


@pytest.fixture
def backed_up(agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> OneAgent:
    """A standby of a cluster with backups enabled."""
    stored = {"stanza": "c", "retention_days": 7, "config": str(tmp_path / "nothing"), "of_later": 1}
    (tmp_path / "backup.json").write_text(json.dumps(stored))
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")
    agent.answers["/backup"] = lambda _: {
        "may": False,
        "why": "this node does not hold the lease",
        "epoch": 0,
    }
    agent.answers["/cluster"] = lambda _: {"holder": "db2"}
    return agent


def refusal(agent: OneAgent, *args: str) -> dict[str, Any]:
    done = agent.run("backup", *args, "--json")
    assert done.exit_code == 1, done.output
    found: dict[str, Any] = json.loads(done.stdout)
    return found


@pytest.mark.parametrize("args", [("create", "before-upgrade"), ("delete", "before-upgrade", "--yes")])
def test_a_standby_names_the_primary_and_the_line_to_type(backed_up: OneAgent, args: tuple[str, ...]) -> None:
    found = refusal(backed_up, *args)

    assert found["error"] == "BackupElsewhere"
    assert "db2" in found["remedy"]
    assert f"`primacy backup {args[0]} before-upgrade`" in found["remedy"]


@pytest.mark.parametrize("args", [("status",), ("list",), ("create", "x"), ("delete", "x", "--yes")])
def test_without_backups_the_hint_shows_how_to_enable_them(
    agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, args: tuple[str, ...]
) -> None:
    monkeypatch.setattr(settings, "PATH", tmp_path / "nothing")

    found = refusal(agent, *args)

    assert found["error"] == "BackupsOff"
    assert "primacy_backup: true" in found["remedy"]


@pytest.mark.parametrize("name", ["Before Upgrade", "../archive", "", "a" * 64])
def test_an_invalid_backup_name_is_refused_first(backed_up: OneAgent, name: str) -> None:
    assert refusal(backed_up, "delete", name, "--yes")["error"] == "SnapshotRefused"


def test_settings_that_cannot_be_read_are_named(
    agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "backup.json").write_text('{"stanza": "c", "retention_days": 7, "window": "night"}')
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")

    found = refusal(agent, "status")

    assert (found["error"], found["object"]) == ("ConfigRefused", str(tmp_path / "backup.json"))


@pytest.mark.guard
def test_a_named_backup_is_never_overwritten_and_is_deleted_only_after_a_yes(
    backed_up: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "nothing").write_text(f"[global]\nrepo1-path={tmp_path}\n")
    for kind in ("archive", "backup"):
        for end in ("", ".copy"):
            LocalStorage().write(f"{tmp_path}/{kind}/c/{kind}.info{end}", b"")
    named = NamedBackups(LocalStorage(), tmp_path, "c")
    named.keep("eve", {"label": "F", "ended": "2026-12-24T16:01:00Z"})
    backed_up.answers["/backup"] = lambda _: {"may": True, "epoch": 1}
    monkeypatch.setattr("primacy.node.ctl.backup.outlive_connection", lambda _: None)

    assert refusal(backed_up, "create", "eve")["error"] == "SnapshotRefused"
    assert refusal(backed_up, "delete", "ev", "--yes")["error"] == "SnapshotRefused"
    assert backed_up.run("backup", "delete", "eve").exit_code != 0
    assert [one["label"] for one in named.all()] == ["F"]

    assert backed_up.run("backup", "delete", "eve", "--yes").exit_code == 0
    assert named.all() == []


@pytest.mark.parametrize(
    ("at", "is_shown"), [("2020-01-01T00:00:00Z", False), ("2999-01-01T00:00:00Z", True)]
)
def test_the_next_backup_has_a_time_only_if_it_is_not_due_yet(at, is_shown):
    assert (at in backup._next_line({"kind": "full", "at": at, "why": "a reason"})) == is_shown
