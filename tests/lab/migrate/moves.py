"""The promises that every migration on hosts must keep."""

from __future__ import annotations

import time

from rehearsal.clients.recorder import Recorder
from rehearsal.migration import DATABASE, DIGESTS, TRACES, Move, turn_since
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.support.unsafe import Unsafe

SPEC = clusters.WITHOUT_BACKUPS
OLD = 15


def assert_safe_turn(recorder: Recorder, since: float, to: str) -> None:
    turn = turn_since(recorder, since, to)
    if turn.lost or turn.double:
        raise Unsafe(turn.lost[:5], turn.double[:5])


def turn(move: Move, recorder: Recorder, verb: str) -> None:
    began = time.time()
    move.migrate(verb, "--yes")
    assert_safe_turn(recorder, began, "target" if verb == "switch" else "source")


def assert_equal_rows(move: Move) -> None:
    """Call it once the clients have stopped."""
    wait_for("equal rows", lambda: move.on_source(DIGESTS) == move.on_target(DIGESTS), 120, every_s=2)


def assert_no_traces(move: Move, on_target: str = DATABASE) -> None:
    traces = {"source": move.on_source(TRACES), "target": move.on_target(TRACES, database=on_target)}
    assert not any(traces.values()), traces
    for node in move.cluster.nodes():
        words = ("systemctl", "show", "-P", "UnitFileState,ActiveState", "failover-migration")
        assert sorted(move.cluster.lab.execute(node, *words).split()) == ["disabled", "inactive"], node
