"""Limits the time without progress, for work that grows with the data.

A sign of progress is a function whose value changes while the work advances: an LSN, a count of files, or
an `Activity`. Work that has no such sign is short by nature, and uses `wait.poll`.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from . import wait

Sign = Callable[[], object]  # returns None if it cannot tell, which is no progress

SAMPLE_S = 1.0  # work that ends sooner never pays for a sign
# A process that only polls, logs and sends keepalives stays below both.
LEAST_BYTES_PER_S = 32 << 10
LEAST_CPU_SHARE = 0.05
LEAST_TRAFFIC_BYTES_PER_S = 1 << 10
LEAST_DRAINED_BYTES_PER_S = 1 << 20
LEAST_WAKEUPS_PER_S = 25  # a backend that waits for a lock wakes only to check its client
MEMINFO = Path("/proc/meminfo")


class Watch:
    """Tells how much longer work may go on without progress."""

    def __init__(self, *signs: Sign, stalled_s: float, now: Callable[[], float] = wait.now) -> None:
        self._signs = signs
        self._stalled_s = stalled_s
        self.sample_s = min(SAMPLE_S, stalled_s / 4)
        self._now = now
        self._values: dict[int, object] = {}
        self._advanced_at = now()
        self._sampled_at = self._advanced_at

    def left_s(self) -> float:
        """Return the time until the work counts as stalled. It is zero or less once it does."""
        now = self._now()
        has_run_out = now >= self._advanced_at + self._stalled_s
        if has_run_out or now >= self._sampled_at + self.sample_s:
            self._sampled_at = now
            is_first_reading = not self._values
            if self._has_advanced():
                self._advanced_at = self._now()
            elif is_first_reading and self._values:  # however late it came, it needs a second to compare with
                self._advanced_at = max(self._advanced_at, self._now() + self.sample_s - self._stalled_s)
        return self._advanced_at + self._stalled_s - self._now()

    def _has_advanced(self) -> bool:
        """Read the signs. True if one differs from its last known value."""
        values = {index: sign() for index, sign in enumerate(self._signs)}
        readable = {index: value for index, value in values.items() if value is not None}
        has_changed = any(self._values.get(index, value) != value for index, value in readable.items())
        self._values |= readable
        return has_changed


def poll(*signs: Sign, stalled_s: float, every_s: float = 0.01) -> Iterator[float]:
    """Yield the remaining time as `wait.poll` does, but start it again whenever a sign changes."""
    watch = Watch(*signs, stalled_s=stalled_s)
    while True:
        left_s = watch.left_s()
        yield left_s
        if left_s <= 0:
            return
        time.sleep(min(every_s, left_s))


@contextlib.contextmanager
def guarded(*signs: Sign, stalled_s: float, then: Callable[[], object]) -> Iterator[threading.Event]:
    """Call `then` from another thread if the block stalls. Yields an event that is set before that."""
    watch = Watch(*signs, stalled_s=stalled_s)
    has_ended = threading.Event()
    has_stalled = threading.Event()

    def guard() -> None:
        while not has_ended.wait(watch.sample_s):
            if watch.left_s() <= 0:
                has_stalled.set()
                then()
                return

    threading.Thread(target=guard, name="stall-guard", daemon=True).start()
    try:
        yield has_stalled
    finally:
        has_ended.set()


@dataclass(frozen=True, slots=True)
class _Usage:
    cpu_s: float = 0.0
    storage_bytes: int = 0
    wakeups: int = 0
    waits_for_storage: bool = False


class Activity:
    """A sign that changes while some of these processes compute, or get answers from storage.

    It does not change for a process that is stopped, waits for a lock or the network, or hangs on a volume.
    Leave out processes that work whether or not the awaited work does, such as a server's backends.
    """

    def __init__(self, pids: Callable[[], Iterable[int]]) -> None:
        self._pids = pids
        self._usage: dict[int, _Usage] = {}
        self._sampled_at: float | None = None
        self._active_samples = 0
        self._least_unwritten_bytes: int | None = None  # during the current wait for storage

    def __call__(self) -> int:
        now = wait.now()
        usage = {pid: _usage(pid) for pid in self._pids()}
        if self._sampled_at is not None and self._has_worked(usage, now - self._sampled_at):
            self._active_samples += 1
        self._usage = usage
        self._sampled_at = now
        return self._active_samples

    def _has_worked(self, usage: dict[int, _Usage], elapsed_s: float) -> bool:
        pairs = [(self._usage.get(pid, _Usage()), new) for pid, new in usage.items()]
        cpu_s = sum(max(new.cpu_s - old.cpu_s, 0) for old, new in pairs)
        storage_bytes = sum(max(new.storage_bytes - old.storage_bytes, 0) for old, new in pairs)
        # fsync and unlink move no bytes of their own, but wake the process whenever the volume answers.
        is_answered = any(new.waits_for_storage and new.wakeups != old.wakeups for old, new in pairs)

        computes = cpu_s > LEAST_CPU_SHARE * elapsed_s
        transfers = storage_bytes > LEAST_BYTES_PER_S * elapsed_s
        works = computes or transfers or is_answered
        if works or not any(one.waits_for_storage for one in usage.values()):
            self._least_unwritten_bytes = None
            return works
        return self._cache_drains(elapsed_s)

    def _cache_drains(self, elapsed_s: float) -> bool:
        """True if the kernel has less to write than ever in this wait. syncfs wakes up only at its end."""
        unwritten_bytes = _unwritten_bytes()
        least_bytes = self._least_unwritten_bytes
        if least_bytes is None:
            least_bytes = unwritten_bytes
        self._least_unwritten_bytes = min(least_bytes, unwritten_bytes)
        return least_bytes - unwritten_bytes > LEAST_DRAINED_BYTES_PER_S * elapsed_s


class _Rate:
    """A sign that changes while the processes' counters together grow by more than `least_per_s`."""

    def __init__(self, read: Callable[[], dict[int, int]], least_per_s: float) -> None:
        self._read = read
        self._least_per_s = least_per_s
        self._counts: dict[int, int] = {}
        self._sampled_at = wait.now()
        self._active_samples = 0

    def __call__(self) -> int:
        now = wait.now()
        counts = self._read()
        growth = sum(count - self._counts.get(pid, 0) for pid, count in counts.items())
        if growth > self._least_per_s * (now - self._sampled_at):
            self._active_samples += 1
        self._counts = counts
        self._sampled_at = now
        return self._active_samples


