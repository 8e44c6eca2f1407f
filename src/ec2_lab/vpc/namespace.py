"""Run programs and open sockets inside a network namespace.

Namespaces are per thread, so the daemon keeps one thread in each of the lab's own. Programs started from that
thread inherit the namespace, which avoids `ip netns exec` and its mounts (several milliseconds each).
"""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from ec2_lab.errors import CommandFailed

RUN_NETNS = Path("/run/netns")
COMMAND_TIMEOUT_S = 10.0
BACKLOG = 128

T = TypeVar("T")


def enter(name: str) -> None:
    """Move the calling thread into a named network namespace."""
    with (RUN_NETNS / name).open("rb") as namespace:
        os.setns(namespace, os.CLONE_NEWNET)


def exists(name: str) -> bool:
    return (RUN_NETNS / name).exists()


def add(name: str) -> None:
    command(["ip", "netns", "add", name])


def delete(name: str) -> None:
    """Remove a namespace's name; the kernel frees its contents when it is no longer in use."""
    if exists(name):
        command(["ip", "netns", "delete", name])


def names() -> list[str]:
    """List all named network namespaces."""
    return sorted(p.name for p in RUN_NETNS.iterdir()) if RUN_NETNS.is_dir() else []


def inhabited(name: str) -> bool:
    """True if any process runs in the namespace."""
    wanted = (RUN_NETNS / name).stat().st_ino
    for process in Path("/proc").iterdir():
        if process.name.isdecimal():
            # Processes come and go while we look.
            with contextlib.suppress(OSError):
                if (process / "ns/net").stat().st_ino == wanted:
                    return True
    return False


def command(argv: list[str], text: str = "") -> str:
    """Run a command with `text` as its input. Raises CommandFailed with its error output."""
    try:
        done = subprocess.run(argv, input=text, text=True, capture_output=True, timeout=COMMAND_TIMEOUT_S)
    except subprocess.TimeoutExpired as late:
        raise CommandFailed(
            f"`{' '.join(argv)}` did not finish within {COMMAND_TIMEOUT_S:g} s",
            hint="check the system load; `ec2-lab down` removes what is left",
        ) from late
    if done.returncode != 0:
        raise CommandFailed(
            f"`{' '.join(argv)}` exited with {done.returncode}: {done.stderr.strip()}",
            hint=f"its input was:\n{text}" if text else "run it by hand",
        )
    return done.stdout


def batch(lines: Iterable[str], *, netns: str = "") -> None:
    """Run several `ip` commands in one batch, stopping at the first failure."""
    text = "\n".join(lines)
    if text:
        inside = ["-n", netns] if netns else []
        command(["ip", *inside, "-batch", "-"], text + "\n")


def batch_anyway(lines: Iterable[str]) -> None:
    """Run an `ip` batch and ignore failures, to remove things that may not exist."""
    with contextlib.suppress(CommandFailed):
        command(["ip", "-force", "-batch", "-"], "\n".join(lines) + "\n")


class Namespace:
    """A new network namespace with a thread in it. Replaces any namespace of the same name."""

    def __init__(self, name: str) -> None:
        delete(name)
        add(name)
        self.name = name
        self._thread = ThreadPoolExecutor(1, thread_name_prefix=name, initializer=lambda: enter(name))
        self.ip(["link set lo up"])

    def do(self, work: Callable[[], T]) -> T:
        """Run `work` inside and return its result."""
        return self._thread.submit(work).result()

    def ip(self, lines: Iterable[str]) -> None:
        self.do(lambda: batch(lines))

    def nft(self, text: str) -> None:
        """Apply an nftables script as one transaction."""
        self.do(lambda: command(["nft", "-f", "-"], text))

    def sysctl(self, settings: dict[str, str]) -> None:
        def write() -> None:
            for key, value in settings.items():
                Path("/proc/sys", *key.split(".")).write_text(value)

        self.do(write)

    def listen(self, address: str, port: int) -> socket.socket:
        """Return a listening TCP socket, which stays in this namespace whichever thread uses it."""

        def make() -> socket.socket:
            made = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
            made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                made.bind((address, port))
                made.listen(BACKLOG)
            except OSError:
                made.close()
                raise
            return made

        return self.do(make)

    def bind_udp(self, address: str, port: int) -> socket.socket:
        made = self.do(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        made.bind((address, port))
        return made

    def close(self) -> None:
        self._thread.shutdown()
        delete(self.name)
