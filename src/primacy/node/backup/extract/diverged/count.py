"""`primacy-node count-diverged REQUEST`: counts what a rewind is about to discard.

The agent runs it before pg_rewind, because only then do the catalogs and the WAL before the fork exist. So it
has time limits. Past them it still counts every commit, and says that the rows are incomplete.
"""

from __future__ import annotations

import contextlib
import json
import shlex
import struct
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from failover_agent.core.replication import lsn
from primacy.node.backup import wal_gaps
from primacy.node.backup.extract import drops, names
from primacy.node.backup.extract.diverged import waldump
from primacy.node.backup.extract.diverged.catalogs import STALL, Catalogs, Table
from primacy.node.backup.extract.diverged.kept import KeptWal
from primacy.node.backup.extract.diverged.waldump import Tally
from primacy_base.common import programs
from primacy_base.common.postgres_versions import FormatUnknown

NO_END = 1 << 64
ROWS_S = 10.0  # for the WAL after the fork
EARLIER_ROWS_S = 2.0  # for the beginnings of transactions that committed after it
DROPS_S = 3.0
DROPS_EARLIER_SEGMENTS = 4  # their page images have the names of what was dropped
MOST_NAMED = 5  # tables in a command; for more, it names their schemas
STATISTICS = ("pg_statistic", "pg_statistic_ext_data")  # autovacuum commits these


@dataclass(frozen=True, slots=True)
class Request:
    place: str
    wal_dir: str
    timeline: int
    fork: int
    end: int
    version: int
    pg_waldump: str
    single_user: Sequence[str]  # the command line, without the database
    user: str


def count(request: Request) -> dict[str, Any]:
    """Return the fields of `lost` in diverged.json. Raises OSError and TookTooLong."""
    kept = KeptWal(Path(request.place), request.timeline, request.fork, request.end)
    segments = kept.segments(Path(request.wal_dir))
    with tempfile.TemporaryDirectory() as directory:
        tally, is_complete = _Wal(request.pg_waldump, kept, segments, Path(directory)).tally()

    catalogs = Catalogs(request.single_user, request.user)
    if tally.rows:
        catalogs.read([relation for relation, _ in tally.rows.most_common()], tally.oldest_xid)

    rows: Counter[tuple[int, Table | int]] = Counter()  # by database; a dropped table is only a filenode
    of_rows: set[int] = set()
    of_catalogs: dict[int, set[tuple[str, str]]] = {}  # by commit: database and catalog
    for (database, filenode), commits in tally.writers.items():
        table = catalogs.table((database, filenode))
        if table is None or not _is_internal(table):
            rows[database, table or filenode] += tally.rows[database, filenode]
            of_rows |= commits
        elif table.kind != "t" and table.name not in STATISTICS:
            for commit in commits:
                of_catalogs.setdefault(commit, set()).add((catalogs.databases.get(database, ""), table.name))

    found = list(_drops(kept, segments, catalogs, request.version)) if of_catalogs else []
    ddl = _ddl(tally, catalogs, found, of_catalogs)
    transactions = of_rows | of_catalogs.keys() if is_complete else set(tally.commits.values())
    return {
        "transactions": len(transactions),
        "tables": [{"table": _name(catalogs, *key), "rows": number} for key, number in rows.most_common()],
        "ddl": ddl,
        "is_complete": is_complete,
        "commands": _commands(kept, catalogs, rows, {one["database"] for one in ddl}),
    }


