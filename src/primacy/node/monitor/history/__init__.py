"""The changes of primary: recorded from the agent's journal, kept in DynamoDB, served at /history."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from primacy.node.monitor import probes
from primacy.node.monitor.history.first_connection import FirstConnection
from primacy.node.monitor.history.store import CachedHistory, Recorder

if TYPE_CHECKING:
    from primacy.node.monitor.context import Monitor

STORE_EVERY_S = 2.0  # without a new record, a turn does nothing
BETWEEN_TURNS_S = 0.01  # each waits for a new epoch


def start(monitor: Monitor) -> None:
    config = monitor.config
    recorder = Recorder(config.node, config.state_dir / "history.json", monitor.store)
    cached = CachedHistory(monitor.store, time.monotonic)

    def store() -> None:
        recorder.learn_holder(monitor.status, time.time())
        if recorder.store():
            cached.expire()

    if config.node not in config.replicas:  # a replica has no part in a change of primary
        monitor.follow("failover-agent", lambda entry: recorder.read(entry.at, entry.message))
        monitor.every("history", STORE_EVERY_S, store)
        monitor.route("/history/counted", lambda _: {"at": recorder.last_count_at()})
        _time_first_connections(monitor, recorder)
    monitor.route("/history", cached.answer)


def _time_first_connections(monitor: Monitor, recorder: Recorder) -> None:
    first = FirstConnection(
        monitor.config.node, recorder.add, lambda: monitor.get("/probes")["failing_since"]
    )

    def turn() -> None:
        status = monitor.status()
        first.learn(status["epoch"] if status else 0)
        first.turn(next(iter(probes.writers(status)), None))

    monitor.follow("failover-agent", lambda entry: first.read(entry.at, entry.message))
    monitor.every("first connection", BETWEEN_TURNS_S, turn)
