"""Prints the list of drops, and what an extraction wrote. Each ends with the command to type next."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from itertools import groupby
from pathlib import Path

from primacy.cli.cluster.remote import Json
from primacy.cli.console import hints
from primacy.cli.console.text import note, progress, say
from primacy.node.backup.extract import files, names
from primacy_base.common import units
from primacy_base.common.typed_commands import PARTNER
from primacy_base.common.units import quantity

SHOWN = 10
DEFAULT_PORT = 5432
AS_SUPERUSER = "ssh primary runuser -u postgres --"
BESIDE = ("--as-schema", "recovered")
GUIDE = "docs/how-to/extract.md"
RUNBOOK = "docs/how-to/runbook.md#commits-are-missing-after-a-failover"
WARNINGS = {
    "unlogged": "unlogged tables are empty in every backup",
    "copies": "a switchover is refused until you drop these copies, because they are unlogged",
    "prepared": "prepared transactions had not committed, so their changes are left out",
    "keyless": "rows that have changed since get no values back in these tables, for lack of a primary key",
    "publications": (
        "these publications will send all loaded rows again. Empty the tables on their subscribers first, or"
        " those stop on a duplicate key"
    ),
    "subscriptions": (
        "these subscriptions ignore the loaded tables until ALTER SUBSCRIPTION … REFRESH PUBLICATION"
    ),
}


def drops(listing: Json) -> None:
    period = f"from {_second(listing['since'])} to {_second(listing['until'])} UTC"
    for segment in listing["gaps"]:
        note(f"the archive has a gap from WAL segment {segment} on, whose commits are not listed")
    if others := listing.get("elsewhere"):
        period_there = f"from {others[-1]['since']} to {others[-1]['until'] or 'now'}"
        note(
            f"the list may be incomplete {period_there}, when another server had the clients. Use --to there"
        )
    if not listing["drops"]:
        say(f"No matching DROP or TRUNCATE {period}. To look further back, use --since.")
        return

    rows = [("TIME (UTC)", "ID", "DATABASE", "WHAT")]
    rows += [(_second(one["time"]), one["id"], one["database"], _what(one)) for one in listing["drops"]]
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    for *cells, what in rows:
        say("  ".join([*map(str.ljust, cells, widths), what]))
    say("")
    say(f"Searched {period}. To look further back, use --since.")
    for options in _commands(listing["drops"][-1]):
        what = "the truncated rows" if BESIDE[0] in options else "the last one"
        say(f"To get {what} back: {hints.program()} extract {shlex.join(options)}")


def doubts(warnings: Sequence[str]) -> None:
    for doubt in warnings:
        progress(f"WARNING: {doubt}")
    if warnings:
        progress(
            "A wrong name fails only after the restore. To correct it, press Ctrl-C and repeat the command."
        )


def existing(tables: Sequence[str]) -> None:
    if tables:
        progress(f"WARNING: the undo of a DROP fails while these exist in the cluster: {_some(tables)}")
        progress(f"To repair their rows, press Ctrl-C and add {shlex.join(BESIDE)}. See {GUIDE}.")


def extracted(
    request: Json, dumped: Json, time: str, written: Mapping[str, Path], port: int, in_partner: bool = False
) -> None:
    archive = written[files.ARCHIVE]
    say(f"Wrote {archive} ({units.size(archive.stat().st_size)}) from {dumped['database']} as of {time}.")
    for table, count in dumped["rows"].items():
        say(f"  {table}: {quantity(count, 'row')}")
    for warning in dumped.get("warnings", ()):
        progress(f"WARNING: {warning}")
    if dependents := written.get(files.DEPENDENTS):
        what = f"{quantity(dumped['views'], 'view')} and {quantity(dumped['foreign_keys'], 'foreign key')}"
        say(f"Wrote {dependents} with {what}. It is needed only if you load the archive by hand.")

    undo = dumped["undo"]
    found = dumped | undo["notes"]
    script = written.get(files.SCRIPT)
    if script:
        contents = [name for kind in ("copies", "relations", "columns") for name in found.get(kind, ())]
        size = units.size(script.stat().st_size)
        say(f"Wrote {script} ({size}), for {_some(contents) or 'the definitions'}.")
    for field, text in WARNINGS.items():
        if found.get(field):
            note(f"{text}: {_some(found[field])}")

    program = f"primacy -i {PARTNER}" if in_partner else hints.program()
    on_primary = f"{program} {AS_SUPERUSER}"
    at_port = [] if port == DEFAULT_PORT else ["-p", str(port)]
    if script:
        _rehearsal(undo)
        psql = shlex.join(["psql", *at_port, *files.SCRIPT_OPTIONS, "-d", _dbname(dumped["database"])])
        command = shlex.join(["bash", "-o", "pipefail", "-c", f"gunzip | {psql}"])
        say(f"To {_purpose(request, time)}: {on_primary} {command} < {shlex.quote(str(script))}")
    elif dumped["is_whole"]:
        _rehearsal(undo)
        command = shlex.join(["pg_restore", *at_port, *files.create_options(dumped["database"])])
        say(f"To undo DROP DATABASE: {on_primary} {command} < {shlex.quote(str(archive))}")
    else:
        note(f"no script could be written, so only the archive can be loaded: {undo['error']}")

    if request.get("diverged"):
        say(f"To bring the lost rows back into the live tables, follow {RUNBOOK}.")
    elif request["as_schema"]:
        say(f"Then repair the live tables from the copies, as {GUIDE} shows.")
    elif not request["replaces"]:
        say(f"After TRUNCATE, DELETE or UPDATE, or if the name exists again, see {GUIDE}.")


def _rehearsal(undo: Json) -> None:
    """Every difference is printed, because there is no other list."""
    if undo["error"]:
        when = "after its commit" if undo["is_compared"] else "and the load may fail in the same way"
        note(f"the rehearsal failed, {when}: {undo['error']}")
    elif not undo["is_compared"]:
        say("The load was not rehearsed.")
    elif not undo["differences"]:
        say("Rehearsed: after the load, everything that was compared is as at the target time.")

    if undo["differences"]:
        say(f"Rehearsed: after the load, {quantity(len(undo['differences']), 'difference')} will remain:")
    for difference in undo["differences"]:
        say(f"  {difference}")


def _purpose(request: Json, time: str) -> str:
    if request["as_schema"]:
        return "load the old rows beside the live ones"
    if request["replaces"]:
        return f"replace the live objects, and lose what was written to them after {time}"
    return "undo a DROP"


def _what(drop: Json) -> str:
    groups = groupby(drop["objects"], lambda one: f"{one['action']} {one['kind']}")
    return "; ".join(f"{what} {_some([one['name'] for one in same])}" for what, same in groups)


def _commands(drop: Json) -> list[list[str]]:
    """Return the options that extract what a commit lost. Without any names, that is the whole database."""
    target = ["--before", drop["id"], "--database", drop["database"] or "NAME"]
    if any(one["kind"] in ("database", "files") for one in drop["objects"]):
        return [target]

    schemas = {names.parsed(one["name"]) for one in drop["objects"] if one["kind"] == "schema"}
    dropped: list[str] = []
    truncated: list[str] = []
    for one in drop["objects"]:
        if one["kind"] == "schema" or names.parsed(one["name"])[:1] not in schemas:
            options = truncated if one["action"] == "truncated" else dropped
            options += [f"--{one['kind']}" if one["kind"] in ("schema", "column") else "--table", one["name"]]

    commands = [[*target, *dropped]] if dropped else []
    return commands + ([[*target, *truncated, *BESIDE]] if truncated else [])


def _dbname(name: str) -> str:
    """Return the value of -d, which libpq takes for a connection string if it looks like one."""
    if "=" in name or "://" in name:
        name = "dbname='" + re.sub(r"(['\\])", r"\\\1", name) + "'"
    return name


def _second(time: str) -> str:
    return time[:19].replace("T", " ")


def _some(items: Sequence[str]) -> str:
    return ", ".join(items[:SHOWN]) + (f" and {len(items) - SHOWN} more" if len(items) > SHOWN else "")
