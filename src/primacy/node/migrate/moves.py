"""Keeps the list of which side had the clients when, in the migration's state. `recording` stores it.

A switch is announced before the clients stop, as an uncertain move. If the cluster is then lost before S3 has
the outcome, a restore warns instead of trusting the wrong side.
"""

from __future__ import annotations

import time
from dataclasses import replace

from primacy.node.migrate.server import Side
from primacy.node.migrate.state import Move
from primacy.node.migrate.work import Work

ANNOUNCE_S = 2.0  # for S3, while the clients still write
END_S = 10.0


def begin(work: Work) -> None:
    """Add the first move, also to a migration that an earlier release began."""
    state = work.state
    if state.moves:
        return

    since = state.copy_began_at
    if state.options.generation:  # it has never had the clients. An identifier begins with initdb's time
        query = "SELECT system_identifier >> 32 FROM pg_control_system()"
        since = min(since, work.target.session().value(query))
    if state.turns:
        state.moves = [Move(since, "target", is_certain=False), Move(state.turned_at, state.clients_on)]
    else:
        state.moves = [Move(since, "source")]
    if state.phase == "switching":
        announce(work)
    work.save(state.step)


def announce(work: Work) -> None:
    """Note that a switch begins. The caller saves the state."""
    work.state.moves.append(Move(time.time(), "target", is_certain=False))
    work.state.equal_at = 0.0


def conclude(work: Work, old: Side) -> None:
    """Note how the announced switch has ended; `old` had the clients before. The caller saves the state."""
    state = work.state
    if not state.moves or state.moves[-1].is_certain:
        return

    state.moves.append(Move(state.moves[-1].at, old, _timeline(work, old)))
    if state.clients_on != old:
        state.moves.append(
            Move(state.equal_at or time.time(), state.clients_on, _timeline(work, state.clients_on))
        )


def end(work: Work) -> list[str]:
    """Store the moves, because the state is about to be dropped. Returns a warning if S3 does not answer."""
    state = work.state
    recorder = work.node.recorder
    if state.moves and not state.options.generation and state.clients_on == "source":
        state = replace(
            state, moves=[*state.moves, Move(time.time(), "target")]
        )  # the cluster is its own again
    if recorder.record(state, END_S):
        return []

    recorder.leave(state)
    return [
        "WARNING: S3 does not answer, so the backups may not record which side had the clients when. Before"
        " you restore a time of this migration, check the periods in `primacy backup status`."
    ]


def _timeline(work: Work, side: Side) -> int:
    """Return the timeline of the last comparison. A switch needs one that no failover has outdated."""
    comparison = work.state.comparison
    return int(comparison.identities[side].partition("/")[2]) if comparison else 0
