"""A command that fails on a host is never mistaken for an empty answer."""

from __future__ import annotations

import subprocess
import uuid

import pytest

from ec2_lab import enter
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed, CommandFailed
from rehearsal.lab import Lab

LAB = Lab("queries")


def on_the_host(monkeypatch: pytest.MonkeyPatch, script: str) -> None:
    """Run `script` in place of every command on a host."""
    monkeypatch.setattr(enter, "command_in", lambda *_: ["sh", "-c", script])


@pytest.mark.parametrize(("script", "answer"), [("echo t", "t"), ("true", "")])
def test_a_query_returns_its_rows_even_if_there_are_none(monkeypatch, script: str, answer: str) -> None:
    on_the_host(monkeypatch, script)

    assert Cluster(LAB).query("db1", "select") == answer
    assert Cluster(LAB).try_query("db1", "select") == answer


def test_a_failed_query_raises_and_a_poll_gets_none(monkeypatch) -> None:
    on_the_host(monkeypatch, "echo connection refused >&2; exit 2")

    with pytest.raises(CommandFailed, match="connection refused"):
        Cluster(LAB).query("db1", "select")
    assert Cluster(LAB).try_query("db1", "select") is None


def test_a_poll_does_not_mistake_a_hung_server_for_a_stopped_one(monkeypatch) -> None:
    def hang(command: list[str], timeout: float, **_options: object) -> None:
        raise subprocess.TimeoutExpired(command, timeout)

    monkeypatch.setattr(subprocess, "run", hang)

    with pytest.raises(BuildFailed):
        Cluster(LAB).try_query("db1", "select")


@pytest.mark.needs("pgrep")
def test_processes_tells_no_match_from_a_failure(monkeypatch) -> None:
    monkeypatch.setattr(enter, "command_in", lambda _paths, _host, argv: list(argv))
    name = uuid.uuid4().hex

    with subprocess.Popen(["sh", "-c", "read -r line", name], stdin=subprocess.PIPE) as process:
        assert LAB.processes("db1", "-f", name) == [process.pid]
    assert LAB.processes("db1", "-f", name) == []
    with pytest.raises(CommandFailed):
        LAB.processes("db1", "--no-such-option")
