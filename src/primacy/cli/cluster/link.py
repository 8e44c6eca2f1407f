"""A connection to one host, whether it is this command's own (`ssh`) or outlasts it (`multiplexed`)."""

from __future__ import annotations

import abc
import os
import shlex
import threading
from collections.abc import Sequence
from typing import Any, ClassVar, Protocol

from primacy.cli.cluster.inventory import Host
from primacy.cli.console.errors import Interrupted, Unreachable
from primacy.cli.console.text import printable

ALIVE_EVERY_S = 2.0
SILENT_S = 10.0  # a host that does not answer for this long is taken for dead
BEGINS = "primacy-output-begins"  # what precedes this line was printed by a file such as ~/.bashrc
Terminal = tuple[str, int, int]  # type, columns, lines


class Channel(Protocol):
    """A program that runs on a host. These are the methods of paramiko's class that the commands use."""

    @property
    def closed(self) -> bool: ...
    def recv(self, size: int, /) -> bytes: ...
    def recv_stderr(self, size: int, /) -> bytes: ...
    def makefile(self, mode: str = ..., /) -> Any: ...
    def makefile_stderr(self, mode: str = ..., /) -> Any: ...
    def settimeout(self, timeout_s: float | None, /) -> None: ...
    def sendall(self, data: bytes, /) -> None: ...
    def shutdown_write(self) -> None: ...
    def resize_pty(self, columns: int, lines: int, /) -> None: ...
    def exit_status_ready(self) -> bool: ...
    def recv_exit_status(self) -> int: ...
    def close(self) -> None: ...


class Link(abc.ABC):
    """A connection to one host. It closes itself when the host stops answering."""

    broken: ClassVar[tuple[type[Exception], ...]] = (OSError, EOFError)  # raised once the connection is lost

    def __init__(self, host: Host) -> None:
        self.host = host
        self.closed = threading.Event()

    @property
    @abc.abstractmethod
    def is_open(self) -> bool: ...

    @abc.abstractmethod
    def open(self, timeout_s: float) -> None:
        """Connect and log in within `timeout_s`, or raise Unreachable."""

    @abc.abstractmethod
    def close(self) -> None:
        """End this command's use of the connection, which wakes every thread that waits for the host."""

    @abc.abstractmethod
    def _execute(self, command: bytes, terminal: Terminal | None) -> Channel:
        """Send a command to the login shell. Raises Unreachable if it was certainly not sent."""

    def start(self, argv: Sequence[str], terminal: Terminal | None = None) -> Channel:
        """Start `argv` as root, on a terminal if one is given."""
        command = shlex.join(["exec", "sudo", "-n", "--", *argv])
        try:
            channel = self._execute(
                os.fsencode(command if terminal else f"echo {BEGINS}; {command}"), terminal
            )
            if not terminal:
                self._skip_greeting(channel)
        except self.broken:
            raise Interrupted(self.host.name, "the connection was lost") from None
        return channel

    def _skip_greeting(self, channel: Channel) -> None:
        greeting = bytearray()
        while not greeting.endswith(f"{BEGINS}\n".encode()):
            if byte := channel.recv(1):
                greeting += byte
            elif channel.recv_exit_status() < 0:
                raise EOFError
            else:  # such as an image's "Please login as the user admin"
                text = printable((greeting + channel.recv_stderr(500))[:500].decode(errors="replace").strip())
                hint = "Check the inventory's ansible_user, and that user's shell."
                raise Unreachable(self.host.name, f"the login runs no commands: {text}", hint)

    def _silent(self, timeout_s: float) -> Unreachable:
        if self.host.is_off:
            return Unreachable(self.host.name, f"the instance is {self.host.state}", "Start the instance.")
        return Unreachable(self.host.name, f"no answer to SSH in {timeout_s:.3g} s")
