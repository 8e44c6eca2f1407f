"""The answers of a migration as lines of text. The caller makes them printable."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from primacy_base.common.units import duration, size

Json = Mapping[str, Any]

TABLES_SHOWN = 10
DIFFERENCES_SHOWN = 20
COPIED = "replicating"  # a table's last state


def findings(found: Sequence[Json]) -> Iterator[str]:
    """Yield every finding, with errors last, where a terminal leaves them in view."""
    for one in sorted(found, key=lambda one: one["severity"] == "error"):
        yield from map(str.rstrip, f"{one['severity'].upper()} [{one['check']}] {one['message']}".split("\n"))
        yield from (f"  {line}" for line in f"HINT: {one['hint']}".split("\n"))


def differences(found: Sequence[Json]) -> Iterator[str]:
    for one in found[:DIFFERENCES_SHOWN]:
        parts = [one["database"], one["object"], one["value"]]
        yield f"  {': '.join(filter(None, parts))}"
    if len(found) > DIFFERENCES_SHOWN:
        yield f"  and {len(found) - DIFFERENCES_SHOWN} more, which --json lists"


def status(state: Json) -> Iterator[str]:
    if state["phase"] == "none":
        yield "There is no migration."
        return

    yield f"Source:     {state['source']}"
    step = f" ({state['step']})" if state["step"] else ""
    yield f"Phase:      {state['phase']}{step}"
    yield f"Clients on: the {state['clients_on']}"
    if state["phase"] == "copying":
        yield f"Copied:     {copy_progress(state)}"
    yield f"Comparison: {_comparison(state['comparison'])}"
    if state["comparison"]:
        yield from differences(state["comparison"]["differences"])

    yield from _columns(("DATABASE", "TABLES COPIED", "LAG", "ERRORS"), [_row(d) for d in state["databases"]])
    yield from _unfinished(state["databases"])
    if problem := state["problem"]:
        yield from f"\nPROBLEM: {problem['message']}\nHINT: {problem['hint']}".split("\n")


def switching(state: Json, to: str, timeout_s: float) -> Iterator[str]:
    """Yield what `switch` or `back` would do."""
    old = state["clients_on"]
    names = ", ".join(database["name"] for database in state["databases"])
    if old == to:
        yield f"The clients are already on the {to}."
        return

    yield f"Would end and refuse the sessions in {names} on the {old}, and admit them on the {to}."
    yield f"If the last commit takes more than {timeout_s:g} s to arrive, the {old} admits them again."
    if not state["generation"]:
        yield f"Clients must then connect to the {to}'s address."
    if to == "target" and not state["reverse"]:
        yield "Changes will not flow back to the source, so this cannot be undone."

    last = state["comparison"]
    yield f"Comparison: {_comparison(last)}"
    if state["phase"] != "replicating":
        yield f"It would be refused now: the migration is still {state['phase']}."
    elif to == "source" and not state["reverse"]:
        yield "It would be refused: changes do not flow back, as `start` was asked."
    elif not last or last["stale"] or not last["clean"]:
        yield "It would be refused now. Run `primacy migrate verify` first."


def ending(
    verb: str, state: Json, is_generation: bool, source_is_gone: bool, waive: bool, keep_copy: bool
) -> Iterator[str]:
    """Yield what `finish` or `abort` would do."""
    if state["phase"] != "none":
        sides = "the target only" if source_is_gone else "both sides"
        compares = not (waive or source_is_gone)
        if verb == "finish" and state["reverse"] and compares:
            yield "Would compare both sides, and refuse if they differ. `primacy migrate verify` tries that."
        yield f"Would stop replicating, and drop the migration's slots, publications and triggers on {sides}."
        if keep_copy and not is_generation:
            yield "Would keep the copies and their roles. The copies refuse clients."
        elif verb == "abort" and not (is_generation or source_is_gone):
            how = "without a comparison" if waive else "unless they hold something that the source lacks"
            yield f"Would undo the changes to the target's roles, and drop the copies {how}."

    yield "Would disable failover-migration.service."
    if is_generation:
        generation = "old" if verb == "finish" else "new"
        yield f"Would stop the {generation} generation, and run `primacy apply`."
    if verb == "finish":
        yield "`back` is then no longer possible."
    else:
        yield "The source keeps its clients."


def copy_progress(state: Json) -> str:
    parts = [f"{size(state['copied_bytes'])} of {size(state['bytes'])}"]
    if state["rate_bytes_per_s"]:
        parts.append(f"{size(state['rate_bytes_per_s'])}/s")
    if state["left_s"]:
        parts.append(f"about {duration(state['left_s'])} left")
    return ", ".join(parts)


def _comparison(last: Json | None) -> str:
    if last is None:
        return "none yet"
    at = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(last["at"]))
    stale = f"; outdated: {last['stale']}" if last["stale"] else ""
    result = "no differences" if last["clean"] else "differences"
    return f"{result} at {at}{stale}"


def _row(database: Json) -> tuple[str, ...]:
    tables = database["tables"]
    lag = "unknown" if database["lag_bytes"] is None else size(database["lag_bytes"])
    if database["lag_s"]:
        lag += f", {database['lag_s']:.1f} s"
    copied = sum(table["state"] == COPIED for table in tables)
    return database["name"], f"{copied} of {len(tables)}", lag, str(database["errors"])


def _unfinished(databases: Sequence[Json]) -> Iterator[str]:
    tables = [(d["name"], table) for d in databases for table in d["tables"] if table["state"] != COPIED]
    tables.sort(key=lambda pair: -pair[1]["bytes"])
    rows = [
        (database, table["name"], table["state"], f"{size(table['copied_bytes'])} of {size(table['bytes'])}")
        for database, table in tables[:TABLES_SHOWN]
    ]
    yield from _columns(("DATABASE", "TABLE", "STATE", "COPIED"), rows)
    if len(tables) > TABLES_SHOWN:
        yield f"and {len(tables) - TABLES_SHOWN} smaller tables"


def _columns(head: tuple[str, ...], rows: Sequence[tuple[str, ...]]) -> Iterator[str]:
    if rows:
        widths = [max(map(len, column)) for column in zip(head, *rows, strict=True)]
        yield ""
        yield from ("  ".join(map(str.ljust, row, widths)).rstrip() for row in (head, *rows))
