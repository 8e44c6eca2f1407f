"""Clients of PgBouncer wait while the primary moves, and never indefinitely."""

from __future__ import annotations

import signal
import subprocess
import threading
from pathlib import Path

import pytest

from primacy_base.hosts.pool_watch import pause, pooler
from primacy_base.hosts.pool_watch.pause import Pause

SOON_S = 30.0


class Pooler:
    """Records the commands that it receives."""

    def __init__(self) -> None:
        self.commands: list[str] = []
        self.resumed = threading.Event()

    def pause(self) -> int:
        self.commands.append("pause")
        return 1

    def reconnect(self) -> str:
        self.commands.append("reconnect")
        return "no console"

    def resume(self) -> int:
        self.commands.append("resume")
        self.resumed.set()
        return 1


@pytest.fixture
def pgbouncer() -> Pooler:
    return Pooler()


def pause_of(pgbouncer: Pooler) -> Pause:
    return Pause(pgbouncer.pause, pgbouncer.resume, lambda _: None, pgbouncer.reconnect)


def test_clients_resume_as_soon_as_a_primary_answers(pgbouncer: Pooler) -> None:
    clients = pause_of(pgbouncer)

    clients.begins()
    clients.extend()
    assert pgbouncer.commands == ["pause"]
    clients.ends()

    assert pgbouncer.commands == ["pause", "resume"]


def test_a_pooler_that_the_watch_did_not_pause_is_not_resumed(pgbouncer: Pooler) -> None:
    """An operator may have paused it."""
    clients = pause_of(pgbouncer)

    clients.extend()
    clients.ends()

    assert pgbouncer.commands == []


def test_clients_resume_if_an_announced_switchover_does_not_happen(
    pgbouncer: Pooler, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its agent died after it had announced it."""
    monkeypatch.setattr(pause, "UNMOVED_S", 0.01)

    pause_of(pgbouncer).begins()

    assert pgbouncer.resumed.wait(SOON_S)


def test_clients_resume_if_no_new_primary_appears(pgbouncer: Pooler, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pause, "LONGEST_S", 0.01)
    clients = pause_of(pgbouncer)

    clients.begins()
    clients.extend()

    assert pgbouncer.resumed.wait(SOON_S)


def test_a_major_upgrade_holds_clients_for_longer(pgbouncer: Pooler, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pause, "LONGEST_S", 0.0)
    clients = pause_of(pgbouncer)

    clients.begins()
    clients.extend(hold_s=SOON_S)

    assert not pgbouncer.resumed.wait(0.1)
    clients.ends()


def test_only_a_major_upgrade_resets_the_server_version_and_a_failure_still_resumes(
    pgbouncer: Pooler,
) -> None:
    clients = pause_of(pgbouncer)

    for hold_s in (SOON_S, 0):
        clients.begins()
        clients.extend(hold_s)
        clients.ends()

    assert pgbouncer.commands == ["pause", "reconnect", "resume", "pause", "resume"]


def test_only_pgbouncer_is_signaled(tmp_path: Path) -> None:
    """Two processes of our own stand in for the programs."""
    bouncer, other = (subprocess.Popen(("sleep", "60")) for _ in range(2))
    try:
        for process, name in ((bouncer, "pgbouncer"), (other, "postgres")):
            (tmp_path / str(process.pid)).mkdir()
            (tmp_path / str(process.pid) / "comm").write_text(f"{name}\n")

        assert pooler.resume(tmp_path) == 1

        assert bouncer.wait(timeout=SOON_S) == -signal.SIGUSR2
        assert other.poll() is None
    finally:
        for process in (bouncer, other):
            process.kill()
            process.wait()
