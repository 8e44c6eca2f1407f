"""Finds the commits that dropped or truncated something, by their changes to the system catalogs. Pure.

The layouts are those of `catalog_rows.CHECKED_VERSIONS`. All four catalogs begin with an OID and a name.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from primacy.node.backup.extract.catalog_rows import (
    PG_ATTRIBUTE,
    PG_CLASS,
    PG_DATABASE,
    PG_NAMESPACE,
    UNKNOWN,
    CatalogRows,
    Change,
)
from primacy.node.backup.restore import wal_records
from primacy.node.backup.restore.wal_records import PageRecord, Record
from primacy_base.common import quoting

KINDS = {
    "r": "table",
    "p": "partitioned table",
    "m": "materialized view",
    "v": "view",
    "S": "sequence",
    "f": "foreign table",
}
ORDER = ("database", "schema", "partitioned table", "table", "column")  # the other kinds follow
DROPPED_COLUMN = "........pg.dropped."
INVALID_DATABASE = -2  # as datconnlimit
PUBLIC = 2200  # the schema's OID

# Returns the name and the schema's OID of an object that still exists, by catalog, database and OID.
LookUp = Callable[[int, int, int], tuple[str, int] | None]


@dataclass(frozen=True, slots=True)
class Loss:
    action: str  # dropped or truncated; removed, if the WAL does not tell which
    kind: str
    name: str  # as in SQL


@dataclass(frozen=True, slots=True)
class Drop:
    time_us: int
    before_lsn: int  # up to which the WAL can be replayed without the loss
    database: str  # empty if it is not known
    losses: Sequence[Loss]


@dataclass(frozen=True, slots=True)
class _Relation:
    name: str
    schema: int
    filenode: int
    tablespace: int
    pages: int
    is_temporary: bool
    kind: str  # empty for an index, a TOAST table or a type


class Finder:
    """Reads consecutive WAL segments, oldest first."""

    def __init__(self, major_version: int, rewritten: Mapping[tuple[int, int], int], look_up: LookUp) -> None:
        self._major_version = major_version
        self._rows = CatalogRows(major_version, rewritten)
        self._look_up = look_up
        self._open: dict[int, list[Change]] = {}  # by transaction
        self._commits: list[tuple[Record, list[Change]]] = []
        self._deleted: dict[tuple[int, int, int], bytes] = {}  # by catalog, database and OID
        self._invalid_from: dict[int, int] = {}  # the LSN, by database

    def read(self, segments: Iterator[bytes]) -> None:
        """Read the first segment. The others only complete its last record."""
        for record in wal_records.read_with_pages(segments, self._rows.filenodes):
            if isinstance(record, PageRecord):
                self._replay(record)
            elif self._open or record.removes_files:
                changes = [change for xid in record.xids for change in self._open.pop(xid, ())]
                if record.kind == "commit":
                    self._commit(record, sorted(changes, key=lambda change: change.lsn))

    def drops(self) -> list[Drop]:
        """Return what was found, oldest first."""
        candidates = (self._drop(commit, changes) for commit, changes in self._commits)
        return [drop for drop in candidates if drop.losses]

    def _replay(self, record: PageRecord) -> None:
        change = self._rows.replay(record)
        if change is None:
            return
        if not change.is_in_place:
            self._open.setdefault(record.xid, []).append(change)
        elif change.catalog == PG_DATABASE and change.new:
            (limit,) = struct.unpack_from("<i", change.new, 80 if self._major_version >= 15 else 208)
            if limit == INVALID_DATABASE:
                self._invalid_from.setdefault(_oid(change.new), change.lsn)

    def _commit(self, commit: Record, changes: list[Change]) -> None:
        losing = [change for change in changes if self._may_lose(change)]
        for change in losing:
            if change.old and change.new is None:
                self._deleted[change.catalog, change.database, _oid(change.old)] = change.old
        if losing or commit.removes_files:
            kept = [change for change in changes if change.catalog == PG_CLASS or self._may_lose(change)]
            self._commits.append((commit, kept))

    def _may_lose(self, change: Change) -> bool:
        if change.catalog == PG_ATTRIBUTE:
            return _name(change.new or UNKNOWN).startswith(DROPPED_COLUMN)
        if change.new is not None or not change.old:
            return False
        return change.catalog != PG_CLASS or not self._relation(change.old).is_temporary

    def _drop(self, commit: Record, changes: Sequence[Change]) -> Drop:
        database = changes[0].database if changes else 0
        before_lsn = commit.lsn
        relations = [change for change in changes if change.catalog == PG_CLASS]
        losses = list(self._lost_relations(database, relations))

        for change in changes:
            if not change.old:
                continue
            name = quoted(_name(change.old))
            if change.catalog == PG_DATABASE:  # it is marked invalid and removed before the commit
                database = _oid(change.old)
                before_lsn = self._invalid_from.get(database, change.lsn)
                losses.append(Loss("dropped", "database", name))
            elif change.catalog == PG_NAMESPACE:
                losses.append(Loss("dropped", "schema", name))
            elif change.catalog == PG_ATTRIBUTE:
                table = self._find(PG_CLASS, database, _oid(change.old))
                if table:
                    losses.append(Loss("dropped", "column", f"{self._qualified(database, *table)}.{name}"))

        if commit.removes_files and (not relations or any(one.old == UNKNOWN for one in relations)):
            losses.append(Loss("removed", "files", "of an unknown relation"))

        losses.sort(key=lambda loss: ((*ORDER, loss.kind).index(loss.kind), loss.kind, loss.name))
        database_row = self._find(PG_DATABASE, 0, database)
        return Drop(commit.time_us, before_lsn, database_row[0] if database_row else "", losses)

    def _lost_relations(self, database: int, changes: Sequence[Change]) -> Iterator[Loss]:
        """Yield the losses under the names that the relations had before the transaction."""
        originals: dict[int, bytes | None] = {}
        actions: dict[int, str] = {}
        # VACUUM FULL, CLUSTER and ALTER TABLE fill a table of this name, and exchange the files.
        created = (self._relation(change.new) for change in changes if change.new and change.old is None)
        rewritten = {relation.filenode for relation in created if relation.name.startswith("pg_temp_")}
        for change in changes:
            row = change.old or change.new
            if not row:
                continue

            oid = _oid(row)
            originals.setdefault(oid, change.old)
            if change.new is None:
                actions[oid] = "dropped"
            elif change.old and change.new and self._truncates(change.old, change.new, rewritten):
                actions[oid] = "truncated"

        for oid, action in actions.items():
            original = originals[oid]
            relation = self._relation(original) if original else None
            if relation and relation.kind and not relation.is_temporary:
                yield Loss(action, relation.kind, self._qualified(database, relation.name, relation.schema))

    def _truncates(self, old_row: bytes, new_row: bytes, rewritten: set[int]) -> bool:
        old = self._relation(old_row)
        new = self._relation(new_row)
        has_new_file = new.filenode != old.filenode and new.tablespace == old.tablespace
        return new.kind == "table" and has_new_file and new.pages == 0 and new.filenode not in rewritten

    def _relation(self, row: bytes) -> _Relation:
        schema, filenode, tablespace, pages = struct.unpack_from("<68xI16xIIi", row)
        persistence, kind = struct.unpack_from("cc", row, 118 if self._major_version >= 18 else 114)
        known_kind = KINDS.get(kind.decode("latin-1"), "")
        return _Relation(_name(row), schema, filenode, tablespace, pages, persistence == b"t", known_kind)

    def _find(self, catalog: int, database: int, oid: int) -> tuple[str, int] | None:
        if row := self._deleted.get((catalog, database, oid)):
            return _name(row), self._relation(row).schema if catalog == PG_CLASS else 0
        return self._look_up(catalog, database, oid)

    def _qualified(self, database: int, name: str, schema: int) -> str:
        if schema_row := self._find(PG_NAMESPACE, database, schema):
            return f"{quoted(schema_row[0])}.{quoted(name)}"
        return f"public.{quoted(name)}" if schema == PUBLIC else quoted(name)


def quoted(name: str) -> str:
    """Return an identifier in double quotes, unless it is plain."""
    return name if re.fullmatch(r"[a-z_][a-z0-9_]*", name) else quoting.identifier(name)


def _oid(row: bytes) -> int:
    return int.from_bytes(row[:4], "little")


def _name(row: bytes) -> str:
    return row[4:68].partition(b"\0")[0].decode(errors="backslashreplace")
