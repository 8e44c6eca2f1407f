"""Writes this node's records to DynamoDB, and caches the history that all nodes' records give.

A record is on the local disk before the journal's cursor moves past its entry, and is marked as stored only
after DynamoDB has confirmed it. A crash at any point at most repeats a write.
"""

from __future__ import annotations

import contextlib
import copy
import json
import math
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from failover_agent import json_values
from failover_agent.core.model import Unknown
from failover_agent.errors import AgentError
from failover_agent.ports import LeaseStore
from primacy.node.monitor.history.changes import DEFAULT_LIMIT, Change, read_changes
from primacy.node.monitor.history.records import Record, Records, key_of
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.files import write_durably

CACHED_S = 10.0
REPLAY_S = 10.0  # a new monitor first reads the recent journal


@dataclass
class _State:
    records: Records = field(default_factory=Records)
    stored: dict[int, Record] = field(default_factory=dict)


class Recorder:
    def __init__(self, node: str, file: Path, store: Callable[[], LeaseStore]) -> None:
        self._node = node
        self._file = file
        self._store = store
        self._lock = threading.Lock()
        self._state = _State()
        self._ask_at: float | None = None  # when to ask the agent who holds the lease
        with contextlib.suppress(OSError, json_values.NotUnderstood):
            self._state, self._ask_at = json_values.decode_text(_State, file.read_bytes()), math.inf
        self._on_disk = copy.deepcopy(self._state)

    def read(self, logged_at: float, message: str) -> None:
        with self._lock:
            self._state.records.read(logged_at, message)
            with contextlib.suppress(OSError):  # `store` retries and reports it
                self._save()

    def add(self, epoch: int, facts: Mapping[str, object]) -> None:
        """Record what the monitor itself has observed of an epoch's beginning."""
        with self._lock:
            self._state.records.add(epoch, facts)

    def learn_holder(self, status: Callable[[], ClusterStatus | None], now: float) -> None:
        """Ask the agent once whether this node is primary: its promotion may predate the first monitor."""
        self._ask_at = now + REPLAY_S if self._ask_at is None else self._ask_at
        if now < self._ask_at or (cluster := status()) is None:
            return
        self._ask_at = math.inf
        with self._lock:
            records = self._state.records
            if cluster.get("holder") == self._node and cluster["epoch"] > records.held:
                records.held, records.held_at = cluster["epoch"], now

    def store(self) -> bool:
        """Write the records that DynamoDB lacks. True if there were any. Raises OSError."""
        with self._lock:
            wanted, stored = self._state.records.worth_storing(), self._state.stored
        missing = sorted(epoch for epoch, record in wanted.items() if stored.get(epoch) != record)
        for epoch in missing:
            answer = self._store().put_record(
                key_of(epoch, self._node), {**wanted[epoch], "epoch": str(epoch)}
            )
            if isinstance(answer, Unknown):
                raise OSError(f"DynamoDB did not confirm the record of epoch {epoch}: {answer.why}")
        with self._lock:
            self._state.stored = wanted
            self._save()
        return bool(missing)

    def last_count_at(self) -> float:
        """Return when this node last counted lost commits, of the records that are in DynamoDB; else 0."""
        with self._lock:
            return max((float(one.get("diverged_at", 0)) for one in self._state.stored.values()), default=0.0)

    def _save(self) -> None:
        if self._state != self._on_disk:
            write_durably(self._file, json.dumps(json_values.encode(self._state)))
            self._on_disk = copy.deepcopy(self._state)


class CachedHistory:
    """Answers /history. It reads DynamoDB at most once in CACHED_S, and only when asked."""

    def __init__(self, store: Callable[[], LeaseStore], now: Callable[[], float]) -> None:
        self._store = store
        self._now = now
        self._lock = threading.Lock()
        self._fresh_until = -math.inf
        self._changes: list[Change] = []
        self._read_at: float | None = None
        self._error: str | None = None

    def expire(self) -> None:
        self._fresh_until = -math.inf

    def answer(self, query: Mapping[str, str]) -> dict[str, object]:
        limit = query.get("limit", str(DEFAULT_LIMIT))
        if not limit.isdecimal() or int(limit) < 1:
            raise ValueError(f"limit is {limit!r}; expected a whole number of at least 1")
        with self._lock:
            if self._now() >= self._fresh_until:
                self._read()
            return {"read_at": self._read_at, "error": self._error, "changes": self._changes[: int(limit)]}

    def _read(self) -> None:
        try:
            self._changes, self._read_at, self._error = read_changes(self._store()), time.time(), None
        except AgentError as error:
            self._error = str(error.args[0])
        self._fresh_until = self._now() + CACHED_S
