"""The answers of a migration as lines of text. The caller makes them printable."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

Json = Mapping[str, Any]

TABLES_SHOWN = 10
DIFFERENCES_SHOWN = 20
COPIED = "replicating"  # a table's last state


def findings(found: Sequence[Json]) -> Iterator[str]:
    """Yield every finding, with errors last, where a terminal leaves them in view."""
    for one in sorted(found, key=lambda one: one["severity"] == "error"):
        yield f"{one['severity'].upper()} [{one['check']}] {one['message']}"
        yield from (f"  {line}" for line in f"HINT: {one['hint']}".split("\n"))


def differences(found: Sequence[Json]) -> Iterator[str]:
    for one in found[:DIFFERENCES_SHOWN]:
        yield f"  {': '.join(filter(None, (one['database'], one['object'], one['value'])))}"
    if len(found) > DIFFERENCES_SHOWN:
        yield f"  and {len(found) - DIFFERENCES_SHOWN} more, which --json lists"


def status(seen: Json) -> Iterator[str]:
    if seen["phase"] == "none":
        yield "There is no migration."
        return
    yield f"Source:     {seen['source']}"
    yield f"Phase:      {seen['phase']}" + (f" ({seen['step']})" if seen["step"] else "")
    yield f"Clients on: the {seen['clients_on']}"
    if seen["phase"] == "copying":
        yield f"Copied:     {progress(seen)}"
    yield f"Comparison: {_comparison(seen['comparison'])}"
    yield from differences(seen["comparison"]["differences"] if seen["comparison"] else ())
    yield from _columns(("DATABASE", "TABLES COPIED", "LAG", "ERRORS"), [_row(d) for d in seen["databases"]])
    yield from _unfinished(seen["databases"])
    if problem := seen["problem"]:
        yield from f"\nPROBLEM: {problem['message']}\nHINT: {problem['hint']}".split("\n")


def switching(seen: Json, to: str, timeout_s: float) -> Iterator[str]:
    """Yield what `switch` or `back` would do."""
    old, names = seen["clients_on"], ", ".join(database["name"] for database in seen["databases"])
    if old == to:
        yield f"The clients are already on the {to}."
        return
    yield f"Would end and refuse the sessions in {names} on the {old}, and admit them on the {to}."
    yield f"If the last commit takes more than {timeout_s:g} s to arrive, the {old} admits them again."
    if not seen["generation"]:
        yield f"Clients must then connect to the {to}'s address."
    if to == "target" and not seen["reverse"]:
        yield "Changes will not flow back to the source, so this cannot be undone."
    yield f"Comparison: {_comparison(last := seen['comparison'])}"
    if seen["phase"] != "replicating":
        yield f"It would be refused now: the migration is still {seen['phase']}."
    elif not last or last["stale"] or not last["clean"]:
        yield "It would be refused now. Run `primacy migrate verify` first."


def ending(verb: str, seen: Json, is_generation: bool, source_is_gone: bool, waive: bool) -> Iterator[str]:
    """Yield what `finish` or `abort` would do."""
    if seen["phase"] != "none":
        sides = "the target only" if source_is_gone else "both sides"
        yield f"Would stop replicating, and drop the migration's slots, publications and triggers on {sides}."
        if verb == "abort" and not (is_generation or source_is_gone):
            how = "without a comparison" if waive else "unless they hold something that the source lacks"
            yield f"Would undo the changes to the target's roles, and drop the copies {how}."
    yield "Would disable failover-migration.service."
    if is_generation:
        yield f"Would stop the {'old' if verb == 'finish' else 'new'} generation, and run site.yml."
    yield "`back` is then no longer possible." if verb == "finish" else "The source keeps its clients."


def progress(seen: Json) -> str:
    parts = [f"{size(seen['copied_bytes'])} of {size(seen['bytes'])}"]
    parts += [f"{size(seen['rate_bytes_per_s'])}/s"] if seen["rate_bytes_per_s"] else []
    parts += [f"about {duration(seen['left_s'])} left"] if seen["left_s"] else []
    return ", ".join(parts)


def size(count: float) -> str:
    for unit, factor in (("TiB", 2**40), ("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if count >= factor:
            return f"{count / factor:.1f} {unit}"
    return f"{count:.0f} B"


def duration(seconds: float) -> str:
    if seconds >= 7200:
        return f"{seconds / 3600:.1f} h"
    return f"{seconds / 60:.0f} min" if seconds >= 120 else f"{seconds:.0f} s"


def _comparison(last: Json | None) -> str:
    if last is None:
        return "none yet"
    at = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(last["at"]))
    stale = f"; outdated: {last['stale']}" if last["stale"] else ""
    return f"{'no differences' if last['clean'] else 'differences'} at {at}{stale}"


def _row(database: Json) -> tuple[str, ...]:
    tables = database["tables"]
    lag = "unknown" if database["lag_bytes"] is None else size(database["lag_bytes"])
    lag += f", {database['lag_s']:.1f} s" if database["lag_s"] else ""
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
