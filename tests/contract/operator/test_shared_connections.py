"""Read-only commands share an OpenSSH master, against SSH servers on loopback."""

from __future__ import annotations

import contextlib
import json
import math
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from primacy.cli.cluster import multiplexed, mux
from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.console.errors import HostKeyRejected, Interrupted, Unreachable
from primacy_base.common import processes
from rehearsal.waiting import wait_for

from .ssh_server import TUNNEL
from .test_ssh import PRIMACY, Site, site

__all__ = ["site"]


@pytest.fixture(autouse=True)
def sockets(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The directory of this test's masters, which end with it."""
    with tempfile.TemporaryDirectory(dir="/tmp") as runtime:  # a socket's path must be short
        monkeypatch.setenv("XDG_RUNTIME_DIR", runtime)
        directory = Path(runtime, f"primacy-ssh-{os.getuid()}")
        yield directory
        for pid in masters(directory):
            os.kill(pid, signal.SIGTERM)


def masters(directory: Path) -> set[int]:
    found = set()
    for path in directory.glob("*"):
        with contextlib.suppress(OSError, EOFError), (control := mux.Control(path, 60)).socket:
            found.add(control.pid())
    return found


def command(*argv: str, stdin: bytes = b"", timeout_s: float = 60) -> Result:
    """Run a program on db1, as one read-only command does."""
    with contextlib.closing(Cluster(shares_connections=True)) as cluster:
        return cluster.run("db1", argv, timeout_s, stdin)


def stubborn_tunnel(site: Site) -> Path:
    """Like the AWS CLI's, it ignores the end of its input. Returns the file with its process ID."""
    file = site.folder / "tunnel.pid"
    (site.folder / "tunnel.py").write_text(
        f"import atexit, os, signal, time; open('{file}', 'w').write(str(os.getpid()))\n"
        f"signal.signal(signal.SIGHUP, signal.SIG_IGN); atexit.register(time.sleep, 600){TUNNEL}"
    )
    return file


def test_later_commands_need_no_handshake(site: Site, sockets: Path) -> None:
    data = os.urandom(300_000)

    failed = command("sh", "-c", "echo out; echo why >&2; exit 255")
    echoed = command("cat", stdin=data)

    assert (failed.status, failed.stdout, failed.stderr, echoed.raw) == (255, "out\n", "why\n", data)
    assert (site.db1.logins, sockets.stat().st_mode & 0o777) == (1, 0o700)


@pytest.mark.slow
def test_a_master_keeps_no_pipe_of_the_command_and_a_change_does_not_use_it(site: Site) -> None:
    entry = json.dumps({"__CURSOR": "1", "__REALTIME_TIMESTAMP": "1", "MESSAGE": "hello"})
    site.db1.install("journalctl", f"echo '{entry}'")
    with site.start("logs", "--node", "db1") as process:
        outputs = [process.communicate(timeout=180)[0]]

    outputs.append(subprocess.run(process.args, capture_output=True, text=True, timeout=180).stdout)
    logins = site.db1.logins
    subprocess.run([PRIMACY, "-i", site.folder / "hosts.json", "ssh", "db1", "true"], input=b"", timeout=180)

    assert ([output.split()[-1] for output in outputs], logins, site.db1.logins) == (["hello"] * 2, 1, 2)


def test_a_terminal_gets_its_size_and_every_key(site: Site) -> None:
    with contextlib.closing(Cluster(shares_connections=True)) as cluster:
        channel = cluster.link("db1").start(["head", "-c4"], ("xterm", 100, 30))
        wait_for("the terminal", lambda: site.db1.terminals, 60)
        channel.resize_pty(90, 20)
        wait_for("the new size", lambda: len(site.db1.terminals) > 1, 60)
        channel.sendall(b"\r~.\x03")

        assert (channel.makefile().read(), channel.recv_exit_status()) == (b"\r~.\x03", 0)
    assert site.db1.terminals == [(b"xterm", 100, 30), (90, 20)]


@pytest.mark.parametrize("hangs", ["tunnel", "master"])
def test_a_master_through_which_the_host_does_not_answer_is_replaced(
    site: Site, sockets: Path, hangs: str
) -> None:
    tunnel = stubborn_tunnel(site)
    command("true")
    (pid,) = masters(sockets) if hangs == "master" else [int(tunnel.read_text())]
    os.kill(pid, signal.SIGSTOP)
    try:
        done = command("sh", "-c", "echo >> runs")
    finally:
        os.kill(pid, signal.SIGCONT)

    assert (done.ok, site.db1.logins, (site.db1.programs / "runs").read_text()) == (True, 2, "\n")


def test_a_host_that_falls_silent_interrupts_the_command_and_leaves_no_tunnel(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(multiplexed, "ALIVE_EVERY_S", 1)
    monkeypatch.setattr(multiplexed, "SILENT_S", 4)
    file = stubborn_tunnel(site)
    command("true")
    tunnel = processes.name(int(file.read_text()))

    with pytest.raises(Interrupted):
        command("sh", "-c", f"kill -STOP $(cat {file}); sleep 3600", timeout_s=math.inf)

    wait_for("the end of the tunnel", lambda: not processes.is_running(tunnel), 60)


def test_an_idle_master_ends_with_its_tunnel(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(multiplexed.PERSIST_VARIABLE, "2")
    file = stubborn_tunnel(site)
    command("true")
    tunnel = processes.name(int(file.read_text()))

    wait_for("the end of the tunnel", lambda: not processes.is_running(tunnel), 60)


def test_a_lost_host_is_explained_and_nothing_counts_as_started(site: Site) -> None:
    command("true")
    site.db1.stop()

    with pytest.raises(Unreachable) as raised:
        command("true")

    assert (type(raised.value), "tunnel refused" in raised.value.why) == (Unreachable, True)


@pytest.mark.guard
@pytest.mark.parametrize("change", ["another instance at the address", "its key is no longer known"])
def test_a_master_never_stands_in_for_the_check_of_a_host_key(site: Site, change: str) -> None:
    command("true")
    if "instance" in change:
        options = str(site.variables["db1"]["ansible_ssh_common_args"])
        site.variables["db1"]["ansible_ssh_common_args"] = options.replace("=i-db1", "=i-db2")
    else:
        (site.folder / "known_hosts").write_text("")
    known = (site.folder / "known_hosts").read_text()

    with pytest.raises(HostKeyRejected):
        command("true")

    assert (site.db1.logins, (site.folder / "known_hosts").read_text()) == (1, known)


def test_a_full_connection_is_joined_by_another(site: Site) -> None:
    with contextlib.closing(Cluster(shares_connections=True)) as cluster:
        cluster.link("db1")
        site.db1.refuses = 1

        assert (cluster.run("db1", ["true"]).ok, site.db1.logins) == (True, 2)


def test_ever_new_credentials_do_not_use_up_the_endpoints_connections(
    site: Site, sockets: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for token in "abc":
        monkeypatch.setenv("AWS_SESSION_TOKEN", token)
        assert command("true").ok

    assert (site.db1.logins, len(masters(sockets))) == (3, 2)


def test_an_old_master_gets_no_new_sessions(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(multiplexed, "REUSED_FOR_S", 0)

    assert (command("true").ok, command("true").ok, site.db1.logins) == (True, True, 2)


@pytest.mark.parametrize("why", ["turned off", "others can enter the directory"])
def test_a_command_may_have_to_use_a_connection_of_its_own(
    site: Site, sockets: Path, monkeypatch: pytest.MonkeyPatch, why: str
) -> None:
    if why == "turned off":
        monkeypatch.setenv(multiplexed.PERSIST_VARIABLE, "0")
    else:
        sockets.mkdir()
        sockets.chmod(0o755)

    assert (command("true").ok, site.db1.logins, masters(sockets)) == (True, 1, set())
