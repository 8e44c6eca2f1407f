"""Restores the backups on the temporary instance, and dumps a database or some of its tables.

The server is `new_cluster`'s: it has no TCP port, archiver, subscription workers or preloaded libraries.
"""

from __future__ import annotations

import hashlib
import os
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from psycopg import sql

from failover_agent.errors import AgentError, PostgresFailed, RestoreFailed
from primacy.node.backup.extract import names, selection
from primacy.node.backup.extract.diverged import last_state
from primacy.node.backup.extract.files import ARCHIVE, DEPENDENTS, SCRIPT
from primacy.node.backup.extract.request import Request, Restored
from primacy.node.backup.extract.selection import WITH_DESCENDANTS, Selection
from primacy.node.backup.extract.undo import rehearsal
from primacy.node.backup.restore import new_cluster
from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy_base.common import migration_remains, progress
from primacy_base.common.database_names import IS_READABLE
from primacy_base.common.errors import Failure

DATABASES = f"SELECT datname, datconnlimit = -2, datallowconn FROM pg_database WHERE {IS_READABLE}"  # noqa: S608
PREPARED = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
# pg_dump takes its patterns in the database's encoding. It reads the quotes of a name as SQL does.
PATTERNS = {
    "--table": "SELECT convert_to(unnest(%(oids)s::oid[])::regclass::text, getdatabaseencoding())",
    "--schema": "SELECT convert_to(unnest(%(oids)s::oid[])::regnamespace::text, getdatabaseencoding())",
}
TABLES = (
    "SELECT oid::regclass::text FROM pg_class WHERE oid = ANY (%(oids)s::oid[]) AND relkind IN ('r', 'p')"
)
UNLOGGED = f"{TABLES} AND relpersistence = 'u'"
UNLOGGED_SEQUENCES = (
    "SELECT pg_relation_filepath(oid) FROM pg_class WHERE (relkind, relpersistence) = ('S', 'u')"
)
EXTENSIONS = "SELECT quote_ident(extname) FROM pg_extension WHERE extnamespace = ANY (%(oids)s::oid[])"
FOREIGN_KEYS = """
SELECT format('ALTER TABLE %%s ADD CONSTRAINT %%I %%s;',
              conrelid::regclass, conname, pg_get_constraintdef(oid))
  FROM pg_constraint
 WHERE contype = 'f' AND conparentid = 0
   AND confrelid = ANY (%(oids)s::oid[]) AND conrelid <> ALL (%(oids)s::oid[])
"""
VIEWS = """
WITH RECURSIVE tree (oid) AS (
    SELECT unnest(%(oids)s::oid[])
     UNION
    SELECT ev_class FROM tree
      JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = tree.oid
      JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND objid = r.oid AND rulename = '_RETURN')
SELECT oid FROM tree WHERE oid <> ALL (%(oids)s::oid[])
"""


def run(request: Request) -> dict[str, Any]:
    """Write ARCHIVE, and the other files that apply. Returns what they contain. Raises AgentError."""
    try:
        return _restore(request, f"--db-include={request.database}")
    except (PostgresFailed, RestoreFailed):  # it may have been created, renamed or replaced since the backup
        print("the database cannot be restored alone from this backup: restoring all databases", flush=True)
        return _restore(request)


def write_files(request: Request, server: PrivateServer, activity: progress.Sign) -> dict[str, Any]:
    """Do the work on the restored server, whose data it changes. Raises AgentError."""
    restored = Restored(request, server, _open_database(server, request.database), activity)
    warnings = list(migration_remains.remove(server.ask, PostgresFailed, keeps_role=True, only=restored.name))
    with restored.connect() as connection:
        chosen = selection.select(connection, request)
        dumped = _Dump(restored, connection, chosen).write()
    undo = rehearsal.prepare(restored, chosen)

    paths = map(restored.path, (ARCHIVE, SCRIPT, DEPENDENTS))
    written = {path.name: described(path) for path in paths if path.exists()}
    return dumped | {"database": restored.name, "undo": undo, "warnings": warnings, "files": written}


def _restore(request: Request, *options: str) -> dict[str, Any]:
    restore = new_cluster.Request(
        bin_dir=request.bin_dir,
        data_dir=f"{request.directory}/data",
        config=request.config,
        cluster=request.stanza,
        target=request.target,
        allow_invalid=True,  # only one database matters
        options=(f"--tablespace-map-all={request.directory}/tablespaces", *options),
        user=request.user,
    )

    result: dict[str, Any] = {}

    def read(server: PrivateServer, activity: progress.Sign) -> dict[str, Any]:
        result.update(write_files(request, server, activity))
        return {}

    try:
        if request.diverged:
            last_state.Restore(restore, read, Path(request.diverged)).run()
        else:
            new_cluster.NewCluster(restore, read).run()
    except AgentError:
        if not result:  # a rehearsal that fills the volume crashes the server, but the archive is complete
            raise
    return result


