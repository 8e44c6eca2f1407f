"""Reads commits and row changes from pg_waldump's lines. Pure.

PostgreSQL 16 added colons and commas to the descriptions (heapdesc.c), and 19 pads the LSNs. The flags are
those of heapam_xlog.h.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from failover_agent.core.replication import lsn

Relation = tuple[int, int]  # database (0 for a shared catalog), and filenode

INSERT_IS_SPECULATIVE = 0x04  # ON CONFLICT: a HEAP_CONFIRM follows, or else a super-deletion
INSERT_IS_TOAST = 0x10  # from PostgreSQL 14 on
DELETE_IS_SUPER = 0x08
_NO_ROW = {"INSERT": INSERT_IS_SPECULATIVE | INSERT_IS_TOAST, "DELETE": DELETE_IS_SUPER}

_RECORD = re.compile(r"rmgr: (\w+) .*? tx: +(\d+), lsn: (\S+), prev \S+ desc: (\w+)(.*)")
_PREPARED = re.compile(r" (\d+): ")
_SUBTRANSACTIONS = re.compile(r"; subxacts:([ \d]+)")
_FLAGS = re.compile(r"flags:? 0x([0-9A-F]+)")
_TUPLES = re.compile(r"(?:ntuples: )?(\d+)")
_RELATION = re.compile(r"blkref #0: rel \d+/(\d+)/(\d+)")
_NEXT_XID = re.compile(r"(?:nextXid |; xid \d+:)(\d+)")


class Record(NamedTuple):
    manager: str
    xid: int
    lsn: int
    kind: str  # without +INIT
    details: str


def records(lines: Iterable[str]) -> Iterator[Record]:
    for line in lines:
        if found := _RECORD.match(line):
            yield Record(found[1], int(found[2]), lsn.parse(found[3]), found[4], found[5])


@dataclass
class Tally:
    """The rows that some commits have changed. It takes the commits first, then records in any order."""

    commits: dict[int, int] = field(default_factory=dict)  # the LSN of each (sub)transaction's commit
    oldest_xid: int = 0
    rows: Counter[Relation] = field(default_factory=Counter)
    writers: defaultdict[Relation, set[int]] = field(default_factory=lambda: defaultdict(set))  # as LSNs
    has_beginning: bool = False  # a record was seen that precedes all of these transactions

    def add_commit(self, record: Record) -> None:
        """A commit lists its subtransactions, except those that were rolled back."""
        if record.manager != "Transaction" or record.kind not in ("COMMIT", "COMMIT_PREPARED"):
            return
        prepared = _PREPARED.match(record.details)
        xid = int(prepared[1]) if prepared else record.xid
        listed = _SUBTRANSACTIONS.search(record.details)
        subtransactions = map(int, listed[1].split()) if listed else ()

        self.commits |= dict.fromkeys((xid, *subtransactions), record.lsn)
        if not self.oldest_xid or _precedes(xid, self.oldest_xid):
            self.oldest_xid = xid

    def add(self, record: Record) -> None:
        if record.kind in ("RUNNING_XACTS", "CHECKPOINT_SHUTDOWN"):
            next_xid = _NEXT_XID.search(record.details)
            if next_xid and not _precedes(self.oldest_xid, int(next_xid[1])):
                self.has_beginning = True
        elif record.xid in self.commits and record.manager in ("Heap", "Heap2"):
            found = _RELATION.search(record.details)
            if found and (count := _rows(record)):
                relation = (int(found[1]), int(found[2]))
                self.rows[relation] += count
                self.writers[relation].add(self.commits[record.xid])


def _rows(record: Record) -> int:
    """Return how many rows a heap record inserts, updates or deletes."""
    if record.kind == "MULTI_INSERT":
        tuples = _TUPLES.search(record.details)
        return int(tuples[1]) if tuples else 1
    if record.kind in _NO_ROW:
        flags = _FLAGS.search(record.details)
        return 0 if flags and int(flags[1], 16) & _NO_ROW[record.kind] else 1
    return int(record.kind in ("UPDATE", "HOT_UPDATE", "HEAP_CONFIRM", "CONFIRM"))


def _precedes(xid: int, other: int) -> bool:
    """Transaction IDs wrap around."""
    return (xid - other) % (1 << 32) >= 1 << 31
