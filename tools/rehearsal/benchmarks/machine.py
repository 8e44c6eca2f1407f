"""Finds other work on the machine, which would distort a benchmark."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from ec2_lab.daemon import Process
from ec2_lab.model import LabPaths
from rehearsal.errors import MachineBusy
from rehearsal.waiting import wait_until

BUSY_CORES = 0.2
SAMPLE_S = 2.0
KERNEL_THREADS = 2  # their parent's PID. They mostly work for the lab's disks.


@dataclass(frozen=True, slots=True)
class OtherWork:
    """The CPU time so far of the processes that descend neither from the benchmark nor from its lab."""

    at: float
    cpu_s: float

    @classmethod
    def now(cls, lab: str) -> OtherWork:
        daemon = Process.running(LabPaths(lab))
        return cls(
            time.monotonic(), cpu_s_outside({os.getpid(), KERNEL_THREADS, daemon.pid if daemon else -1})
        )

    def cores_until_now(self, lab: str) -> float:
        now = self.now(lab)
        return round(max(now.cpu_s - self.cpu_s, 0.0) / (now.at - self.at), 2)


def refuse_if_busy(lab: str) -> None:
    before = OtherWork.now(lab)
    wait_until(time.time() + SAMPLE_S)
    if (cores := before.cores_until_now(lab)) > BUSY_CORES:
        raise MachineBusy(
            f"other processes use {cores:g} cores, and more than {BUSY_CORES:g} would distort the figures",
            hint="Stop them (see top), or add --allow-busy if you only want the faults tested.",
        )


def cpu_s_outside(ancestors: Collection[int], proc: Path = Path("/proc")) -> float:
    """Return the CPU time of all other processes, including that of their children that have ended."""
    parents, ticks = dict[int, int](), dict[int, int]()
    for directory in proc.glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            pid, fields = int(directory.name), (directory / "stat").read_text().rpartition(")")[2].split()
            parents[pid], ticks[pid] = int(fields[1]), sum(map(int, fields[11:15]))

    def is_ours(pid: int) -> bool:
        return pid in ancestors or (pid in parents and is_ours(parents[pid]))

    # Init is charged for the orphans that it reaps, such as a lab host that has lost power.
    return sum(n for pid, n in ticks.items() if pid != 1 and not is_ours(pid)) / os.sysconf("SC_CLK_TCK")