def _open_database(server: PrivateServer, typed: str) -> str:
    """Return the database's name, once it accepts connections."""
    with server.connect("postgres") as connection:
        states: dict[names.Name, Any] = {row[:1]: row[1:] for row in connection.execute(DATABASES)}
        name, *others = names.matching("database", typed, states)
        if others:
            raise Failure("NotFoundAtTarget", f"{typed!r} matches several databases", "Name only one.")

        is_invalid, allows_connections = states[name]
        if is_invalid:
            message = f"the database {typed!r} was being dropped at the target time"
            raise Failure("NotFoundAtTarget", message, "Use --before with an ID of `primacy extract --list`.")
        if not allows_connections:  # as is common just before DROP DATABASE
            allow = sql.SQL("ALTER DATABASE {} ALLOW_CONNECTIONS true")
            connection.execute(allow.format(sql.Identifier(*name)))
    return name[0]


@dataclass(frozen=True, slots=True)
class _Dump:
    restored: Restored
    connection: Connection
    chosen: Selection

    def write(self) -> dict[str, Any]:
        prepared = [gid for (gid,) in self.connection.execute(PREPARED)]
        for gid in prepared:  # pg_dump would wait for their locks forever
            self.connection.execute(sql.SQL("ROLLBACK PREPARED {}").format(gid))
        self._reset_unlogged_sequences()

        print("dumping", flush=True)
        restored = self.restored
        restored.pg_dump(ARCHIVE, "--format=custom", *self._archive_options())
        print("checking the archive", flush=True)
        restored.require(restored.program("pg_restore"), "--file", os.devnull, str(restored.path(ARCHIVE)))

        unlogged = self._column(UNLOGGED, self.chosen.relations)
        rows = {}
        for oid in self.chosen.named_tables:
            for table in self._column(TABLES, [oid]):
                rows[table] = self._count(oid)

        is_whole = self.chosen.is_whole
        dependents = self._write_dependents([] if is_whole else self.chosen.relations)
        return {"is_whole": is_whole, "prepared": prepared, "unlogged": unlogged, "rows": rows, **dependents}

    def _reset_unlogged_sequences(self) -> None:
        """Repeat the recovery's reset, which copies an empty page if the WAL has created the sequence."""
        if paths := [path for (path,) in self.connection.execute(UNLOGGED_SEQUENCES)]:
            self.connection.execute("CHECKPOINT")  # writes the init forks
            for path in paths:
                data_dir = self.restored.server.data_dir
                shutil.copyfile(data_dir / f"{path}_init", data_dir / path)

    def _archive_options(self) -> list[str]:
        """With --table, pg_dump ignores --schema. So beside a table, a schema is only its relations."""
        if self.chosen.named_tables:
            return self._options("--table", self.chosen.relations)
        return self._options("--schema", self.chosen.schemas) + self._extension_options(self.chosen.schemas)

    def _write_dependents(self, oids: list[int]) -> dict[str, Any]:
        """Write the views and foreign keys that refer to the archive's tables, for those who load that."""
        if views := self._column(VIEWS, oids):
            self.restored.pg_dump(DEPENDENTS, *self._options("--table", views))
        if keys := self._column(FOREIGN_KEYS, oids):
            with self.restored.path(DEPENDENTS).open("a", encoding="utf-8") as script:
                print("SET client_encoding = 'UTF8';", *keys, sep="\n", file=script)
        return {"views": len(views), "foreign_keys": len(keys)}

    def _count(self, oid: int) -> int:
        """Count a table's rows. Those of a foreign partition are on another server, and are not dumped."""
        total = 0
        for table in self._column(TABLES, self._column(WITH_DESCENDANTS, [oid])):
            query = sql.SQL("SELECT count(*) FROM ONLY {}").format(sql.SQL(table))  # quoted by the server
            total += self.connection.execute(query).fetchall()[0][0]
        return total

    def _extension_options(self, schemas: list[int]) -> list[str]:
        """Return the options for the extensions in these schemas, which --schema leaves out."""
        extensions = self._column(EXTENSIONS, schemas)
        if extensions and self.connection.info.server_version < 140000:
            print(f"WARNING: the archive lacks the extensions {', '.join(extensions)}", flush=True)
            return []
        return [f"--extension={name}" for name in extensions]

    def _column(self, query: str, oids: list[int]) -> list[Any]:
        return selection.values(self.connection, query, oids)

    def _options(self, option: str, oids: list[int]) -> list[str]:
        return [f"{option}={os.fsdecode(pattern)}" for pattern in self._column(PATTERNS[option], oids)]


def described(path: Path) -> dict[str, Any]:
    with path.open("rb") as file:
        return {"bytes": path.stat().st_size, "sha256": hashlib.file_digest(file, "sha256").hexdigest()}
