"""What a cluster holds, by pg_dumpall, and in what two such dumps differ."""

from __future__ import annotations

import itertools
import re
from dataclasses import dataclass

from rehearsal.cluster import Cluster

# The clients of the recorder write into `app` all the time. What is unlogged is rightly gone.
WORDS = ("-h", "/run/postgresql", "--exclude-database=app", "--no-unlogged-table-data")
COLUMN_VERSION = re.compile(r" SET \(pg_attver=\d+\);$")  # a pg_dumpall that predates it prints it
SEQUENCE = re.compile(r"SELECT pg_catalog\.setval\('(?P<name>.+)', (?P<value>\d+), \w+\);")
# Every dump has another key, and names the server's version.
INCIDENTAL = ("\\restrict ", "\\unrestrict ", "-- Dumped from database version ")
# From version 16, a server spells out a grant's defaults, and omits the table's name in a view of one table.
SPELLING = re.compile(r" WITH INHERIT TRUE GRANTED BY postgres(?=;)|(?<![.\w])orders\.")
# The backups add a restore marker every minute.
MARKERS = re.compile(r"^COPY primacy_backup\..*?^\\\.$", re.MULTILINE | re.DOTALL)
SKIPPED = 32  # values that PostgreSQL logs ahead of a sequence


@dataclass(frozen=True, slots=True)
class Dump:
    lines: list[str]
    sequences: dict[str, int]


def dump(cluster: Cluster, node: str, version: int = 0) -> Dump:
    """`version`: of pg_dumpall, for a dump that is compared across a major upgrade."""
    program = f"/usr/lib/postgresql/{version}/bin/pg_dumpall" if version else "pg_dumpall"
    lines: list[str] = []
    sequences = {}
    for line in MARKERS.sub("", cluster.as_superuser(node, program, *WORDS, timeout_s=120)).splitlines():
        if found := SEQUENCE.fullmatch(line):
            sequences[found["name"]] = int(found["value"])
        elif not (line.startswith(INCIDENTAL) or COLUMN_VERSION.search(line)):
            lines.append(SPELLING.sub("", line) if version else line)
    return Dump(lines, sequences)


def differences(before: Dump, after: Dump) -> list[tuple[str | None, str | None]]:
    """The first ones, line by line, then the sequences that went back or too far ahead."""
    pairs = itertools.zip_longest(before.lines, after.lines)
    found = itertools.islice((pair for pair in pairs if pair[0] != pair[1]), 10)
    names = before.sequences.keys() | after.sequences.keys()
    values = {name: (before.sequences.get(name), after.sequences.get(name)) for name in names}
    wrong = [
        (f"{name} {old}", f"{name} {new}") for name, (old, new) in values.items() if not _goes_on(old, new)
    ]
    return [*found, *wrong]


def _goes_on(old: int | None, new: int | None) -> bool:
    return old is not None and new is not None and old <= new <= old + SKIPPED
