"""Ansible's SSH connection, with modules run in forks of one resident process on the host.

The first module starts resident.py there, which saves each later one half a second of CPU time and an ssh
process. Other commands take the normal path, as does everything if the host cannot forward a socket.
"""

from __future__ import annotations

import fcntl
import hashlib
import re
import socket
import struct
import subprocess
import time
from pathlib import Path

from ansible.errors import AnsibleConnectionFailure
from ansible.plugins import connection
from ansible.utils.path import unfrackpath

from ansible_speedups.stand_in import ansibles_own

# In a module's source, the arguments follow this text.
CALL = b'\n\nif __name__ == "__main__":\n    _ansiballz_main(\n'
READY = b"ready\n"
LENGTH, ANSWER = struct.Struct(">Q"), struct.Struct(">iQQ")
GREETING_S = 10.0
REFUSED_FOR_S = 600.0


own = ansibles_own(connection, "ssh")
DOCUMENTATION = own.DOCUMENTATION  # the options are the same


class Connection(own.Connection):  # type: ignore[misc]  # ansible-core has no types
    """The plugin class that Ansible loads."""

    def exec_command(
        self, cmd: str, in_data: bytes | None = None, sudoable: bool = True
    ) -> tuple[int, bytes, bytes]:
        """Run a command on the host. A module passed as `in_data` runs in the resident process."""
        call = _arguments(in_data)
        if call is not None and not (self.become and self.become.expect_prompt()):
            path = self._socket(cmd)
            caller = _greeted(path) or self._started(path, cmd, sudoable)
            if caller is not None:
                with caller:
                    answer = _asked(caller, call)
                if answer is not None:
                    return answer
                # Either the host is unreachable or the modules have changed. The normal path finds out which.
                path.unlink(missing_ok=True)
                if not self.get_option("reconnection_retries"):
                    raise AnsibleConnectionFailure(f"lost the connection to {self.host} during a module")
        answer = super().exec_command(cmd, in_data=in_data, sudoable=sudoable)
        return answer[0], answer[1], answer[2]

    def _socket(self, cmd: str) -> Path:
        """Return the local socket path of the resident for this host, user and environment."""
        same = re.sub("BECOME-SUCCESS-[a-z]+", "", cmd)
        whose = (
            self.get_option("control_path"),
            self.get_option("host"),
            self.get_option("port"),
            self.user,
            same,
        )
        folder = Path(unfrackpath(self.get_option("control_path_dir")))
        return folder / f"resident-{hashlib.sha256(repr(whose).encode()).hexdigest()[:16]}"

    def _started(self, path: Path, cmd: str, sudoable: bool) -> socket.socket | None:
        """Start a resident and connect to it. On failure return None, and do not retry for REFUSED_FOR_S."""
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with path.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # another worker may be starting it
            if path.is_file() and time.time() - path.stat().st_mtime < REFUSED_FOR_S:
                return None
            caller = _greeted(path)
            if caller is not None:
                return caller
            path.unlink(missing_ok=True)
            source = (Path(__file__).parents[1] / "resident.py").read_bytes()
            status, out, _ = super().exec_command(cmd, in_data=source, sudoable=sudoable)
            there = out.decode().strip().rpartition("\n")[2]
            if status == 0 and there.startswith("/"):
                words = ("-O", "forward", "-L", f"{path}:{there}", self.host)
                subprocess.run(
                    self._build_command(self.get_option("ssh_executable"), "ssh", *words), capture_output=True
                )
                caller = _greeted(path)
            if caller is None:
                path.unlink(missing_ok=True)
                path.touch()
            return caller


def _arguments(source: bytes | None) -> bytes | None:
    """Extract the arguments of Ansible's module wrapper; return None if `source` is not such a wrapper."""
    if not source or b"_ANSIBALLZ_WRAPPER = True" not in source[:1000]:
        return None
    _, found, call = source.rpartition(CALL)
    if not found or b"\nextensions={},\n" not in call or b"\nrlimit_nofile=0,\n" not in b"\n" + call:
        return None
    return b"dict(\n" + call


def _greeted(path: Path) -> socket.socket | None:
    """Connect to the resident at `path`; return None if it does not respond."""
    caller = socket.socket(socket.AF_UNIX)
    caller.settimeout(GREETING_S)
    try:
        caller.connect(str(path))
        if caller.recv(len(READY), socket.MSG_WAITALL) == READY:
            caller.settimeout(None)
            return caller
    except OSError:
        pass
    caller.close()
    return None


def _asked(caller: socket.socket, call: bytes) -> tuple[int, bytes, bytes] | None:
    """Send a call; return its exit status, standard output and standard error, or None without a response."""
    try:
        caller.sendall(LENGTH.pack(len(call)) + call)
        with caller.makefile("rb") as stream:
            status, out, err = ANSWER.unpack(stream.read(ANSWER.size))
            said = stream.read(out), stream.read(err)
    except (OSError, struct.error):
        return None
    return (status, *said) if (len(said[0]), len(said[1])) == (out, err) else None
