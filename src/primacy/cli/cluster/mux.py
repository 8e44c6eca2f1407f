"""A client of an OpenSSH master's control socket, as PROTOCOL.mux in OpenSSH's sources describes it.

`ssh -S` would cost a process per session, would connect by itself if the master is gone, and reports a lost
connection with the same status as a program that exits with 255.
"""

from __future__ import annotations

import contextlib
import io
import os
import select
import signal
import socket
import struct
import termios
import threading
import tty
from collections.abc import Callable
from pathlib import Path

from primacy.cli.cluster.link import Terminal

HELLO, VERSION = 0x00000001, 4
NEW_SESSION, ALIVE_CHECK = 0x10000002, 0x10000004
EXIT_MESSAGE, ALIVE, SESSION_OPENED = 0x80000004, 0x80000005, 0x80000006
NO_ESCAPE_CHARACTER = 0xFFFFFFFF


class SessionRefused(OSError):
    """The host has refused a session, usually because the connection has sshd's MaxSessions."""


class Control:
    """One connection to a master. Its methods raise OSError or EOFError."""

    def __init__(self, path: Path, timeout_s: float) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self._asking = threading.Lock()
        try:
            self.socket.settimeout(timeout_s)
            self.socket.connect(str(path))
            self.send(HELLO, VERSION)
            self.expect(HELLO)
        except (OSError, EOFError):
            self.socket.close()
            raise

    def pid(self) -> int:
        """Ask the master for its process ID. This does not involve the host."""
        with self._asking:
            self.send(ALIVE_CHECK, 0)
            return int.from_bytes(self.expect(ALIVE)[4:8])

    def send(self, *fields: int | bytes) -> None:
        self.socket.sendall(_encoded(b"".join(map(_encoded, fields))))

    def receive(self) -> tuple[int, bytes]:
        """Return the next message's type and fields."""
        message = self._exactly(int.from_bytes(self._exactly(4)))
        return int.from_bytes(message[:4]), message[4:]

    def expect(self, wanted: int) -> bytes:
        kind, fields = self.receive()
        if kind != wanted:
            raise OSError(f"the SSH master sent the message {kind:#x} instead of {wanted:#x}")
        return fields

    def _exactly(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (more := self.socket.recv(size - len(data))):
                raise EOFError
            data += more
        return data


class Session:
    """A program that a master runs on its host: a `link.Channel`."""

    def __init__(self, control: Control) -> None:
        self.is_closed = False  # by us; `closed` is also true when the program has ended
        self._control = control
        self._master_pid = 0
        self._status: int | None = None
        self._pty: io.FileIO | None = None
        pairs = [socket.socketpair() for _ in range(3)]
        self._input, self._output, self._errors = (ours for ours, _ in pairs)
        self._theirs = [theirs for _, theirs in pairs]

    @property
    def closed(self) -> bool:
        return self.is_closed or self.exit_status_ready()

    def begin(self, command: bytes, terminal: Terminal | None) -> None:
        """Return when the host has accepted the session. The master then sends the command."""
        with contextlib.ExitStack() as passed:
            streams = [passed.enter_context(theirs).fileno() for theirs in self._theirs]
            if terminal:  # the master reads the size and the modes from its input
                self._master_pid = self._control.pid()
                ours, streams[0] = os.openpty()
                passed.callback(os.close, streams[0])
                self._pty = io.FileIO(ours, "w")
                termios.tcsetwinsize(ours, (terminal[2], terminal[1]))

            kind = os.fsencode(terminal[0]) if terminal else b""
            without = (0, 0, 0)  # X11, the agent, a subsystem
            self._control.send(
                NEW_SESSION, 0, b"", bool(terminal), *without, NO_ESCAPE_CHARACTER, kind, command
            )
            for stream in streams:
                socket.send_fds(self._control.socket, [b"\0"], [stream])
            if self._control.receive()[0] != SESSION_OPENED:
                raise SessionRefused("the host refuses it")
            if terminal:
                tty.setraw(streams[0])
        self._control.socket.settimeout(None)

    def recv(self, size: int) -> bytes:
        return self._read(self._output, size)

    def recv_stderr(self, size: int) -> bytes:
        return self._read(self._errors, size)

    def makefile(self, _mode: str = "rb") -> io.BufferedReader:
        return io.BufferedReader(_Stream(self.recv))

    def makefile_stderr(self, _mode: str = "rb") -> io.BufferedReader:
        return io.BufferedReader(_Stream(self.recv_stderr))

    def settimeout(self, timeout_s: float | None) -> None:
        self._output.settimeout(timeout_s)

    def sendall(self, data: bytes) -> None:
        if self._pty is None or self.is_closed:
            self._input.sendall(data)
            return
        while data:
            data = data[os.write(self._pty.fileno(), data) :]

    def shutdown_write(self) -> None:
        self._input.shutdown(socket.SHUT_WR)

    def resize_pty(self, columns: int, lines: int) -> None:
        assert self._pty is not None
        termios.tcsetwinsize(self._pty, (lines, columns))
        os.kill(self._master_pid, signal.SIGWINCH)

    def exit_status_ready(self) -> bool:
        try:
            return self._status is not None or bool(select.select([self._control.socket], [], [], 0)[0])
        except (OSError, ValueError):  # it is closed
            return True

    def recv_exit_status(self) -> int:
        """Wait for the program's status. It is -1 after a signal, or if the connection was lost."""
        with contextlib.suppress(OSError, EOFError):
            while self._status is None:
                kind, fields = self._control.receive()
                if kind == EXIT_MESSAGE:
                    self._status = int.from_bytes(fields[4:8])
        return -1 if self._status is None else self._status

    def close(self) -> None:
        self.is_closed = True
        for one in (self._control.socket, self._input, self._output, self._errors):
            end(one)
        if self._pty:
            self._pty.close()

    def _read(self, stream: socket.socket, size: int) -> bytes:
        try:
            return stream.recv(size)
        except OSError:
            if self.is_closed:  # by another thread
                return b""
            raise


class _Stream(io.RawIOBase):
    def __init__(self, receive: Callable[[int], bytes]) -> None:
        self._receive = receive

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview) -> int:  # type: ignore[override]  # BufferedReader passes only this
        data = self._receive(len(buffer))
        buffer[: len(data)] = data
        return len(data)


def end(connection: socket.socket) -> None:
    """Close a socket, and wake the threads that wait for it."""
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()


def _encoded(field: int | bytes) -> bytes:
    return struct.pack(">I", field) if isinstance(field, int) else struct.pack(">I", len(field)) + field
