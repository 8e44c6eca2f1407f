"""Piped output is not wrapped, cropped or padded, and `doctor` is brief about the checks that pass."""

from __future__ import annotations

import json
import os
import subprocess
import sys

import pytest
from tests.support.one_agent import OneAgent

from failover_agent.errors import LeaseMissing
from primacy.node.ctl.doctor import command as doctor
from primacy.node.ctl.doctor.checks import Check, Finding
from primacy.node.ctl.output import stdout_console

LONG = " ".join(["a long explanation"] * 12)
PROBLEM = LeaseMissing.about("lease [of] c", value=LONG, expected="a lease", hint=f"Remedy: {LONG}")
PASSING = Check("disk", lambda: Finding(LONG))


@pytest.fixture(autouse=True)
def narrow(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")


@pytest.mark.parametrize("environment", [{}, {"FORCE_COLOR": "1"}, {"FORCE_COLOR": "1", "TERM": "dumb"}])
def test_status_prints_each_row_on_one_line(
    agent: OneAgent, monkeypatch: pytest.MonkeyPatch, environment: dict[str, str]
) -> None:
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    zones = [{"node": "db1", "because": LONG, "az": "a"}, {"node": "db2", "because": "near", "az": "b"}]
    agent.answers["/cluster"] = lambda _: {
        "cluster": "c" * 90,
        "mode": "async",
        "epoch": 1,
        "holder": "db1",
        "members": [{"name": "db1", "az": "a", "role": "primary", "state": "running"}],
        "endpoints": [{"name": "reader", "vip": "172.16.52.2", "port": 5432, "zones": zones}],
    }

    lines = agent.run("status").stdout.splitlines()

    assert lines[0] == f"cluster {'c' * 90}, mode async, epoch 1, lease held by db1"
    assert [line.split()[0] for line in lines[1:]] == ["node", "db1", "endpoint", "reader", "db2"]
    assert lines[4].endswith(LONG)
    assert lines == [line.rstrip() for line in lines]


def test_explain_prints_each_paragraph_on_one_line(agent: OneAgent) -> None:
    assert f"What to do: {LeaseMissing.remedy}" in agent.run("explain", "LeaseMissing").stdout.splitlines()


def test_a_terminal_keeps_its_width(monkeypatch: pytest.MonkeyPatch) -> None:
    keyboard, line = os.openpty()
    with os.fdopen(keyboard), os.fdopen(line, "w") as terminal, monkeypatch.context() as patched:
        patched.setattr(sys, "stdout", terminal)
        assert (stdout_console().width, stdout_console(min_width=100).width) == (80, 100)


def test_a_check_that_passes_is_one_short_line(agent: OneAgent, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(doctor, "checks", lambda _: (PASSING,))

    done = agent.run("doctor")
    checks = json.loads(agent.run("doctor", "--json").stdout)["checks"]

    assert (done.exit_code, done.stdout) == (0, "configuration  ok\ndisk           ok\n\nall checks passed\n")
    assert checks[1] == {"check": "disk", "fine": True, "found": LONG, "problems": []}


def test_a_failed_check_keeps_message_and_remedy(agent: OneAgent, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        doctor, "checks", lambda _: (PASSING, Check("lease", lambda: Finding("", (PROBLEM,))))
    )

    done = agent.run("doctor")

    assert done.exit_code == 1
    assert done.stdout.splitlines()[1:] == [
        "disk           ok",
        f"lease          failed: {PROBLEM.args[0]}",
        "",
        f"LeaseMissing {PROBLEM.args[0]}",
        f"  → {PROBLEM.hint}",
        "",
        "1 problem",
    ]


@pytest.mark.parametrize("reader_has_left", [False, True])
def test_neither_latin_1_nor_a_reader_that_leaves_fails_a_command(reader_has_left: bool) -> None:
    program = (
        "from primacy.node.ctl import main as ctl, output\n"
        "ctl.main.command('arrow')(lambda: output.stdout_console().print('\\u2192'))\n"
        "ctl.main(['arrow'])"
    )
    read_end, write_end = os.pipe()
    with os.fdopen(read_end) as reader, os.fdopen(write_end, "w") as writer:
        if reader_has_left:
            reader.close()
        done = subprocess.run(
            (sys.executable, "-c", program), stdout=writer, env={"PYTHONIOENCODING": "latin-1"}
        )

    assert done.returncode == 0
