"""Options work as people type them, and a command that a message names addresses the same cluster."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner

from primacy.cli.console import hints
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note
from primacy.cli.main import COMMANDS, main
from primacy.node.backup.restore import times


@pytest.fixture(autouse=True)
def _inventories(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("qa", "more", "my qa"):
        Path(name).mkdir()


def received(typed: str, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Return the parameters with which the command would run, or its usage error."""
    found: dict[str, Any] = {}

    def record(**parameters: object) -> None:
        found.update(parameters, inventory=click.get_current_context().obj.inventory)

    for command in (main.commands[word] for word in shlex.split(typed) if word in COMMANDS):
        for one in command.commands.values() if isinstance(command, click.Group) else [command]:
            monkeypatch.setattr(one, "callback", record)
    done = CliRunner().invoke(main, typed)
    return found if done.exit_code == 0 else {"status": done.exit_code}


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("status -i qa", {"inventory": ("qa",)}),
        ("-i qa status --json --inventory=more", {"inventory": ("qa", "more"), "as_json": True}),
        ("status -iqa", {"inventory": ("qa",)}),
        ("migrate status -i qa --wait", {"inventory": ("qa",), "wait": True}),
        ("clone x --inventory-only -i qa", {"inventory": ("qa",), "inventory_only": True}),
        ("teardown --confirm -i", {"inventory": (), "confirm": "-i"}),
        ("ctl status -i qa --json", {"inventory": ("qa",), "args": ("status", "--json")}),
        ("psql app -c 'select 1' -i qa", {"inventory": ("qa",), "args": ("app", "-c", "select 1")}),
        ("ssh db1 -i qa", {"inventory": ("qa",), "words": ()}),
        ("ssh -i qa db1 grep -i more", {"inventory": ("qa",), "words": ("grep", "-i", "more")}),
        ("ssh db1 -- -i qa", {"inventory": ()}),
        ("status -i", {"status": 2}),
        ("status -i missing", {"status": 2}),
        ("token app --duration 2m", {"duration_s": 120}),
        ("bundle f --hours 2 days --timeout '90 s'", {"hours": 48, "timeout": 90}),
        ("bundle f --hours 90m", {"status": 2}),
        ("migrate switch --timeout 500ms", {"timeout_s": 0.5}),
        ("drill Power-Loss", {"kind": "power-loss"}),
    ],
)
def test_a_command_receives(typed: str, expected: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    found = received(typed, monkeypatch)

    assert {name: found.get(name) for name in expected} == expected


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("Run `primacy start`.", "Run `primacy -i 'my qa' start`."),
        ("`primacy explain disk-full`", "`primacy -i 'my qa' explain disk-full`"),
        ("`primacy --old-generation status`", "`primacy -i 'my qa' --old-generation status`"),
        ("`primacy -i INVENTORY teardown --partner X`", "`primacy -i 'my qa' teardown --partner X`"),
        ("`primacy -i other status`", None),
        ("`primacy init` and `primacy list`", None),
        ("HINT: primacy is stopped", None),
    ],
)
def test_a_named_command_gets_the_inventory_once(message: str, expected: str | None) -> None:
    once = hints.addressed(message, ["my qa"])

    assert (once, hints.addressed(once, ["more"])) == (expected or message,) * 2


def test_a_copys_playbook_names_the_copy_except_for_cloning() -> None:
    with hints.given(["shop"]):
        found = hints.addressed("`primacy restore --in-place` or `primacy clone qa`", ["qa"])

    assert found == "`primacy -i qa restore --in-place` or `primacy -i shop clone qa`"


@pytest.mark.parametrize(("options", "named"), [("-i qa", "primacy -i qa"), ("", "primacy")])
def test_notes_and_errors_repeat_what_was_given(
    options: str, named: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(**_: object) -> None:
        note("see `primacy logs`")
        raise Failure("NotStopped", "`primacy stop` has not", "Run `primacy start`.")

    monkeypatch.setattr(main.commands["status"], "callback", fail)

    output = CliRunner().invoke(main, f"status {options}").output

    assert all(f"`{named} {command}`" in output for command in ("logs", "stop", "start"))


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("3:00", "2026-12-24T03:00:00Z"),
        ("23:00", "2026-12-23T23:00:00Z"),
        ("3am CET", "2026-12-24T02:00:00Z"),
        ("yesterday 3:00", "2026-12-23T03:00:00Z"),
        ("2 hours ago", "2026-12-24T10:00:00Z"),
    ],
)
def test_a_time_of_day_is_its_last_occurrence(typed: str, expected: str) -> None:
    noon_us = times.parse("2026-12-24 12:00", 0)

    assert times.show(times.parse_past(typed, noon_us)) == expected