class Traffic(_Rate):
    """A sign that changes while some of these processes send or receive, as a transfer to or from S3 does."""

    def __init__(self, pids: Callable[[], Iterable[int]]) -> None:
        super().__init__(lambda: _moved_bytes(pids()), LEAST_TRAFFIC_BYTES_PER_S)


class FrequentWakeups(_Rate):
    """A sign for backends of PostgreSQL 18, which sleep while its I/O workers read for them."""

    def __init__(self, pids: Callable[[], Iterable[int]]) -> None:
        super().__init__(lambda: wakeups(pids()), LEAST_WAKEUPS_PER_S)


def _moved_bytes(pids: Iterable[int]) -> dict[int, int]:
    counters = {pid: _counters(pid, "io") for pid in pids}
    return {pid: io.get("rchar", 0) + io.get("wchar", 0) for pid, io in counters.items()}


def wakeups(pids: Iterable[int]) -> dict[int, int]:
    """A sign for clients that sleep until their server answers. libpq's recv() is no `Traffic`."""
    return {pid: _counters(pid, "status").get("voluntary_ctxt_switches", 0) for pid in pids}


def group(leader: int) -> list[int]:
    """Return the processes of the process group that `leader` started."""
    pids = [int(path.name) for path in Path("/proc").glob("[0-9]*")]
    return [pid for pid in pids if _stat(pid)[2:3] == [str(leader)]]


def children(parent: int) -> list[int]:
    """Return the processes that `parent` started. Those of a postmaster each have their own session."""
    pids = [int(path.name) for path in Path("/proc").glob("[0-9]*")]
    return [pid for pid in pids if _stat(pid)[1:2] == [str(parent)]]


def session(leader: int) -> list[int]:
    """Return the processes of the session that `leader` started. A system without /proc shows none."""
    pids = [int(path.name) for path in Path("/proc").glob("[0-9]*")]
    return [pid for pid in pids if _stat(pid)[3:4] == [str(leader)]]


def _usage(pid: int) -> _Usage:
    stat = _stat(pid)
    if not stat:
        return _Usage()

    io = _counters(pid, "io")  # empty for another user's process, without CAP_SYS_PTRACE
    user_and_system_ticks = int(stat[11]) + int(stat[12])
    return _Usage(
        cpu_s=user_and_system_ticks / os.sysconf("SC_CLK_TCK"),
        storage_bytes=io.get("read_bytes", 0) + io.get("write_bytes", 0),
        wakeups=_counters(pid, "status").get("voluntary_ctxt_switches", 0),
        waits_for_storage=stat[0] == "D",
    )


def _unwritten_bytes() -> int:
    with contextlib.suppress(OSError):
        rows = map(str.split, MEMINFO.read_text().splitlines())
        return sum(int(row[1]) << 10 for row in rows if row[0] in ("Dirty:", "Writeback:"))
    return 0


def _stat(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat from the state on, or none if the process has ended."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
    return []


def _counters(pid: int, file: str) -> dict[str, int]:
    with contextlib.suppress(OSError):
        lines = Path(f"/proc/{pid}/{file}").read_text(errors="replace").splitlines()
        fields = (line.partition(":") for line in lines)
        return {name: int(value) for name, _, value in fields if value.strip().isdigit()}
    return {}
