"""How `primacy` reads its arguments, completes them, and prints a journal's entries."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time

import click
import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner

from primacy.cli.cluster import inventory
from primacy.cli.commands.ctl import take_node
from primacy.cli.commands.logs import Entry, logs
from primacy.cli.console.help import SECTIONS
from primacy.cli.console.summaries import SUMMARIES
from primacy.cli.main import READ_ONLY, main
from primacy.cli.shared import verbs


@pytest.mark.parametrize(
    ("typed", "node", "rest"),
    [
        ("doctor --node db2 --json", "db2", "doctor --json"),
        ("backup list --node=db2", "db2", "backup list"),
        ("wait --node db2", None, "wait --node db2"),
        ("restore --to-name --node --yes", None, "restore --to-name --node --yes"),
    ],
)
def test_node_may_follow_the_command_unless_it_is_failoverctls(
    typed: str, node: str | None, rest: str
) -> None:
    assert take_node(typed.split()) == (node, rest.split())


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("ct", ["ctl"]),
        ("ctl swi", ["switchover"]),
        ("ctl --n", ["--node"]),
        ("ctl --node ", ["db1", "db2"]),
        ("ctl --node db1 backup li", ["list"]),
        ("ctl switchover --y", ["--yes"]),
        ("ctl switchover --to ", ["db1", "db2"]),
        ("ctl unfence d", ["db1", "db2"]),
        ("ctl config --mode q", ["quorum"]),
        ("switchover --to ", ["db1", "db2"]),
        ("region switchover --to ", []),
        ("backup cr", ["create"]),
        ("restart d", ["db1", "db2"]),
        ("explain NotConfi", ["NotConfigured", "NotConfirmed"]),
        ("init shop --pooler pgb", ["pgbouncer"]),
        ("logs --unit ag", ["agent"]),
    ],
)
def test_the_shell_is_offered_the_next_word(
    typed: str, offered: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    groups = {"db1": "db", "db2": "db", "app1": "app"}
    cached = inventory.parse({name: {"group_names": [group]} for name, group in groups.items()})
    monkeypatch.setattr(inventory, "cached", lambda _: cached)
    *args, incomplete = typed.split(" ")

    found = ShellComplete(main, {}, "primacy", "").get_completions(args, incomplete)

    assert [item.value for item in found] == offered


@pytest.mark.parametrize("typed", ["2h", "-2h", "2 hours ago", "120 min", "7200s"])
def test_since_takes_a_duration(typed: str) -> None:
    before = time.time()
    since_us = logs.make_context("logs", ["--since", typed]).params["since_us"]

    assert before - 0.001 <= since_us / 1e6 + 7200 <= time.time() + 0.001


@pytest.mark.parametrize("typed", ["2020-01-02", "2020-01-02 00:00", "2020-01-02T01:00:00+01:00"])
def test_since_takes_a_time(typed: str) -> None:
    assert logs.make_context("logs", ["--since", typed]).params["since_us"] == 1577923200_000000


@pytest.mark.parametrize("typed", ["soon", "", "5", "25:00", "2999-01-01"])
def test_since_refuses_what_is_no_past_time(typed: str) -> None:
    with pytest.raises(click.BadParameter):
        logs.make_context("logs", ["--since", typed])


def test_an_entry_is_one_line_that_cannot_control_the_terminal() -> None:
    message = "größe\x1b[2J\r\nforged\x9b\u202e"
    fields = {"__REALTIME_TIMESTAMP": "1500000", "_SYSTEMD_UNIT": "a.service", "MESSAGE": [*message.encode()]}
    entry = Entry.parse("db1", fields)

    assert entry.line(False) == r"1970-01-01T00:00:01.500Z db1 a: größe\x1b[2J\r\nforged\x9b\u202e"
    assert entry.line(True).isascii()
    assert json.loads(entry.line(True))["message"] == message


def test_the_help_has_a_section_for_every_command_and_cuts_no_summary() -> None:
    _, _, listed = CliRunner().invoke(main, ["--help"]).stdout.partition("\nCreate:\n")

    assert set(main.commands) <= {name for names in SECTIONS.values() for name in names}
    assert set(re.findall(r"^  (\S+)", listed, re.MULTILINE)) == set(main.commands)
    assert "..." not in listed


def test_the_list_of_commands_has_the_first_sentence_of_each_commands_help() -> None:
    assert {name: one.get_short_help_str(sys.maxsize) for name, one in main.commands.items()} == SUMMARIES


def imported_by(*words: str, **environment: str) -> tuple[str, set[str]]:
    """Return a command's output, and the modules that it has imported."""
    program = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))\n"
    program += "from primacy.cli.main import main; main(prog_name='primacy')"
    argv = [sys.executable, "-c", program, *words]
    done = subprocess.run(argv, env=os.environ | environment, capture_output=True, text=True)
    return done.stdout, set(done.stderr.split())


@pytest.mark.parametrize("is_completion", [False, True])
def test_help_and_completion_import_no_command(is_completion: bool) -> None:
    completing = {"_PRIMACY_COMPLETE": "bash_complete", "COMP_WORDS": "primacy st", "COMP_CWORD": "1"}

    output, modules = imported_by(**completing) if is_completion else imported_by("--help")

    assert "status" in output
    assert not {"primacy.cli.commands", "primacy.cli.cluster", "primacy.node", "yaml"} & modules


@pytest.mark.parametrize("command", ["status", "dsn", "psql", "history", "logs"])
def test_a_daily_command_starts_without_the_slow_packages(command: str) -> None:
    output, modules = imported_by(command, "--help")

    assert f"primacy {command}" in output
    assert not {"ansible", "botocore", "paramiko", "rich", "failover_agent.core.model"} & modules


def test_status_has_the_options_of_failoverctl() -> None:
    ours = [one.to_info_dict() for one in main.commands["status"].params if one.name != "node"]

    assert ours == [one.to_info_dict() for one in verbs.parameters_of(["status"])]


@pytest.mark.parametrize("words", READ_ONLY)
def test_a_command_that_counts_as_read_only_exists_and_asks_for_no_consent(words: str) -> None:
    done = CliRunner().invoke(main, [*words.split(), "--help"])

    assert (done.exit_code, "--dry-run" in done.stdout) == (0, False)


@pytest.mark.parametrize("bad", ["{file}", "={file}", "crm=missing.sql", "app={file}"])
def test_a_refused_masking_script_is_named(bad: str) -> None:
    bad = bad.format(file=__file__)

    done = CliRunner().invoke(main, ["clone", "staging", f"--mask=app={__file__}", f"--mask={bad}"])

    assert (done.exit_code, repr(bad) in done.stderr) == (2, True)


@pytest.mark.parametrize(
    ("typed", "is_failoverctls"),
    [("stack agents", True), ("gate-table", True), ("bakcup status", False)],
)
def test_a_command_that_lacks_ctl_is_answered_with_the_whole_line(typed: str, is_failoverctls: bool) -> None:
    done = CliRunner().invoke(main, ["-i", ".", *typed.split()])

    assert done.exit_code == 2
    assert (f"primacy -i . ctl {typed}" in done.output) == is_failoverctls
