"""`failoverctl backup` raises a named error for invalid requests before it calls pgBackRest or S3."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from tests.support.one_agent import OneAgent

from primacy.node.backup import settings


@pytest.fixture
def backed_up(agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> OneAgent:
    """A standby of a cluster with backups enabled."""
    told = {"stanza": "c", "retention_days": 7, "config": str(tmp_path / "nothing"), "of_later": 1}
    (tmp_path / "backup.json").write_text(json.dumps(told))
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")
    agent.answers["/backup"] = lambda _: {
        "may": False,
        "why": "this node does not hold the lease",
        "epoch": 0,
    }
    agent.answers["/cluster"] = lambda _: {"holder": "db2"}
    return agent


def refusal(agent: OneAgent, *words: str) -> dict[str, Any]:
    done = agent.hears("backup", *words, "--json")
    assert done.exit_code == 1, done.output
    found: dict[str, Any] = json.loads(done.stdout)
    return found


@pytest.mark.parametrize("words", [("create", "before-upgrade"), ("delete", "before-upgrade", "--yes")])
def test_a_standby_names_the_primary_and_the_line_to_type_there(
    backed_up: OneAgent, words: tuple[str, ...]
) -> None:
    found = refusal(backed_up, *words)

    assert found["error"] == "BackupElsewhere"
    assert "On db2" in found["remedy"]
    assert f"failoverctl backup {words[0]} before-upgrade" in found["remedy"]


@pytest.mark.parametrize("words", [("status",), ("list",), ("create", "x"), ("delete", "x", "--yes")])
def test_a_cluster_without_backups_says_how_to_get_them(
    agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: tuple[str, ...]
) -> None:
    monkeypatch.setattr(settings, "PATH", tmp_path / "nothing")

    found = refusal(agent, *words)

    assert found["error"] == "BackupsOff"
    assert "primacy_backup: true" in found["remedy"]


@pytest.mark.parametrize("name", ["Before Upgrade", "../archive", "", "a" * 64])
def test_a_name_that_no_snapshot_can_have_is_refused_first(backed_up: OneAgent, name: str) -> None:
    assert refusal(backed_up, "delete", name, "--yes")["error"] == "SnapshotRefused"


def test_settings_that_cannot_be_read_are_named(
    agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "backup.json").write_text('{"stanza": "c", "retention_days": 7, "window": "night"}')
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")

    found = refusal(agent, "status")

    assert (found["error"], found["object"]) == ("ConfigRefused", str(tmp_path / "backup.json"))
