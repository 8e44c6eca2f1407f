"""The node's memory: its metrics, and the alerts on a shortage and on its victims."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs, on_this_node
from primacy_base.common.journal import Entry
from primacy_base.common.units import duration, size
from primacy_base.hosts import memory as kernel

RECENT_S = 600.0  # how long a refusal or a kill keeps its alert raised
MIB = 1 << 20

# After log_line_prefix. A full lock table ("out of shared memory") has the same SQLSTATE, but another remedy.
_REFUSED = re.compile(
    r"\[\d+\] 53200 .*? (ERROR|FATAL):  (?!out of shared memory)"
    r"|LOG:  could not fork .*: Cannot allocate memory"
)


class NodeMemory:
    """Counts PostgreSQL's refused allocations and the kernel's kills.

    The monitor is among the first to be killed, so `kills_file` passes the count on to its next process.
    """

    def __init__(self, kills_file: Path, root: Path = Path("/")) -> None:
        self._kills_file = kills_file
        self._root = root
        self._refusals = 0
        self._refused_at: float | None = None
        self._killed_at: float | None = None
        self._recorded = ""  # the boot's ID and its kills
        with contextlib.suppress(OSError, ValueError):
            self._recorded = kills_file.read_text()

    def count_refusal(self, entry: Entry) -> None:
        """Read a line of PostgreSQL's log."""
        if _REFUSED.match(entry.message):
            self._refusals += 1
            self._refused_at = entry.at

    def read(self, now: float) -> Json:
        """Return the facts for the alerts. Raises OSError."""
        self._notice_kills(now)
        memory = kernel.read(self._root)
        return {
            "total_bytes": memory.total_mib * MIB,
            "left_bytes": memory.left_mib * MIB,
            "refused_at": self._refused_at,
            "killed_at": self._killed_at,
        }

    def metrics(self) -> Iterator[Metric]:
        memory = kernel.read(self._root)
        yield GaugeMetricFamily(
            "primacy_memory_total_bytes", "The node's memory, without huge pages", memory.total_mib * MIB
        )
        yield GaugeMetricFamily(
            "primacy_memory_available_bytes",
            "Memory that queries can still get; with strict overcommit, at most what can still be committed",
            memory.left_mib * MIB,
        )
        yield CounterMetricFamily(
            "primacy_memory_refusals_total",
            "Statements and connections that PostgreSQL has refused for lack of memory",
            self._refusals,
        )
        yield CounterMetricFamily(
            "primacy_memory_kills_total", "Processes that the OOM killer has ended since boot", self._kills()
        )

    def _kills(self) -> int:
        return int(re.findall(r"(?m)^oom_kill (\d+)", (self._root / "proc/vmstat").read_text())[0])

    def _notice_kills(self, now: float) -> None:
        boot_id = (self._root / "proc/sys/kernel/random/boot_id").read_text().strip()
        kills = self._kills()
        record = f"{boot_id} {kills}"
        if record == self._recorded:
            return

        is_first_run = not self._recorded  # earlier kills may be months old
        if kills and not is_first_run:
            self._killed_at = now
        self._recorded = record
        with contextlib.suppress(OSError):  # a full volume must not hide the alert
            self._kills_file.write_text(record)


@needs("memory")
def memory_low(seen: Seen, memory: Json, percent: float) -> Findings:
    is_low = 100 * memory["left_bytes"] < percent * memory["total_bytes"]
    return on_this_node(seen, is_low, f"{size(memory['left_bytes'])} of {size(memory['total_bytes'])} left")


@needs("memory")
def out_of_memory(seen: Seen, memory: Json, _: float) -> Findings:
    events = (
        ("refused", memory["refused_at"], "PostgreSQL refused a statement or a connection"),
        ("killed", memory["killed_at"], "the kernel killed a process"),
    )
    return [
        Finding(seen.me, f"{what} {duration(seen.now - at)} ago", subject)
        for subject, at, what in events
        if at is not None and seen.now - at < RECENT_S
    ]


ALERTS = (
    Alert(
        "memory-low",
        "warning",
        "The node has little memory left",
        "End the largest sessions, or choose a larger instance type.",
        "memory-runs-out",
        memory_low,
        for_s=30,
        threshold=5,
        unit="%",
    ),
    Alert(
        "out-of-memory",
        "warning",
        "A statement failed or a process was killed for lack of memory, in the last 10 minutes",
        "Find the statement in `journalctl -u primacy-postgresql`, or the process in `journalctl -k`.",
        "memory-runs-out",
        out_of_memory,
    ),
)
