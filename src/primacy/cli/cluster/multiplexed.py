"""A connection that outlasts the command: an OpenSSH master with ControlPersist.

A command uses a master only if it would log in to the same instance in the same way, and only after the host
has answered through it. Each master has a socket of its own, and a symbolic link names the newest.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import stat
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from primacy.cli.cluster import cache, mux
from primacy.cli.cluster.inventory import Host
from primacy.cli.cluster.link import ALIVE_EVERY_S, SILENT_S, Link, Terminal
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.playbook.vault import PROMPTED
from primacy_base.common.wait import deadline

PERSIST_VARIABLE = "PRIMACY_SSH_PERSIST_S"
PERSIST_S = 900
REUSED_FOR_S = 1800.0  # an Instance Connect Endpoint ends a tunnel after an hour
# That endpoint has 20 connections in all. Each new set of AWS credentials would leave more of them open.
PER_HOST_MAX = 2
PROBE_S = 2.0  # for one round trip; a master that takes longer is replaced
DIRECTORY_BYTES_MAX = 68  # a socket's path has at most 103, and ssh adds 17 to our 17
# They precede the inventory's options, because an option's first value wins.
OPTIONS = (
    *("ControlMaster=yes", "BatchMode=yes", "UpdateHostKeys=no", "CheckHostIP=no"),
    *("ClearAllForwardings=yes", "ForwardAgent=no", "PermitLocalCommand=no", "RemoteCommand=none"),
)
# Starts the master whose socket is $0, prints ssh's status, and reads the master's process ID. It ends the
# ProxyCommand with the master, because the AWS CLI's tunnel ignores the end of its input.
LAUNCHER = """
trap 'rm -f "$0"; kill -s KILL 0' EXIT PIPE
"$@" </dev/null >/dev/null
echo $?
read -r pid
while [ -S "$0" ] && kill -0 "$pid"; do sleep 2; done
"""


class NoMaster(Exception):
    """No master could be started. A connection of the command's own may work, or else tells why."""


