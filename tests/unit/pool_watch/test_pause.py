"""Clients of PgBouncer wait while the primary moves, and never for ever."""

from __future__ import annotations

import signal
import subprocess
import threading
from pathlib import Path

import pytest

from primacy.hosts.pool_watch import pause, pooler
from primacy.hosts.pool_watch.pause import Pause

SOON_S = 30.0


class Pooler:
    """Notes what it was told."""

    def __init__(self) -> None:
        self.told: list[str] = []
        self.resumed = threading.Event()

    def pause(self) -> int:
        self.told.append("pause")
        return 1

    def reconnect(self) -> str:
        self.told.append("reconnect")
        return "no console"

    def resume(self) -> int:
        self.told.append("resume")
        self.resumed.set()
        return 1


@pytest.fixture
def told() -> Pooler:
    return Pooler()


def made(told: Pooler) -> Pause:
    return Pause(told.pause, told.resume, lambda _: None, told.reconnect)


def test_clients_resume_as_soon_as_a_primary_answers(told: Pooler) -> None:
    clients = made(told)

    clients.begins()
    clients.extend()
    assert told.told == ["pause"]
    clients.ends()

    assert told.told == ["pause", "resume"]


def test_a_pooler_that_the_watch_did_not_pause_is_not_resumed(told: Pooler) -> None:
    """A person may have paused it."""
    clients = made(told)

    clients.extend()
    clients.ends()

    assert told.told == []


def test_clients_resume_if_an_announced_switchover_does_not_happen(
    told: Pooler, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its agent died after it had announced it."""
    monkeypatch.setattr(pause, "UNMOVED_S", 0.01)

    made(told).begins()

    assert told.resumed.wait(SOON_S)


def test_clients_resume_if_no_new_primary_appears(told: Pooler, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pause, "LONGEST_S", 0.01)
    clients = made(told)

    clients.begins()
    clients.extend()

    assert told.resumed.wait(SOON_S)


def test_a_major_upgrade_holds_clients_for_longer(told: Pooler, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pause, "LONGEST_S", 0.0)
    clients = made(told)

    clients.begins()
    clients.extend(hold_s=SOON_S)

    assert not told.resumed.wait(0.1)
    clients.ends()


def test_only_a_major_upgrade_resets_the_server_version_and_a_failure_still_resumes(told: Pooler) -> None:
    clients = made(told)

    for hold_s in (SOON_S, 0):
        clients.begins()
        clients.extend(hold_s)
        clients.ends()

    assert told.told == ["pause", "reconnect", "resume", "pause", "resume"]


def test_only_pgbouncer_is_signaled(tmp_path: Path) -> None:
    """Method: two processes of our own, listed under the names of programs."""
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
