"""The planner of every restore: resolves a target to one WAL record, and chooses the base to recover from.

A pure function of the repository's contents. Recovery stops *after* the last record that belongs to the
target, not before the first that does not: DROP DATABASE removes its files before it commits.

A time is accepted only if the archive has a later record, because only that proves that no commit is missing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from failover_agent.adapters.wal_batch import SEGMENTS_MAX
from failover_agent.core.replication import lsn
from primacy.node.backup import wal_gaps
from primacy.node.backup.catalog import Catalog, NamedBackup
from primacy.node.backup.restore.archived_wal import ArchivedWal, Reader
from primacy.node.backup.restore.plan import DelayedStandby, Plan, Refusal, Where
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.restore.times import US, from_seconds, show
from primacy.node.backup.restore.wal_records import BACKUP_END_BYTES, Record, start_of
from primacy.node.backup.wal_gaps import Backup


@dataclass(frozen=True, slots=True)
class _Located:
    """A target's position: after `record`, or at the end of a later backup that `accepts` allows."""

    segments: range
    record: Record | None
    accepts: Callable[[Backup], bool] = lambda _: False
    after: Record | None = None  # of a time between two records: the later one

    def follows(self, backup: Backup) -> bool:
        """True if the backup ends no later than the target."""
        if self.record and backup.end_lsn <= self.record.end_lsn:
            return True
        return self.accepts(backup)


class _Stop(NamedTuple):
    """The last record that recovery replays."""

    last_lsn: int
    end_lsn: int
    time_us: int


class _Refused(Exception):
    def __init__(self, why: str, *candidates: Target, near_us: int | None = None, where: Where = "") -> None:
        self.why = why
        self.candidates = candidates
        self.near_us = near_us
        self.where = where
        self.is_partners = False


def plan(
    catalog: Catalog, target: Target, read: Reader, standbys: Sequence[DelayedStandby] = ()
) -> Plan | Refusal:
    """Plan a restore. A delayed standby that has not passed the target is preferred to a backup."""
    planner = _Planner(catalog, read)
    try:
        return planner.plan(target, standbys)
    except _Refused as refused:
        if other := planner.on_abandoned_timeline(target, refused):
            return Refusal(target, _left(other.timeline), other)
        nearest = planner.nearest(target, refused)
        return Refusal(target, refused.why, nearest, refused.where, refused.is_partners)


def last_before(catalog: Catalog, time_us: int, read: Reader) -> Target | None:
    """The last time before this one at which a restorable period ends, on whichever timeline."""
    return _Planner(catalog, read).last_before(time_us) if catalog.line else None


def source_of(catalog: Catalog, target: Target) -> Catalog | NamedBackup:
    """The repository that this target is restored from. A named backup may be of an earlier cluster."""
    return catalog.named.get(target.name, catalog) if target.kind == "backup" else catalog


def newest_backup(catalog: Catalog) -> Backup | str:
    """The backup that a new standby starts from, or why there is none. It streams what is not archived."""
    if catalog.line is None:
        return "the archive has no WAL"
    backups = [backup for backup in catalog.backups if wal_gaps.is_on(catalog.line, backup)]
    if not backups:
        return f"there is no backup in the history of timeline {catalog.line.timeline}"

    backup = max(backups, key=lambda b: b.end_lsn)
    for gap in catalog.gaps_in_wal():
        if not wal_gaps.is_closed_by(gap, backup):
            return f"the archive lacks WAL from {gap.first} to {gap.last}"
    return backup


