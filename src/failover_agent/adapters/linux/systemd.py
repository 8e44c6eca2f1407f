"""Notifies systemd of the agent's state, and controls units."""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from failover_agent.errors import PostgresFailed
from primacy_base.common import programs
from primacy_base.common.wait import poll

CGROUP_ROOTS = (Path("/sys/fs/cgroup"), Path("/sys/fs/cgroup/unified"))
SHOW_TIMEOUT_S = 5.0
OUTPUT_LINES = 500
SCANS = 100  # retries while cgroups appear and disappear
JOBS_S = 5.0  # the lease is renewed meanwhile; half of the unit's TimeoutStopSec


class NotifySupervisor:
    """Implements `ports.Supervisor` with sd_notify(3). Does nothing if systemd did not start the agent."""

    def __init__(self) -> None:
        self._address = os.environ.get("NOTIFY_SOCKET", "")

    def notify_ready(self, status: str) -> None:
        self._notify(f"READY=1\nSTATUS={status}")

    def notify_alive(self, status: str) -> None:
        self._notify(f"WATCHDOG=1\nSTATUS={status}")

    def ends_for_good(self) -> bool:
        """True if systemd has a stop job for us. After a restart job, or without a job, the agent returns."""
        unit = _own_unit()
        if not self._address or not unit:
            return False
        try:
            jobs = programs.run(("systemctl", "list-jobs", "--plain", "--no-legend", unit), timeout_s=JOBS_S)
        except (programs.TookTooLong, OSError):
            return False
        # "1234 failover-agent.service stop running"
        return any(line.split()[1:3] == [unit, "stop"] for line in jobs.out.splitlines())

    def _notify(self, message: str) -> None:
        if not self._address:
            return
        # An abstract address starts with a zero byte, which the environment shows as @.
        address = "\0" + self._address[1:] if self._address.startswith("@") else self._address
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as out:
            out.settimeout(1.0)
            with contextlib.suppress(OSError):  # a full queue in systemd must not disturb the agent
                out.sendto(message.encode(), address)


class Unit(Protocol):
    """A service that holds processes in a cgroup of its own."""

    def start(self, stall: programs.Stall) -> None: ...

    def stop(self, timeout_s: float) -> None: ...

    def kill(self, timeout_s: float) -> None: ...

    def processes(self) -> list[int]: ...

    def output(self, since: float) -> str: ...


class SystemdUnit:
    """A unit, controlled with systemctl, or directly through its cgroup where that is faster and safer."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._is_starting = False

    def start(self, stall: programs.Stall) -> None:
        """Start the unit, and wait while it advances until it is ready. Raises PostgresFailed."""
        # systemd refuses to start a unit that failed too often, but only the agent decides that.
        self._systemctl("reset-failed", timeout_s=SHOW_TIMEOUT_S, must=False)
        self._is_starting = True
        try:
            self._systemctl("start", timeout_s=stall)
        finally:
            self._is_starting = False

    def stop(self, timeout_s: float) -> None:
        """Stop the unit and wait for it. Raises PostgresFailed on a timeout."""
        self._systemctl("stop", timeout_s=timeout_s)

    def kill(self, timeout_s: float) -> None:
        """Kill every process of the cgroup and wait until all are gone. Raises PostgresFailed."""
        cgroup = self._cgroup()
        if cgroup is not None:
            try:
                (cgroup / "cgroup.kill").write_text("1")
            except OSError:  # a kernel before 5.14
                self._systemctl("kill", "--signal=SIGKILL", timeout_s=SHOW_TIMEOUT_S, must=False)
            for _ in poll(timeout_s):
                if not self.processes():
                    break
            else:
                raise PostgresFailed(
                    f"processes of {self._name} survive SIGKILL: {self.processes()}",
                    hint="They are stuck in the kernel, probably on a hung disk: check `dmesg`.",
                )
        elif not self._is_starting:
            return  # systemd has seen them exit, and there is no start to cancel
        # systemd notices the kill anyway; stopping the unit settles the state that it reports.
        self._systemctl("stop", timeout_s=SHOW_TIMEOUT_S, must=False)

    def processes(self) -> list[int]:
        """Process ids in the unit's cgroup and below it."""
        found: list[int] = []
        for listing in self._listings():
            with contextlib.suppress(OSError):
                found += [int(line) for line in listing.read_text().split()]
        return found

    def output(self, since: float) -> str:
        """Return the last lines that the unit has logged since this Unix time; empty if unknown."""
        which = (f"--unit={self._name}", f"--since=@{since:.6f}", f"--lines={OUTPUT_LINES}")
        try:
            return programs.run(("journalctl", *which, "--output=cat"), timeout_s=SHOW_TIMEOUT_S).out
        except (programs.TookTooLong, OSError):
            return ""

    def cpu_s(self) -> float | None:
        """Return the CPU time used since the unit started, or None if the kernel does not report it."""
        if (cgroup := self._cgroup()) is not None:
            with contextlib.suppress(OSError):
                stat = dict(map(str.split, (cgroup / "cpu.stat").read_text().splitlines()))
                return int(stat["usage_usec"]) / 1e6
        return None

    def _listings(self) -> list[Path]:
        """Return the cgroup.procs files of the unit's cgroup and its descendants, if it has one."""
        scans = 0
        while (cgroup := self._cgroup()) is not None:
            try:
                return list(cgroup.rglob("cgroup.procs"))
            except OSError as error:  # systemd removed a cgroup meanwhile, so its processes have exited
                scans += 1
                if scans == SCANS:
                    raise PostgresFailed(
                        f"{cgroup} cannot be read: {error}", hint="Check `dmesg`."
                    ) from error
        return []

    def _cgroup(self) -> Path | None:
        """Find the unit's cgroup under system.slice, without asking systemd."""
        own = _own_cgroup_root()
        for root in CGROUP_ROOTS:
            for base in (root / own.lstrip("/"), root):
                path = base / "system.slice" / self._name
                if (path / "cgroup.procs").exists():
                    return path
        return None

    def _systemctl(self, *args: str, timeout_s: float | programs.Stall, must: bool = True) -> None:
        try:
            done = programs.run(("systemctl", *args, self._name), timeout_s=timeout_s)
        except programs.TookTooLong as error:
            if must:
                raise PostgresFailed(
                    f"{args[0]} of {self._name}: {error}",
                    hint=f"See `journalctl -u {self._name}`.",
                ) from error
            return
        if must and not done.ok:
            raise PostgresFailed(
                f"systemctl {args[0]} {self._name}: {done.error_line()}",
                hint=f"See `journalctl -u {self._name}`.",
            )


def _own_cgroup_root() -> str:
    """Return init's cgroup as seen from this process, nearly always "/"."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/1/cgroup").read_text().splitlines():
            if line.startswith("0::"):
                return line[3:].removesuffix("/init.scope") or "/"
    return "/"


def _own_unit() -> str:
    """Return the service that this process runs in, or an empty string."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            if (name := Path(line).name).endswith(".service"):
                return name
    return ""


def unit_states(names: Sequence[str]) -> dict[str, str]:
    """Return the state of each unit (active, inactive, failed, …); empty if systemd does not answer."""
    try:
        done = programs.run(("systemctl", "is-active", *names), timeout_s=SHOW_TIMEOUT_S)
    except (programs.TookTooLong, OSError):
        return dict.fromkeys(names, "")
    states = done.out.split()
    return dict(zip(names, states, strict=True)) if len(states) == len(names) else dict.fromkeys(names, "")
