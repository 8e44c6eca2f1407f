"""An SSH server on loopback that runs commands in a real shell, and the inventory of such servers.

`sudo` is a script that runs its command as the current user.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import paramiko

MAX_AUTH_TRIES = 6  # sshd's default
# What `aws ec2-instance-connect open-tunnel` does: it connects its input and output to a port.
TUNNEL = """
import os, select, socket, sys
try:
    peer = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
except OSError as error:
    sys.exit(f"tunnel refused: {error}")
while True:
    source = select.select([0, peer.fileno()], [], [])[0][0]
    if not (data := os.read(source, 32768)):
        break
    os.write(1 if source else peer.fileno(), data)
"""


class Server(paramiko.ServerInterface):
    """One host. `programs` is first in its PATH."""

    def __init__(self, name: str, folder: Path) -> None:
        self.name = name
        self.key = paramiko.ECDSAKey.generate()
        self.logins = 0
        self.authorized: str | None = None  # the only key that is accepted, in Base64
        self.rejected = 0
        self.refuses = 0  # the next sessions, as sshd does at MaxSessions
        self.terminals: list[tuple[object, ...]] = []  # as requested, and each new size
        self.profile = ""  # what the login shell runs before a command
        self.programs = folder / name
        self.programs.mkdir()
        self.install("sudo", 'shift 2; exec "$@"')
        # A link would leave the venv, which gives a portable Python the system calls that Debian's has.
        self.install("python3", f'exec {sys.executable} "$@"')
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._transports: list[paramiko.Transport] = []
        self._processes: list[subprocess.Popen[bytes]] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def install(self, name: str, script: str) -> None:
        (self.programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.programs / name).chmod(0o755)

    def known_hosts_line(self) -> str:
        return (
            f"{paramiko.HostKeys.hash_host(f'i-{self.name}')} {self.key.get_name()} {self.key.get_base64()}\n"
        )

    def variables(self, folder: Path) -> dict[str, object]:
        """Return this host's variables, in the form of the example inventory."""
        tunnel = shlex.join([sys.executable, "-IS", str(folder / "tunnel.py"), "%p"])
        options = (
            f"ProxyCommand={tunnel}",
            f"UserKnownHostsFile={folder}/known_hosts",
            "StrictHostKeyChecking=accept-new",
            f"HostKeyAlias=i-{self.name}",
            f"IdentityFile={folder}/key",
        )
        return {
            "group_names": ["db"],
            "ansible_host": "127.0.0.1",
            "ansible_port": self.port,
            "ansible_ssh_common_args": shlex.join(["-F", "none", *(f"-o{option}" for option in options)]),
        }

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        for transport in self._transports:
            transport.close()
        for process in self._processes:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)

    def drop_connections(self) -> None:
        """As when a tunnel's hour is over: programs keep running, and lose their reader."""
        for transport in self._transports:
            transport.close()

    def get_allowed_auths(self, _username: str) -> str:
        return "publickey"

    def check_auth_publickey(self, _username: str, key: paramiko.PKey) -> int:
        if self.rejected >= MAX_AUTH_TRIES or self.authorized not in (None, key.get_base64()):
            self.rejected += 1
            return paramiko.common.AUTH_FAILED
        self.logins += 1
        return paramiko.common.AUTH_SUCCESSFUL

    def check_channel_request(self, _kind: str, _number: int) -> int:
        if self.refuses:
            self.refuses -= 1
            return paramiko.common.OPEN_FAILED_CONNECT_FAILED
        return paramiko.common.OPEN_SUCCEEDED

    def check_channel_pty_request(self, _channel: paramiko.Channel, *terminal: object) -> bool:
        self.terminals.append(terminal[:3])
        return True

    def check_channel_window_change_request(self, _channel: paramiko.Channel, *size: int) -> bool:
        self.terminals.append(size[:2])
        return True

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        threading.Thread(target=self._run, args=(channel, command), daemon=True).start()
        return True

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                transport = paramiko.Transport(self._listener.accept()[0])
                self._transports.append(transport)
                transport.add_server_key(self.key)
                transport.start_server(threading.Event(), self)

    def _run(self, channel: paramiko.Channel, command: bytes) -> None:
        pipe, path = subprocess.PIPE, f"{self.programs}:/usr/bin:/bin"
        process = subprocess.Popen(
            ["sh", "-c", self.profile.encode() + command], bufsize=0, stdin=pipe, stdout=pipe, stderr=pipe,
            env={"PATH": path}, cwd=self.programs, start_new_session=True,
        )  # fmt: skip
        self._processes.append(process)

        def feed() -> None:
            with contextlib.suppress(OSError), process.stdin:
                while data := channel.recv(32768):
                    process.stdin.write(data)

        threading.Thread(target=feed, daemon=True).start()
        with contextlib.suppress(OSError, EOFError), process.stdout, process.stderr:
            while data := process.stdout.read(32768):
                channel.sendall(data)
            channel.sendall_stderr(process.stderr.read())
            channel.send_exit_status(process.wait() % 256)
            channel.shutdown_write()
            if "OpenSSH" in channel.get_transport().remote_version:  # it waits for this
                channel.close()