class _Planner:
    def __init__(self, catalog: Catalog, read: Reader) -> None:
        self._catalog = catalog
        self._read = read
        self._wals: dict[int, ArchivedWal] = {}

    def plan(self, target: Target, standbys: Sequence[DelayedStandby] = ()) -> Plan:
        """Locate the target, then choose its base. Raises _Refused."""
        if target.kind == "backup":
            return self._named_backup(target)
        self._require_backups(target)
        self._require_timeline(target)

        wal = self._wal(target.timeline)
        located = self._locate(wal, target)
        try:
            result = self._from_base(wal, target, located, standbys)
        except _Refused:
            complete = _last_complete(wal)
            if target.kind != "latest" or complete == located.segments:
                raise
            result = self._from_base(wal, target, _at_end_of(wal, complete), standbys)
            return replace(result, first_missing=wal.name(complete.stop))

        if located.after:
            timeline_before = wal.timeline_at(result.last_lsn)
            timeline_after = wal.timeline_at(located.after.lsn)
            self._refuse_abandoned_time(result, timeline_before, timeline_after)
        return result

    def _require_backups(self, target: Target) -> None:
        catalog = self._catalog
        is_search = target.kind in ("name", "xid")  # it goes on in an earlier version unless it ends here
        is_worth_reading = catalog.backups or (is_search and catalog.earlier)
        if catalog.line is None or not is_worth_reading:
            raise _Refused("there is no backup yet", where="absent" if is_search else "early")

    def _require_timeline(self, target: Target) -> None:
        if target.timeline and target.timeline not in self._catalog.lines:
            timelines = ", ".join(map(str, sorted(self._catalog.lines)))
            raise _Refused(f"the archive has no such timeline, only {timelines}", replace(target, timeline=0))

    def _locate(self, wal: ArchivedWal, target: Target) -> _Located:
        match target.kind:
            case "time":
                return self._time(wal, target)
            case "lsn":
                return self._lsn(wal, target)
            case "latest":
                return self._latest(wal)
            case _:
                return self._marked(wal, target)

    def nearest(self, target: Target, refused: _Refused) -> Target | None:
        """The first suggestion that can be planned."""
        return self._first_planned(self._suggestions(target, refused))

    def _first_planned(self, candidates: Iterable[Target]) -> Target | None:
        for candidate in candidates:
            try:
                self.plan(candidate)
            except _Refused:
                continue
            return candidate
        return None

    def on_abandoned_timeline(self, target: Target, refused: _Refused) -> Target | None:
        """Look for a time on the other timelines. After a takeover, the current one has a gap there."""
        if target.kind != "time" or target.timeline or refused.candidates or self._catalog.line is None:
            return None
        if refused.where == "late":
            return None
        others = (other.line.timeline for other, _ in self._abandoned(self._wal(0)))
        return self._first_planned(replace(target, timeline=timeline) for timeline in others)

    def last_before(self, time_us: int) -> Target | None:
        current = self._wal(0)
        edges = [Target("time", edge) for edge in _restorable_edges(current)]
        for other, _ in self._abandoned(current):
            edges += [Target("time", edge, timeline=other.line.timeline) for edge in _restorable_edges(other)]
        earlier = (edge for edge in edges if edge.number <= time_us)
        return self._first_planned(sorted(earlier, key=lambda edge: -edge.number))

    def _suggestions(self, target: Target, refused: _Refused) -> Iterator[Target]:
        yield from refused.candidates
        if self._catalog.line is None or target.kind == "backup":
            return

        timeline = refused.candidates[0].timeline if refused.candidates else target.timeline
        edges = _restorable_edges(self._wal(timeline))
        near_us = max(edges, default=0) if refused.near_us is None else refused.near_us
        for time_us in sorted(edges, key=lambda edge: abs(edge - near_us)):
            yield Target("time", time_us, timeline=timeline)

        for backup in sorted(self._catalog.backups, key=lambda b: abs(b.ended * US - near_us)):
            yield Target("lsn", backup.end_lsn, timeline=backup.timeline)

    def _wal(self, timeline: int) -> ArchivedWal:
        assert self._catalog.line is not None, "checked by the callers"
        line = self._catalog.lines[timeline] if timeline else self._catalog.line
        if line.timeline not in self._wals:
            self._wals[line.timeline] = ArchivedWal(self._catalog, line, self._read)
        return self._wals[line.timeline]

    def _abandoned(self, wal: ArchivedWal) -> Iterator[tuple[ArchivedWal, int]]:
        """The other timelines, newest first, each with the LSN from which its WAL is not part of `wal`."""
        for timeline, line in sorted(self._catalog.lines.items(), reverse=True):
            if timeline == wal.line.timeline:
                continue
            began = line.ends[-1][1] if line.ends else 0
            fork_lsn = max(began, wal.line.end_of(timeline) or 0)
            if self._catalog.last_segments.get(timeline, -1) >= fork_lsn // wal.segment_bytes:
                yield self._wal(timeline), fork_lsn

    def _time(self, wal: ArchivedWal, target: Target) -> _Located:
        time_us = target.number
        before, after = wal.around(time_us)
        if before and before.time_us == time_us:
            return _Located(wal.range_at(before.lsn), before)
        if after is None:
            last = f", whose last record is of {show(before.time_us)}" if before else ""
            raise _Refused(f"it is after the end of the archived WAL{last}", near_us=time_us, where="late")

        segments = wal.range_at(after.lsn)
        record = before if before and wal.range_at(before.lsn) == segments else None  # else a gap is between
        limit_lsn = after.lsn

        def ends_in_time(backup: Backup) -> bool:
            return backup.end_lsn <= limit_lsn and backup.ended * US <= time_us

        return _Located(segments, record, ends_in_time, after)

    def _refuse_abandoned_time(self, result: Plan, before: int, after: int) -> None:
        """Refuse a time at which the cluster ran on an abandoned timeline between `before` and `after`."""
        target = result.target
        others = (other.line.timeline for other, _ in self._abandoned(self._wal(target.timeline)))
        candidates = [replace(target, timeline=t) for t in others if before <= t < after]
        for candidate in candidates:
            try:
                alternative = self.plan(candidate)
            except _Refused:
                continue
            if (alternative.end_lsn, alternative.time_us) == (result.end_lsn, result.time_us):
                return
            raise _Refused(_left(candidate.timeline), candidate)

        if any(before < timeline <= after for timeline in self._catalog.restored):
            why = "at that time the cluster was on a timeline that a restore has left, and no WAL reaches it"
            raise _Refused(why, *candidates[:1], near_us=target.number)

    def _lsn(self, wal: ArchivedWal, target: Target) -> _Located:
        position = target.number
        segments = wal.range_at(position - 1)
        if not target.timeline:
            for other, fork_lsn in self._abandoned(wal):
                if position > fork_lsn and other.range_at(position - 1):
                    raise self._ambiguous(wal, target, other, on_both=bool(segments))
        if not segments:
            why = f"the archive lacks {wal.name(max(position - 1, 0) // wal.segment_bytes)}"
            raise _Refused(why, where="" if wal.numbers_from(position) else "late")

        searched = range(segments.start, (position - 1) // wal.segment_bytes + 1)
        record = next((record for record in wal.backward(searched) if record.end_lsn <= position), None)
        return _Located(segments, record, lambda backup: backup.end_lsn <= position)

    def _latest(self, wal: ArchivedWal) -> _Located:
        segments = wal.ranges[-1] if wal.ranges else range(0)
        fork_lsn = wal.line.ends[-1][1] if wal.line.ends else 0
        if segments.stop * wal.segment_bytes < fork_lsn:
            raise _Refused(
                f"the archive ends before {lsn.show(fork_lsn)}, where timeline {wal.line.timeline} begins"
            )
        return _at_end_of(wal, segments)

    def _marked(self, wal: ArchivedWal, target: Target) -> _Located:
        """The newest restore point of this name, or the newest end of a transaction with this ID."""

        def is_meant(record: Record) -> bool:
            return record.name == target.name if target.name else target.number % (1 << 32) in record.xids

        record = next(filter(is_meant, wal.backward(wal.numbers)), None)
        if not target.timeline:
            for other, fork_lsn in self._abandoned(wal):
                records = other.backward(other.numbers_from(fork_lsn))
                if any(one.lsn >= fork_lsn and is_meant(one) for one in records):
                    raise self._ambiguous(wal, target, other, on_both=record is not None)

        if record is None:
            what = "restore point of that name" if target.name else "commit of that transaction"
            raise _Refused(f"the archived WAL has no {what}", where="absent")
        if record.kind == "abort":
            at = Target("time", record.time_us, timeline=target.timeline)
            raise _Refused(f"that transaction was rolled back at {show(record.time_us)}", at)
        return _Located(wal.range_at(record.lsn), record)

    def _ambiguous(self, wal: ArchivedWal, target: Target, other: ArchivedWal, *, on_both: bool) -> _Refused:
        """Build the refusal of a target on another timeline: a restore reuses LSNs and transaction IDs."""
        current = replace(target, timeline=wal.line.timeline)
        abandoned = replace(target, timeline=other.line.timeline)
        if on_both:
            why = f"it exists on the current timeline {current.timeline} and on timeline {abandoned.timeline}"
            return _Refused(why, current, abandoned)
        return _Refused(f"it is on timeline {abandoned.timeline}, which the cluster has left", abandoned)

    def _from_base(
        self, wal: ArchivedWal, target: Target, located: _Located, standbys: Sequence[DelayedStandby]
    ) -> Plan:
        """Plan from a base that has not passed the target, because recovery only goes forward."""
        record = located.record
        size = wal.segment_bytes
        if record and wal.line == self._catalog.line:
            standby = _furthest_standby(standbys, record, located.segments.start * size)
            if standby:
                first = max(standby.replayed_lsn // size, located.segments.start)
                return self._plan(wal, target, standby, first, _stop_after(record))

        usable = [backup for backup in wal.backups_in(located.segments) if located.follows(backup)]
        if not usable:
            raise self._without_backup(wal, target, located)

        backup = max(usable, key=lambda b: (not b.damaged, b.end_lsn))  # a damaged one is the last choice
        if record and backup.end_lsn <= record.end_lsn:
            stop = _stop_after(record)
        else:
            stop = _stop_at_end_of(backup, size)
        return self._plan(wal, target, backup, backup.begin_lsn // size, stop)

    def _without_backup(self, wal: ArchivedWal, target: Target, located: _Located) -> _Refused:
        """Build the refusal of a target that no backup leads to."""
        start_lsn = located.segments.start * wal.segment_bytes
        is_early = not any(backup.end_lsn <= start_lsn for backup in wal.backups)
        is_partners = False
        if not wal.backups:
            why = "there is no backup of this timeline"
        elif is_early:
            why = "it is before the end of the first backup"
        else:
            gap = _gap_before(wal, located.segments)
            is_partners = self._catalog.is_partners(gap)
            whose = "; the partner was the writer then, so use its backups" if is_partners else ""
            why = f"the archive lacks WAL from {gap.first} to {gap.last}{whose}"

        near_us = located.record.time_us if located.record else None
        if target.kind == "time":
            near_us = target.number
        refused = _Refused(why, near_us=near_us, where="early" if is_early else "")
        refused.is_partners = is_partners
        return refused

    def _plan(
        self, wal: ArchivedWal, target: Target, base: Backup | DelayedStandby, first: int, stop: _Stop
    ) -> Plan:
        last = (stop.end_lsn - 1) // wal.segment_bytes

        # Not the timeline that was asked for: PostgreSQL would name it as the parent of the new one, although
        # recovery never reached it.
        reached = int(wal.name(last)[:8], 16)
        followed = min(t for t in self._catalog.lines if t >= reached and wal.line.includes(t))
        stays_on_timeline = isinstance(base, Backup) and base.timeline == reached

        return Plan(
            target=target,
            base=base,
            timeline=wal.line.timeline,
            recovery_timeline="current" if stays_on_timeline else str(followed),
            wal=wal.files(first, last),
            last_lsn=stop.last_lsn,
            end_lsn=stop.end_lsn,
            time_us=stop.time_us,
            segments=max(1, last - first + 1),
            later_segments=len(wal.numbers_from(stop.end_lsn)),
        )

    def _named_backup(self, target: Target) -> Plan:
        """Plan the restore of a named backup, which contains its own WAL."""
        named = self._catalog.named.get(target.name)
        if named is None:
            names = ", ".join(sorted(self._catalog.named)) or "none"
            raise _Refused(f"the cluster has no backup of that name; it has: {names}")
        backup = named.backup
        if target.timeline not in (0, backup.timeline):
            raise _Refused(f"that backup is of timeline {backup.timeline}", replace(target, timeline=0))

        stop = _stop_at_end_of(backup, wal_gaps.segment_bytes([backup], self._catalog.segment_bytes))
        return Plan(target, backup, backup.timeline, "current", (), *stop, repository=named.path)


def _furthest_standby(
    standbys: Sequence[DelayedStandby], record: Record, archived_from_lsn: int
) -> DelayedStandby | None:
    """Return the furthest standby that has not passed the record, and whose WAL the archive continues."""
    candidates = [
        standby
        for standby in standbys
        if standby.replayed_lsn <= record.end_lsn and standby.received_lsn >= archived_from_lsn
    ]
    return max(candidates, key=lambda standby: (standby.replayed_lsn, standby.name), default=None)


def _restorable_edges(wal: ArchivedWal) -> list[int]:
    """Return the times at which a restorable period may begin or end."""
    edges = [from_seconds(backup.ended) for backup in wal.backups]
    for segments in wal.ranges:
        if wal.backups_in(segments) and (end := wal.last_time_before(segments.stop)):
            edges.append(from_seconds(end))
    return edges


def _at_end_of(wal: ArchivedWal, segments: range) -> _Located:
    return _Located(segments, next(wal.backward(segments), None), lambda _: True)


def _last_complete(wal: ArchivedWal) -> range:
    """The last range of segments. Those that overtook a missing one in the last batch do not count.

    A batch is of one timeline, and no backup needs it before it is complete.
    """
    if not wal.ranges:
        return range(0)

    end = wal.ranges[-1].stop
    timeline_begins = wal.line.ends[-1][1] // wal.segment_bytes if wal.line.ends else 0
    for segments in reversed(wal.ranges):
        if segments.stop <= timeline_begins or end - segments.stop > SEGMENTS_MAX:
            break
        if wal.backups_in(segments):
            return segments
    return wal.ranges[-1]


def _stop_after(record: Record) -> _Stop:
    return _Stop(record.lsn, record.end_lsn, record.time_us)


def _stop_at_end_of(backup: Backup, segment_bytes: int) -> _Stop:
    last_lsn = start_of(backup.end_lsn, BACKUP_END_BYTES, segment_bytes)
    return _Stop(last_lsn, backup.end_lsn, from_seconds(backup.ended))


def _left(timeline: int) -> str:
    return f"at that time the cluster was on timeline {timeline}, which it has left since"


def _gap_before(wal: ArchivedWal, segments: range) -> wal_gaps.WalGap:
    earlier_ends = [earlier.stop for earlier in wal.ranges if earlier.stop < segments.start]
    first = max(earlier_ends, default=segments.start - 1)
    return wal_gaps.WalGap(wal.name(max(first, 0)), wal.name(max(segments.start - 1, 0)))
