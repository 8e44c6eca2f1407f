"""Performs the accident in the restored database, runs the undo as the user will, and names what differs.

The archive is complete by then. So nothing here fails the extraction: an error becomes part of the report.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from psycopg import sql

from failover_agent.errors import AgentError
from primacy.node.backup.extract import files
from primacy.node.backup.extract.request import Restored
from primacy.node.backup.extract.selection import Selection
from primacy.node.backup.extract.undo import after_drop, beside, contents, definitions, losses, script
from primacy.node.backup.extract.undo.definitions import Definitions
from primacy.node.backup.extract.undo.script import EXACT, Script
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common import programs

# As in the user's session on the primary, whose settings the script must not depend on.
OWN_SETTINGS = dict.fromkeys(
    ("search_path", "TimeZone", "DateStyle", "IntervalStyle", "session_replication_role", "event_triggers")
)
ERROR_CHARS = 1000
_UNKNOWN_NAME = re.compile(r"ERROR: .* does not exist")
_LARGE_OBJECTS = {"pg_largeobject": "SELECT loid, pageno, data FROM pg_largeobject"}
# DROP DATABASE refuses both. DROP SUBSCRIPTION would drop the slot on the publisher.
_ALLOW_DROP = """
WITH ordinary AS (UPDATE pg_database SET datistemplate = false WHERE datname = %s RETURNING oid)
DELETE FROM pg_subscription WHERE subdbid IN (TABLE ordinary)
"""


@dataclass(slots=True)
class Outcome:
    is_compared: bool = False  # the load has committed, and `differences` is complete
    error: str = ""
    differences: list[str] = field(default_factory=list)
    notes: dict[str, list[str]] = field(default_factory=dict)


def prepare(restored: Restored, chosen: Selection) -> dict[str, Any]:
    """Write files.SCRIPT unless the archive is the undo, rehearse it, and return the Outcome's fields."""
    outcome = Outcome()
    try:
        if restored.request.as_schema:
            _copy_beside(restored, chosen, outcome)
        elif not chosen.is_whole:
            _undo_drop(restored, chosen, outcome)
        elif restored.request.rehearses:
            _undo_drop_database(restored, chosen, outcome)
    except (AgentError, OSError) as error:
        outcome.error = str(error.args[0] if isinstance(error, AgentError) else error)[:ERROR_CHARS]

    for name in (script.ROWS, script.PARTIAL):  # if the volume is full, the result still needs room
        restored.path(name).unlink(missing_ok=True)
    return asdict(outcome)


def _undo_drop(restored: Restored, chosen: Selection, outcome: Outcome) -> None:
    print("finding what the drop takes along", flush=True)
    rehearses = restored.request.rehearses
    before = Definitions(restored, "before")
    with restored.connect(EXACT) as connection:
        lost = losses.find(connection, chosen)
        tables = lost.of(losses.PG_CLASS) | {table for table, _ in lost.columns}
        sources = contents.of_tables(connection, tables) if rehearses else {}
        measured = contents.measure(connection, sources)

        undo = after_drop.Builder(restored, connection, lost, before).build()
        outcome.notes = undo.notes
        if _write_and_load(restored, connection, undo.script, outcome):
            _compare(restored, before, sources, measured, outcome)


def _copy_beside(restored: Restored, chosen: Selection, outcome: Outcome) -> None:
    print("copying the rows", flush=True)
    with restored.connect(EXACT) as connection:
        copies = beside.build(restored, connection, chosen)
        outcome.notes = {"copies": list(copies.sources)}
        if _write_and_load(restored, connection, copies.script, outcome):
            old = contents.measure(connection, copies.sources)
            new = contents.measure(connection, {copy: f"TABLE {copy}" for copy in copies.sources})
            outcome.differences = list(contents.differences(old, new))
            outcome.is_compared = True


def _undo_drop_database(restored: Restored, chosen: Selection, outcome: Outcome) -> None:
    print("rehearsing the load", flush=True)
    before = Definitions(restored, "before")
    with restored.connect(EXACT) as connection:
        sources = contents.of_tables(connection, chosen.relations) | _LARGE_OBJECTS
        measured = contents.measure(connection, sources)

    *options, other = files.create_options(restored.name)
    with restored.server.connect(other) as connection:
        connection.execute(_ALLOW_DROP, (restored.name,))
        connection.execute(sql.SQL("DROP DATABASE {}").format(sql.Identifier(restored.name)))

    conninfo = restored.server.conninfo(other, OWN_SETTINGS)
    done = restored.run(restored.program("pg_restore"), *options, conninfo, str(restored.path(files.ARCHIVE)))
    outcome.error = _error(done)
    if done.ok:
        _compare(restored, before, sources, measured, outcome)


def _write_and_load(restored: Restored, connection: Connection, undo: Script, outcome: Outcome) -> bool:
    """Return True if the script's transaction was rehearsed, and has committed."""
    path = restored.path(files.SCRIPT)
    undo.write(connection, path)
    if not restored.request.rehearses:
        return False

    print("rehearsing the load", flush=True)
    done = _load(restored)
    if script.COMMITTED not in done.out and _UNKNOWN_NAME.search(done.err):
        # A function of an index or a check may call another without its schema.
        print("rehearsing the load with the database's search_path", flush=True)
        with restored.connect(OWN_SETTINGS) as session:
            ((search_path,),) = session.execute("SHOW search_path").fetchall()
        undo.write(connection, path, f"pg_catalog, {search_path}" if search_path else "pg_catalog")
        done = _load(restored)

    outcome.error = _error(done)
    return script.COMMITTED in done.out


def _load(restored: Restored) -> programs.Finished:
    conninfo = restored.server.conninfo(restored.name, OWN_SETTINGS)
    psql = (
        restored.program("psql"),
        *files.SCRIPT_OPTIONS,
        f"--set={after_drop.IS_DROPPED}=on",
        "-d",
        conninfo,
    )
    pipeline = f"gunzip < {shlex.quote(str(restored.path(files.SCRIPT)))} | {shlex.join(psql)}"
    return restored.run("bash", "-o", "pipefail", "-c", pipeline)


def _error(done: programs.Finished) -> str:
    if done.ok:
        return ""
    start = re.search(r"(ERROR|FATAL|PANIC|error): ", done.err)
    return done.err[start.start() :].strip()[:ERROR_CHARS] if start else done.error_line()


def _compare(
    restored: Restored,
    before: Definitions,
    sources: contents.Sources,
    measured: Mapping[str, contents.Content],
    outcome: Outcome,
) -> None:
    print("comparing with the state before", flush=True)
    after = Definitions(restored, "after")
    with restored.connect(EXACT) as connection:
        encoding = script.encoding_of(connection)
        outcome.differences += definitions.differences(before.by_name(encoding), after.by_name(encoding))
        outcome.differences += contents.differences(measured, contents.measure(connection, sources))
    outcome.is_compared = True
