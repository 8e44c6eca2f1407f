"""`status`: progress, lag and the last comparison, read from both sides."""

from __future__ import annotations

import time
from dataclasses import asdict
from typing import Any

from psycopg.conninfo import conninfo_to_dict, make_conninfo

from primacy.node.migrate import catalog, comparison, replication
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import MARKER, Subscription
from primacy.node.migrate.state import Database
from primacy.node.migrate.work import Work

_STATES = {"i": "waiting", "d": "copying", "f": "catching up", "s": "catching up", "r": "replicating"}


def status(work: Work) -> dict[str, Any]:
    state, last = work.state, work.state.comparison
    problem, databases, stale = state.problem, [], ""
    try:
        databases = [_database(work, database) for database in state.databases if state.phase != "ending"]
        stale = comparison.why_stale(work) if last else ""
    except MigrationFailed as error:
        problem, stale = problem or error.problem(), "a side does not answer"
    tables = [table for database in databases for table in database["tables"]]
    total, copied = (sum(table[key] for table in tables) for key in ("bytes", "copied_bytes"))
    rate = round(copied / max(time.time() - state.copy_began_at, 1)) if state.phase == "copying" else None
    address = conninfo_to_dict(state.options.source)
    return {
        "phase": state.phase,
        "clients_on": state.clients_on,
        "source": make_conninfo("", **{key: address.get(key) for key in ("host", "port", "user")}),
        "generation": state.options.generation,
        "reverse": state.options.reverse,
        "step": state.step,
        "problem": problem,
        "databases": databases,
        "bytes": total,
        "copied_bytes": copied,
        "rate_bytes_per_s": rate,
        "left_s": round((total - copied) / rate) if rate else None,
        "comparison": last
        and {
            "at": last.at,
            "clean": not last.differences,
            "stale": stale,
            "differences": [asdict(one) for one in last.differences],
        },
    }


def lag_s(work: Work, database: Database) -> float | None:
    """Return the age of the newest marker that has arrived, by the publisher's clock, or 0."""
    query = f"SELECT extract(epoch FROM at)::float8, extract(epoch FROM now())::float8 FROM {MARKER}"
    sent, now = work.publisher.session(database.name).rows(query)[0]
    arrived = work.subscriber.session(database.name).value(query)
    return None if arrived is None else 0.0 if arrived >= sent else round(now - arrived, 1)


def _database(work: Work, database: Database) -> dict[str, Any]:
    publisher = work.publisher.session(database.name)
    publisher.run("SET lock_timeout = '5s'")  # a table's size needs its lock
    sizes = catalog.sizes(publisher)
    found: dict[str, Any] = {"name": database.name, "slot": database.slot, "errors": 0}
    found |= {"lag_bytes": None, "lag_s": None}
    states: dict[str, str] = {}
    written: dict[str, int] = {}
    if database.stage != "new":
        subscriber = work.subscriber.session(database.name)
        subscription = Subscription(subscriber)
        states = subscription.tables() if work.is_replicating else dict.fromkeys(sizes, "r")
        written = catalog.sizes(subscriber) if "d" in states.values() else {}
        if work.is_replicating:
            slot = replication.slot(publisher, database.slot)
            found |= {"lag_bytes": slot.lag_bytes, "lag_s": lag_s(work, database)}
            found["errors"] = subscription.errors()
    found["tables"] = []
    for table in catalog.replicated(publisher):
        size, state = sizes.get(table.quoted, 0), states.get(table.quoted, "i")
        copied = {"i": 0, "d": min(written.get(table.quoted, 0), size)}.get(state, size)
        found["tables"].append(
            {"name": str(table), "state": _STATES[state], "bytes": size, "copied_bytes": copied}
        )
    return found