class _Wal:
    """Consecutive segments. They are linked under one timeline's names, because pg_waldump follows none."""

    def __init__(self, program: str, kept: KeptWal, segments: Mapping[int, Path], links: Path) -> None:
        self._program = program
        self._kept = kept
        self._size = kept.segment_bytes()
        self._links = links
        self._numbers = list(segments)
        if kept.fork // self._size not in segments:
            raise FileNotFoundError(f"{kept.path} lacks WAL between the fork and {lsn.show(kept.end)}")
        for number, path in segments.items():
            (links / self._name(number)).symlink_to(path)

    def tally(self) -> tuple[Tally, bool]:
        """Return what was committed after the fork, and whether all its records were read."""
        fork = self._kept.fork
        tally = Tally()
        for record in self._records(fork, NO_END, "--rmgr=Transaction"):
            tally.add_commit(record)
        if not tally.commits:
            if not list(self._records(fork, NO_END, "--limit=1")):
                raise OSError(f"pg_waldump finds no record at {lsn.show(fork)} in {self._kept.path}")
            return tally, True

        if not self._add(tally, fork, NO_END, time.monotonic() + ROWS_S):
            return tally, False

        deadline = time.monotonic() + EARLIER_ROWS_S
        for start in reversed(range(self._numbers[0] * self._size, fork, self._size)):
            if tally.has_beginning:
                break
            if not self._add(tally, start, min(start + self._size, fork), deadline):
                return tally, False
        return tally, tally.has_beginning

    def _add(self, tally: Tally, start: int, end: int, deadline: float) -> bool:
        """False if the time was up before the end."""
        with contextlib.closing(self._records(start, end)) as records:
            for record in records:
                if time.monotonic() > deadline:
                    return False
                tally.add(record)
        return True

    def _records(self, start: int, end: int, *options: str) -> Generator[waldump.Record]:
        """Yield those that begin in a range. With --end, pg_waldump would omit one that crosses it."""
        names = (self._name(start // self._size), self._name(self._numbers[-1]))
        argv = (self._program, f"--path={self._links}", f"--start={lsn.show(start)}", *options, *names)
        with contextlib.closing(programs.lines(argv, timeout_s=STALL)) as lines:
            for record in waldump.records(lines):
                if record.lsn >= end:
                    return
                yield record

    def _name(self, number: int) -> str:
        return wal_gaps.name_of(self._kept.timeline, number, self._size)


def _is_internal(table: Table) -> bool:
    return table.kind == "t" or table.schema == "pg_catalog"


def _name(catalogs: Catalogs, database: int, table: Table | int) -> str:
    if isinstance(table, int):
        return f"{database}/{table}"
    return f"{catalogs.databases[database]}.{table.schema}.{table.name}"


def _drops(
    kept: KeptWal, segments: Mapping[int, Path], catalogs: Catalogs, version: int
) -> Iterator[drops.Drop]:
    """Yield what was dropped or truncated after the fork, as far as it is found in time."""
    first = kept.fork // kept.segment_bytes() - DROPS_EARLIER_SEGMENTS
    paths = [path for number, path in segments.items() if number >= first]
    deadline = time.monotonic() + DROPS_S
    with contextlib.suppress(FormatUnknown, struct.error, LookupError):  # the catalogs are named instead
        finder = drops.Finder(version, catalogs.rewritten(), catalogs.look_up)
        for index in range(len(paths)):
            if time.monotonic() < deadline:
                finder.read(map(kept.content, paths[index:]))
        yield from (drop for drop in finder.drops() if drop.before_lsn >= kept.fork)


def _ddl(
    tally: Tally,
    catalogs: Catalogs,
    found: Sequence[drops.Drop],
    of_catalogs: Mapping[int, set[tuple[str, str]]],
) -> list[dict[str, str]]:
    """Name what was dropped, truncated, created or altered. Of any other commit, name its catalogs."""
    entries = [(loss.action, loss.kind, drop.database, loss.name) for drop in found for loss in drop.losses]
    truncated = {
        (database, names.parsed(name)) for action, _, database, name in entries if action == "truncated"
    }
    defined = [one for one in catalogs.defined if one.xid in tally.commits]
    entries += sorted(
        ("created or altered", one.kind, one.database, one.name)
        for one in defined
        if (one.database, names.parsed(one.name)) not in truncated
    )

    named = {drop.before_lsn for drop in found} | {tally.commits[one.xid] for one in defined}
    others = {catalog for commit in of_catalogs.keys() - named for catalog in of_catalogs[commit]}
    entries += [("changed", "catalog", *catalog) for catalog in sorted(others)]
    fields = ("action", "kind", "database", "name")
    return [dict(zip(fields, entry, strict=True)) for entry in dict.fromkeys(entries)]


def _commands(
    kept: KeptWal, catalogs: Catalogs, rows: Counter[tuple[int, Table | int]], with_ddl: set[str]
) -> list[str]:
    """Return the command that extracts the loss, for each database."""
    tables: dict[str, list[Table]] = {}
    for (database, table), _ in rows.most_common():
        if isinstance(table, Table) and table.kind == "r":
            tables.setdefault(catalogs.databases[database], []).append(table)
    for name in sorted(with_ddl.intersection(catalogs.databases.values())):
        tables.setdefault(name, [])

    commands = []
    for name, changed in tables.items():
        chosen = [("--table", names.shown((table.schema, table.name))) for table in changed]
        if len(chosen) > MOST_NAMED:
            chosen = sorted({("--schema", drops.quoted(table.schema)) for table in changed})
        words = ["primacy", "extract", "--diverged", kept.path.name, "--database", name]
        words += [word for option in chosen for word in option]
        commands.append(shlex.join([*words, "--as-schema", "recovered"] if chosen else words))
    return commands


def main() -> dict[str, Any]:
    try:
        return count(Request(**json.loads(sys.argv[1])))
    except (OSError, programs.TookTooLong) as error:
        return {"unreadable": str(error)}
