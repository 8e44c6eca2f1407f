"""Lets a backup rest for a part of each second, as far as it slows PostgreSQL down.

A low priority is not enough: it does not share out the throughput of an EBS volume. So the CPU time that
PostgreSQL gets to use is compared, while the backup works and while it rests. A server that waits for a core
or for the disk uses less.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from failover_agent.adapters.archive import RECHECK_S

MAY_COST = 0.03  # of PostgreSQL's work. Clients lose more: what a backup has begun goes on while it rests
LEAST, MOST = 0.08, 0.9  # of a round: a backup has to end, and without a rest there is nothing to compare
IDLE = 0.1  # cores
KEPT = 0.8  # the weight that earlier rounds keep with each new one


@dataclass(frozen=True, slots=True)
class Use:
    """PostgreSQL's CPU time in some time."""

    cpu_s: float = 0.0
    in_s: float = 0.0

    def then(self, later: Use) -> Use:
        return Use(KEPT * self.cpu_s + later.cpu_s, KEPT * self.in_s + later.in_s)

    @property
    def cores(self) -> float:
        return self.cpu_s / self.in_s if self.in_s else 0.0


def working_share(alone: Use, beside: Use, before: float) -> float:
    """Of the next round. It falls at once and rises slowly, because one good round may be chance."""
    if alone.cores < IDLE:
        return MOST
    lost = 1 - beside.cores / alone.cores
    return max(LEAST, min(MOST, before / KEPT, MAY_COST / max(lost, MAY_COST)))


class Pace:
    def __init__(self, cgroup: Path) -> None:
        """`cgroup`: PostgreSQL's. Where that cannot be read, the server counts as idle."""
        self._stat = cgroup / "cpu.stat"
        self._alone = self._beside = Use()
        self._share = LEAST

    def one_round(self, leader: subprocess.Popen[bytes]) -> None:
        """Let the process group of `leader` rest, then work. It works when this returns."""
        try:
            self._alone = self._alone.then(self._after(signal.SIGSTOP, leader, 1 - self._share))
        finally:
            self._beside = self._beside.then(self._after(signal.SIGCONT, leader, self._share))
        self._share = working_share(self._alone, self._beside, self._share)

    def _after(self, number: signal.Signals, leader: subprocess.Popen[bytes], share: float) -> Use:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(leader.pid, number)
        used_s, began = self._used_s(), time.monotonic()
        with contextlib.suppress(subprocess.TimeoutExpired):
            leader.wait(share * RECHECK_S)
        return Use(max(0.0, self._used_s() - used_s), time.monotonic() - began)

    def _used_s(self) -> float:
        try:
            return int(dict(map(str.split, self._stat.read_text().splitlines()))["usage_usec"]) / 1e6
        except OSError:
            return 0.0