class Multiplexed(Link):
    """This command's use of a master, which it starts if there is none."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._socket = Path()
        self._control: mux.Control | None = None  # while it is open, the master does not count as idle
        self._sessions: list[mux.Session] = []
        self._counting = threading.Lock()
        self._launching: subprocess.Popen[bytes] | None = None

    @property
    def is_open(self) -> bool:
        try:
            return not self.closed.is_set() and self._control is not None and self._control.pid() > 0
        except (OSError, EOFError):
            return False

    def open(self, timeout_s: float) -> None:
        """Raises NoMaster, or Unreachable if the host is silent."""
        if not _persist_s():
            raise NoMaster(f"{PERSIST_VARIABLE} is 0")
        try:
            newest = _directory() / _name(self.host)
        except OSError as error:
            raise NoMaster(str(error)) from None
        began = time.monotonic()
        if not self._reuse(newest, min(PROBE_S, timeout_s / 2)):
            if _count_masters(newest.parent, self.host) >= PER_HOST_MAX:
                raise NoMaster(f"{self.host.name} has enough masters")
            self._launch(newest, timeout_s - (time.monotonic() - began))
        threading.Thread(target=self._watch, daemon=True).start()

    def close(self) -> None:
        self.closed.set()
        self._end_launch()
        for session in list(self._sessions):
            session.close()
        if self._control:
            mux.end(self._control.socket)

    def _execute(self, command: bytes, terminal: Terminal | None) -> mux.Session:
        with contextlib.suppress(mux.SessionRefused):
            return self._session(command, terminal, SILENT_S)
        try:  # other commands have filled that connection
            self._launch(self._socket.with_name(_name(self.host)), self.host.connect_timeout_s)
            return self._session(command, terminal, SILENT_S)
        except (NoMaster, mux.SessionRefused) as error:
            raise Unreachable(self.host.name, f"could not open an SSH session: {error}") from None

    def _session(self, command: bytes, terminal: Terminal | None, timeout_s: float) -> mux.Session:
        try:
            control = mux.Control(self._socket, timeout_s)
        except (OSError, EOFError):
            why = "could not open an SSH session: the connection was lost"
            raise Unreachable(self.host.name, why) from None
        session = mux.Session(control)
        with self._counting:
            self._sessions = [session, *(one for one in self._sessions if not one.is_closed)]
        try:
            session.begin(command, terminal)
        except (OSError, EOFError):
            session.close()
            raise
        return session

    def _reuse(self, newest: Path, timeout_s: float) -> bool:
        """True if there is a young master through which the host answers."""
        with contextlib.suppress(OSError, EOFError, Unreachable):
            if 0 <= time.time() - newest.lstat().st_mtime < REUSED_FOR_S:
                self._socket = newest.parent / newest.readlink()
                self._session(b"exit", None, timeout_s).close()
                self._control = mux.Control(self._socket, SILENT_S)
                return True
        return False

    def _launch(self, newest: Path, timeout_s: float) -> None:
        path = newest.with_name(_prefix(self.host) + os.urandom(4).hex())
        self._launching = launcher = subprocess.Popen(
            ["/bin/sh", "-c", LAUNCHER, path, *_master_argv(self.host, path, timeout_s)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,  # no reader of this command's output waits for the master
            env={name: value for name, value in os.environ.items() if not name.startswith(PROMPTED)},
            start_new_session=True,
            bufsize=0,
        )
        assert launcher.stdin is not None
        assert launcher.stdout is not None
        try:
            with deadline(timeout_s, self._end_launch):
                status = launcher.stdout.readline()
            if not status or self.closed.is_set():
                raise self._silent(timeout_s)
            control = mux.Control(path, SILENT_S)
            self._launching = None
            launcher.stdin.write(b"%d\n" % control.pid())
        except (OSError, EOFError):
            raise NoMaster("ssh could not log in") from None
        finally:
            self._launching = None
            launcher.stdin.close()
            launcher.stdout.close()
            threading.Thread(target=launcher.wait, daemon=True).start()
        earlier, self._socket, self._control = self._control, path, control
        if earlier:
            earlier.socket.close()
        _publish(path, newest)

    def _end_launch(self) -> None:
        if launcher := self._launching:
            with contextlib.suppress(OSError):
                os.killpg(launcher.pid, signal.SIGKILL)

    def _watch(self) -> None:
        """The master ends when the host is silent. This notices that, and a master that hangs."""
        while not self.closed.wait(ALIVE_EVERY_S):
            control = self._control
            if not self.is_open and control is self._control:
                self.close()


def _persist_s() -> int:
    text = os.environ.get(PERSIST_VARIABLE) or str(PERSIST_S)
    if not re.fullmatch(r"[0-9]{1,6}", text):
        hint = "Set it to a number of seconds, or to 0 to close connections with each command."
        raise Failure("BadArgument", f"{PERSIST_VARIABLE} is {text!r}", hint)
    return int(text)


def _master_argv(host: Host, path: Path, timeout_s: float) -> list[str]:
    checks_keys = "StrictHostKeyChecking=no" not in host.ssh_arguments
    options = (
        *OPTIONS,
        *["StrictHostKeyChecking=yes"] * checks_keys,  # only a playbook records a new key
        f"ControlPersist={_persist_s()}",
        f"ConnectTimeout={round(timeout_s) + 2}",
        f"ServerAliveInterval={ALIVE_EVERY_S:.0f}",
        f"ServerAliveCountMax={SILENT_S / ALIVE_EVERY_S - 1:.0f}",
    )
    own = [f"-o{option}" for option in options]
    return ["ssh", "-fN", *own, *host.ssh_arguments, "-S", str(path), "--", host.address]


def _name(host: Host) -> str:
    """Return a name that changes with the instance, the options, the credentials and the known host keys."""
    arguments = host.ssh_arguments
    files = [arguments[at + 1] for at, word in enumerate(arguments[:-1]) if word in ("-i", "-F")]
    for word in arguments:
        if named := re.fullmatch(r"(?:-o)?(?:UserKnownHostsFile|IdentityFile)[= ](.+)", word, re.IGNORECASE):
            files += [named[1], *named[1].split()]
    paths = [Path(os.path.expanduser(one)) for one in (*files, "~/.ssh/config", "~/.ssh/known_hosts")]  # noqa: PTH111
    login = (host.instance_id, host.address, arguments, str(cache.directory()), cache.surroundings())
    return cache.digest(login, paths)[:16]


def _prefix(host: Host) -> str:
    """Return the beginning of the name of each socket for this host."""
    return cache.digest((host.instance_id, host.address, str(cache.directory())))[:8]


def _count_masters(directory: Path, host: Host) -> int:
    """Count the sockets, except those that a crash may have left. A probe would renew ControlPersist."""
    count = 0
    for path in directory.glob(f"{_prefix(host)}*"):
        with contextlib.suppress(OSError):
            count += time.time() - path.stat().st_mtime < REUSED_FOR_S + _persist_s()
    return count


def _directory() -> Path:
    """Return the sockets' directory. Raises OSError if another user could reach them."""
    directory = (
        Path(os.environ.get("XDG_RUNTIME_DIR") or tempfile.gettempdir()) / f"primacy-ssh-{os.getuid()}"
    )
    if len(bytes(directory)) > DIRECTORY_BYTES_MAX or "%" in str(directory):
        raise OSError(f"ssh cannot create a socket in {directory}")
    directory.mkdir(mode=0o700, exist_ok=True)
    found = directory.lstat()
    if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.getuid() or found.st_mode & 0o077:
        raise OSError(f"{directory} is not private")
    return directory


def _publish(path: Path, newest: Path) -> None:
    """Name this master to later commands, and remove the names of those that have ended."""
    with contextlib.suppress(OSError):  # another command does the same
        newest.unlink(missing_ok=True)
        newest.symlink_to(path.name)
        for link in newest.parent.iterdir():
            if link.is_symlink() and not link.exists():
                link.unlink()
