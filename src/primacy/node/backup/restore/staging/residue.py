"""Removes old values from a copy's files: dead rows, index entries, statistics, WAL and logs."""

from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import NamedTuple

import psycopg

from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy.node.backup.restore.staging.errors import described, masking_failed
from primacy.node.backup.restore.staging.masking import OWN_SETTINGS, Masked
from primacy_base.common import files

# A recycled segment keeps its old contents, and a worker's snapshot would keep dead rows.
SERVER_SETTINGS = {"wal_recycle": "off", "wal_keep_size": 0, "autovacuum": "off"}
SHOWN_FROM_BYTES = 1 << 30
# ANALYZE samples the shared catalogs in every database.
_WITH_PASSWORDS = [
    *("pg_authid", "pg_subscription", "pg_user_mapping", "pg_foreign_server", "pg_foreign_data_wrapper"),
    *("pg_db_role_setting", "pglogical.node_interface", "pg_statistic"),
]
# The smallest first, because each may make room for the next.
_RELATIONS = """
SELECT oid, oid::regclass::text, relkind = 'r', pg_relation_size(oid) FROM pg_class
 WHERE relkind IN ('r', 'm', 'p') AND relpersistence <> 't' AND (%s OR oid::regclass::text = ANY (%s))
 ORDER BY 4
"""
# ANALYZE keeps the samples of an emptied table. Before PostgreSQL 15, ANALYZE and the planner need a row for
# each statistics object.
_FORGET_ALL = """
DELETE FROM pg_statistic; DELETE FROM pg_statistic_ext_data;
INSERT INTO pg_statistic_ext_data (stxoid)
SELECT oid FROM pg_statistic_ext WHERE current_setting('server_version_num')::int < 150000
"""
_FILES = """
SELECT oid, ARRAY(SELECT pg_relation_filenode(c.oid) FROM pg_class c)
  FROM pg_database WHERE datname = current_database()
"""
_RELATION_FILE = re.compile(r"(\d+)(_[a-z]+)?(\.\d+)?")
_OF_THE_SERVER = re.compile(rb"[\d:. -]+\S+ \[\d+\] (LOG|FATAL|PANIC):  ")  # a session's prefix is longer
_REWRITE_HINT = (
    "The volume needs room for a second copy of this table. If an index calls a function that needs a"
    " search_path or a preloaded library, let the script alter the function or drop the index."
)


class _Relation(NamedTuple):
    oid: int
    name: str
    is_table: bool
    size_bytes: int

    @property
    def qualified_name(self) -> str:
        return self.name if "." in self.name else f"pg_catalog.{self.name}"


def rewrite(server: PrivateServer, database: str, masked: Masked | None) -> list[str]:
    """Rewrite all tables of a masked database, or else those that had passwords. Returns warnings."""
    print(f"removing old row versions from {database}", flush=True)
    with server.connect(database) as connection:
        rows = connection.execute(_RELATIONS, (masked is not None, _WITH_PASSWORDS))
        relations = [_Relation(*row) for row in rows]

        # First, so that the rewrite of pg_statistic drops the old samples too.
        if masked:
            connection.execute(_FORGET_ALL)
        else:
            oids = [relation.oid for relation in relations]
            connection.execute("DELETE FROM pg_statistic WHERE starelid = ANY (%s::oid[])", (oids,))

    warnings: list[str] = []
    with server.connect(database, OWN_SETTINGS) as connection:
        for relation in relations:
            if relation.size_bytes >= SHOWN_FROM_BYTES:
                print(f"rewriting {relation.name}", flush=True)
            if relation.is_table:
                warnings += _vacuum(connection, database, relation, masked)
            warnings += _analyze(connection, relation)
    return warnings


def _vacuum(connection: Connection, database: str, table: _Relation, masked: Masked | None) -> list[str]:
    """Rewrite a table, since a plain VACUUM leaves old values in its pages. Raises RestoreFailed."""
    try:
        connection.execute(f"VACUUM FULL {table.qualified_name}")
    except psycopg.Error as error:
        why = f"VACUUM FULL {table.name}: {described(error)}"
        is_unchanged = masked is not None and table.name in masked.unchanged
        if not is_unchanged or table.name in _WITH_PASSWORDS:
            raise masking_failed(database, why, _REWRITE_HINT) from None
        return [f"a table that is not masked keeps its old row versions: {why}"]
    return []


def _analyze(connection: Connection, relation: _Relation) -> list[str]:
    try:
        connection.execute(f"ANALYZE {relation.qualified_name}")
    except psycopg.Error as error:  # as with a foreign partition
        return [f"{relation.name} has no statistics: {described(error)}"]
    return []


def orphaned_files(server: PrivateServer, database: str) -> list[Path]:
    """Return the files of no relation. A transaction that was open at the target time leaves them."""
    with server.connect(database) as connection:
        ((oid, filenodes),) = connection.execute(_FILES).fetchall()
    used = set(filenodes)

    orphans = []
    for directory in (server.data_dir / "base", *tablespaces(server.data_dir)):
        for path in directory.glob(f"{oid}/*"):
            match = _RELATION_FILE.fullmatch(path.name)
            if match and int(match[1]) not in used:
                orphans.append(path)
    return orphans


def tablespaces(data_dir: Path) -> list[Path]:
    """Return the tablespaces' directories of this major version; others may share their locations."""
    version = (data_dir / "PG_VERSION").read_text().strip()
    return list(data_dir.glob(f"pg_tblspc/*/PG_{version}_*"))


def begin_segment(server: PrivateServer) -> str:
    """Continue the WAL in a new segment, and return its name."""
    with server.connect("postgres") as connection:
        connection.execute("SELECT pg_switch_wal()")
        connection.execute("CHECKPOINT")
    return str(server.row("SELECT redo_wal_file FROM pg_control_checkpoint()")[0])


def remove_wal_and_logs(data_dir: Path, first_segment: str) -> None:
    """Remove the earlier WAL, and what the source has logged, after a clean shutdown."""
    for path in list(data_dir.glob("pg_wal/**/*")):
        is_needed = re.match("[0-9A-F]{24}(?!\\w)", path.name) and path.name >= first_segment
        if path.is_file() and not is_needed and ".history" not in path.name:
            path.unlink()

    # The restore prefetches WAL into pgsql_tmp. pg_stat_statements keeps the texts of statements.
    for name in ("base/pgsql_tmp", "log", "pg_log", "pg_stat/pg_stat_statements.stat"):
        path = data_dir / name
        if path.is_dir():
            shutil.rmtree(path)
        path.unlink(missing_ok=True)


def remove_sessions_from_log(server: PrivateServer) -> None:
    """Keep only the server's own lines, which tell of a crash or a full volume."""
    with server.log.open("rb") as log:
        kept = b"".join(filter(_OF_THE_SERVER.match, log))
    files.write_durably(server.log, kept, owner=server.user)
