"""A model of a cluster and its backup repository: what was committed when, and what is archived.

It shares no code with the planner. A state is the set of committed rows; a row is the time of its commit.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from failover_agent.core.backup.archive import TimelineHistory
from failover_agent.core.replication import lsn
from failover_agent.core.replication.history import parse_history
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.restore.planner import plan
from primacy.node.backup.restore.wal_records import Record
from primacy.node.backup.wal_gaps import Backup

SEGMENT = 1 << 20
STEP = 4096 + 64  # the distance between two records
US = 1_000_000
NOON_US = 1_798_113_600 * US  # 2026-12-24 12:00:00 UTC


def name_of(timeline, number):
    return f"{timeline:08X}{number // 4096:08X}{number % 4096:08X}"


def rows_of(records):
    return frozenset(record.time_us for record in records if record.kind == "commit")


@dataclass
class Timeline:
    history: str = ""
    records: list[Record] = field(default_factory=list)  # including those of its ancestors


class Model:
    def __init__(self):
        self.now_us, self.position, self.timeline, self.xid = NOON_US, SEGMENT + 40, 1, 700
        self.timelines = {1: Timeline()}
        self.archive, self.backups, self.restored = {}, {}, set()
        self.states = [(0, frozenset())]  # the cluster's, each from its time on
        self.lost = set()  # rows that a failover lost

    @property
    def records(self):
        return self.timelines[self.timeline].records

    def write(self, kind="commit", name=""):
        if self.position % SEGMENT > SEGMENT - 2 * STEP:
            self.switch()
        self.now_us += 1_700_001
        self.xid += kind in ("commit", "abort")
        xids = (self.xid,) if kind in ("commit", "abort") else ()
        self.records.append(Record(kind, self.position, self.position + 48, self.now_us, xids, name))
        self.position += STEP
        self.states.append((self.now_us, rows_of(self.records)))
        return self.records[-1]

    def switch(self):
        """Archive the current segment; returns its name."""
        number = self.position // SEGMENT
        name = name_of(self.timeline, number)
        self.archive[name] = [record for record in self.records if record.lsn // SEGMENT == number]
        self.position = (number + 1) * SEGMENT + 40
        return name

    def backup(self, commits=0):
        self.switch()
        began_us, begin, rows = self.now_us, self.position, rows_of(self.records)
        self.position += STEP
        for _ in range(commits):
            self.write()
        self.position += 40
        self.now_us += 300_000
        end, ended = self.position, self.now_us // US + 1
        wal = self.switch()
        made = Backup(f"F{ended}", "full", began_us // US, ended, wal, wal, begin, end, 60_000_000, 1000)
        self.backups[made] = rows
        self.now_us = ended * US
        return made

    def fail_over(self, lost=0):
        """The last records of this timeline may be lost, whether or not they were archived."""
        own = [r for r in self.records[-lost:] if lost and r.kind != "promotion"]
        forks = parse_history(self.timelines[self.timeline].history)
        fork = own[0].lsn if own and own[0].lsn > (forks[-1].lsn + STEP if forks else 0) else self.position
        self.lost |= rows_of(record for record in self.records if record.lsn >= fork)
        self._promote(self.timeline, fork, "no recovery target specified")

    def restore(self, timeline, record):
        """In place, as release 0.1.1 did: the history names `timeline` even if it was never reached."""
        self.write()
        self.switch()
        self._promote(timeline, record.end_lsn, f"after LSN {lsn.show(record.lsn)}")
        self.restored.add(self.timeline)

    def _promote(self, parent, fork, reason):
        old = self.timelines[parent]
        self.timeline, self.position = max(self.timelines) + 1, fork
        kept = [record for record in old.records if record.lsn < fork]
        self.timelines[self.timeline] = Timeline(f"{old.history}{parent}\t{lsn.show(fork)}\t{reason}\n", kept)
        self.xid = max((xid for record in kept for xid in record.xids), default=700)
        self.write("promotion")

    def expire(self):
        """The oldest backup, and the WAL before the next."""
        if len(self.backups) > 1:
            del self.backups[next(iter(self.backups))]
            first = next(iter(self.backups)).first_wal
            self.archive = {name: records for name, records in self.archive.items() if name >= first}

    def catalog(self):
        lines = {
            number: TimelineHistory(
                number, tuple((fork.timeline, fork.lsn) for fork in parse_history(one.history))
            )
            for number, one in self.timelines.items()
        }
        return Catalog(
            True,
            tuple(self.backups),
            lines[self.timeline],
            archived=dict.fromkeys(self.archive, ""),
            segment_bytes=SEGMENT,
            lines=lines,
            restored=frozenset(self.restored),
        )

    def read(self, names):
        return self.archive[next(names)]

    def plan(self, target, *standbys):
        return plan(self.catalog(), target, self.read, standbys)

    def recover(self, found):
        """The rows after recovery by this plan, as PostgreSQL would do it."""
        backup, numbers, replayed = found.base, [], []
        for first, last in found.wal:
            for number in range(int(first[16:], 16), int(last[16:], 16) + 1):
                numbers.append(number)
                replayed += self.archive[name_of(int(first[:8], 16), number)]
        assert numbers == list(range(backup.begin_lsn // SEGMENT, (found.end_lsn - 1) // SEGMENT + 1))
        assert found.end_lsn >= backup.end_lsn, "the recovery stops before it is consistent"
        replayed = [record for record in replayed if backup.begin_lsn <= record.lsn <= found.last_lsn]
        return self.backups[backup] | rows_of(replayed)

    def state_at(self, time_us):
        return [rows for since, rows in self.states if since <= time_us][-1]
