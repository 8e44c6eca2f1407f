"""The programs in front of archive_command and restore_command, started as PostgreSQL starts them."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.unit.adapters.http.test_listeners import FakeAgent

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.postgres.rebuild.executor import FETCH
from primacy_base.common.wait import poll

NAME = "000000010000000000000002"
SOON_S = 60.0


class Referee(FakeAgent):
    """Allows until told otherwise, and keeps what it was asked."""

    def __init__(self) -> None:
        super().__init__()
        self.why = ""
        self.asked: list[tuple[str, int]] = []
        self.refuse_after = 10**6

    def may_archive(self, name: str) -> dict[str, object]:
        return self._say(name, 0)

    def may_restore(self, name: str, segment_bytes: int) -> dict[str, object]:
        return self._say(name, segment_bytes)

    def _say(self, name: str, size: int) -> dict[str, object]:
        self.asked.append((name, size))
        why = self.why or ("the lease is gone" if len(self.asked) > self.refuse_after else "")
        return {"may": not why, "why": why}


@pytest.fixture
def referee() -> Referee:
    return Referee()


@pytest.fixture
def listener(referee: Referee, tmp_path: Path) -> Iterator[Path]:
    listeners = HttpServers(App(referee, ["db1"], postgres_uid=os.getuid()))
    listeners.open_unix(tmp_path / "door")
    yield tmp_path / "door"
    listeners.close()


def start(program: str, listener: Path, command: str, cwd: Path) -> subprocess.Popen[str]:
    code = f"from failover_agent.archive import {program}_main; {program}_main()"
    argv = (sys.executable, "-c", code, str(listener), NAME, command)
    return subprocess.Popen(argv, cwd=cwd, stderr=subprocess.PIPE, text=True)


def run(program: str, listener: Path, command: str, cwd: Path) -> tuple[int, str]:
    process = start(program, listener, command, cwd)
    _out, err = process.communicate(timeout=SOON_S)
    return process.returncode, err


def until_there(path: Path) -> None:
    assert any(path.exists() for _ in poll(SOON_S, 0.02)), path


def test_a_file_that_the_agent_allows_is_archived(referee: Referee, listener: Path, tmp_path: Path) -> None:
    assert run("archive", listener, "touch copied", tmp_path) == (0, "")
    assert (tmp_path / "copied").exists()
    assert referee.asked == [(NAME, 0), (NAME, 0)], "before and after"


def test_a_refused_file_is_not_archived_and_the_reason_is_printed(
    referee: Referee, listener: Path, tmp_path: Path
) -> None:
    referee.why = "this node does not hold the lease"

    status, err = run("archive", listener, "touch copied", tmp_path)

    assert status == 1
    assert referee.why in err
    assert not (tmp_path / "copied").exists()


def test_an_agent_that_does_not_answer_allows_nothing(listener: Path, tmp_path: Path) -> None:
    for program in ("archive", "restore"):
        assert run(program, tmp_path / "nobody", "touch copied", tmp_path)[0] == 1
    assert not (tmp_path / "copied").exists()


def test_a_lease_lost_meanwhile_does_not_count_as_archived(
    referee: Referee, listener: Path, tmp_path: Path
) -> None:
    referee.refuse_after = 1

    status, err = run("archive", listener, "true", tmp_path)

    assert status == 1
    assert "the lease is gone" in err


def test_a_command_that_outlives_the_lease_is_killed_with_its_children(
    referee: Referee, listener: Path, tmp_path: Path
) -> None:
    process = start("archive", listener, "touch begun; sleep 600; touch late", tmp_path)
    until_there(tmp_path / "begun")
    referee.why = "the lease is gone"

    _out, err = process.communicate(timeout=SOON_S)

    assert process.returncode == 1
    assert "killed" in err
    assert not (tmp_path / "late").exists()


def test_a_restore_that_hangs_does_not_outlive_the_primary(
    referee: Referee, listener: Path, tmp_path: Path
) -> None:
    """PostgreSQL waits for it before it lets itself be promoted."""
    process = start("restore", listener, "touch begun; sleep 600", tmp_path)
    until_there(tmp_path / "begun")
    referee.why = "no node serves"

    _out, err = process.communicate(timeout=SOON_S)

    assert process.returncode == 1
    assert "no node serves" in err


def test_terminating_the_program_terminates_its_command(listener: Path, tmp_path: Path) -> None:
    process = start("archive", listener, "echo $$ > pid.new && mv pid.new pid; sleep 600", tmp_path)
    until_there(tmp_path / "pid")
    child = int((tmp_path / "pid").read_text())

    process.send_signal(signal.SIGTERM)
    process.communicate(timeout=SOON_S)

    assert process.returncode != 0
    assert any(not Path(f"/proc/{child}/cmdline").exists() for _ in poll(SOON_S, 0.02))


def test_a_command_that_fails_fails_and_never_ends_postgresql(listener: Path, tmp_path: Path) -> None:
    assert run("archive", listener, "exit 3", tmp_path)[0] == 3
    assert run("archive", listener, "exit 200", tmp_path)[0] == 125
    assert run("archive", listener, "kill -9 $$", tmp_path)[0] == 1


def test_a_restore_tells_the_size_of_the_segments_that_are_here(
    referee: Referee, listener: Path, tmp_path: Path
) -> None:
    (tmp_path / "pg_wal").mkdir()
    with (tmp_path / "pg_wal" / NAME).open("wb") as segment:
        segment.truncate(1 << 20)

    assert run("restore", listener, "touch fetched", tmp_path)[0] == 0
    assert referee.asked == [(NAME, 1 << 20)]
    referee.why = "past the fork"
    (tmp_path / "fetched").unlink()
    assert run("restore", listener, "touch fetched", tmp_path)[0] == 1
    assert not (tmp_path / "fetched").exists()


@pytest.mark.needs("root")
def test_postgresql_may_ask_about_its_wal_and_nothing_else(referee: Referee) -> None:
    nobody = 65534
    with tempfile.TemporaryDirectory() as place:
        Path(place).chmod(0o755)
        listeners = HttpServers(App(referee, ["db1"], postgres_uid=nobody))
        listeners.open_unix(Path(place) / "door", owner="nobody")
        try:
            for path, status in (("/archive?file=x", 200), ("/backup", 200), ("/cluster", 403)):
                assert asked_by(nobody, Path(place) / "door", path) == status, path
            assert asked_by(nobody - 1, Path(place) / "door", "/archive?file=x") is None, "it is closed"
        finally:
            listeners.close()


def asked_by(uid: int, listener: Path, path: str) -> int | None:
    """The status that a process of this user gets; None when it cannot even connect."""
    code = (
        "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]);"
        " s.sendall(f'GET {sys.argv[2]} HTTP/1.0\\r\\n\\r\\n'.encode());"
        " print(s.recv(99).split()[1].decode())"
    )
    argv = ("/usr/bin/python3", "-c", code, str(listener), path)
    done = subprocess.run(argv, user=uid, cwd="/", capture_output=True, text=True, check=False)
    return int(done.stdout) if done.returncode == 0 else None


def test_a_signal_that_arrives_while_the_command_starts_ends_the_command() -> None:
    program = """
import os, signal, subprocess
from failover_agent.adapters import archive
start = subprocess.Popen
subprocess.Popen = lambda *a, **k: (start(*a, **k), os.kill(os.getpid(), signal.SIGTERM))[0]
archive.run("sleep 60", lambda: "")
"""
    # The pipes close only when the command has ended, too.
    done = subprocess.run((sys.executable, "-c", program), capture_output=True, timeout=SOON_S)

    assert done.returncode == 125


@pytest.mark.parametrize("module", ["failover_agent.archive", FETCH[-1]])
def test_a_program_that_starts_for_every_segment_imports_no_library(module: str) -> None:
    code = f"import sys, {module}; print(*sys.modules)"
    loaded = subprocess.run((sys.executable, "-c", code), capture_output=True, text=True, check=True).stdout
    assert {"botocore", "psycopg", "pydantic"}.isdisjoint(loaded.split())
