"""A cluster's WAL archive, PostgreSQL's two commands for it, and the port through which the partner reads it.

Assumed of S3: a listing shows every finished upload, and it fails by refusing, hanging or trickling.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from failover_agent.adapters.postgres.data_dir.on_disk import segment_name
from failover_agent.adapters.postgres.replication.partner_archive import REQUEST_S
from failover_agent.core.model import Fork, Server, ServerState
from failover_agent.core.regions.archived_wal import Listing, Segment
from failover_agent.errors import ArchiveUnavailable
from tests.sim.host import Host
from tests.sim.regions.history import Crossing, Replayed
from tests.sim.sched import Scheduler
from tests.sim.wal import START, Wal, commits_of

if TYPE_CHECKING:
    from tests.sim.regions.cluster import Cluster, PairedLife

SEGMENT_BYTES = 128  # a dozen commits, so that no archive_timeout is needed
ROUND_S = 0.5
S3_FAULTS = ("refuses", "hangs", "trickles", "slow")
SLOW_S = 6.0


@dataclass(frozen=True, slots=True)
class File:
    wal: Wal  # of the primary that archived it
    end: int
    at: float


class Archive:
    def __init__(self) -> None:
        self.histories: dict[int, File] = {}
        self.segments: dict[tuple[int, int], File] = {}  # by timeline and start
        self.partial: dict[tuple[int, int], File] = {}
        self.faults: list[str] = []
        self.failed_until = -math.inf
        self.downloads: dict[str, File] = {}  # on the partner's nodes, by path

    def fail(self, how: str, scheduler: Scheduler) -> Callable[[], None]:
        def undo() -> None:
            self.faults.remove(how)
            if how != "slow":
                self.failed_until = scheduler.now + REQUEST_S

        self.faults.append(how)
        return undo


def archiver(life: PairedLife) -> None:
    """Archive a primary's files if the agent allows it, with those that its predecessor has left (N8)."""
    host, archive = life.host, life.world.archive
    position = (0, 0)
    while True:
        host.scheduler.sleep(ROUND_S)
        wal = host.postgres.wal
        if life.agent is None or wal is None or host.postgres.state is not ServerState.PRIMARY:
            continue
        if not life.agent.may_archive(segment_name(wal.timeline, wal.flushed, SEGMENT_BYTES))["may"]:
            continue

        copy, now = wal.copy(), host.scheduler.now
        archive.histories.setdefault(wal.timeline, File(copy, 0, now))
        first = position[1] if position[0] == wal.timeline else START - START % SEGMENT_BYTES
        for start in range(first, wal.flushed - SEGMENT_BYTES + 1, SEGMENT_BYTES):
            end = start + SEGMENT_BYTES
            timeline = next((fork.timeline for fork in wal.history if fork.lsn >= end), wal.timeline)
            archive.segments.setdefault((timeline, start), File(copy, end, now))
            position = (wal.timeline, end)
        for fork in wal.history[-1:]:
            start = fork.lsn - fork.lsn % SEGMENT_BYTES
            archive.partial.setdefault((fork.timeline, start), File(copy, fork.lsn, now))


def restorer(life: PairedLife) -> None:
    """Restore as a standby that does not stream: the newest timeline's version first, and each file whole."""
    host, downloads = life.host, life.world.partner.archive.downloads
    pg = host.postgres
    target = (0, Fork(0, 0), ())  # of which process; its timeline, and the history

    def ask(name: str) -> str:
        assert life.agent is not None
        return str(life.agent.may_restore(name, SEGMENT_BYTES).get("downloaded", ""))

    def restore_next(wal: Wal) -> bool:
        nonlocal target
        if target[0] != pg.process or target[1].timeline < wal.timeline:
            target = (pg.process, Fork(wal.timeline, 0), wal.history)
        number = target[1].timeline
        while path := ask(f"{number + 1:08X}.history"):
            number += 1
            history = downloads[path].wal.history if downloads[path].end else ()
            wal.known_timeline = max(wal.known_timeline, number)
            if any(fork.timeline == wal.timeline and fork.lsn >= wal.written for fork in history):
                target = (pg.process, Fork(number, 0), history)

        for line in (target[1], *reversed(target[2])):
            if path := ask(segment_name(line.timeline, wal.written, SEGMENT_BYTES)):
                _append(life, wal, downloads.pop(path))
                return True
        return False

    while True:
        replay = life.agent.context.archive_replay.current if life.agent else None
        is_ready = pg.state is ServerState.STANDBY and not (pg.streaming or pg.replay_blocked or pg.stopping)
        has_restored = replay and is_ready and pg.wal and not host.disk_hangs and restore_next(pg.wal)
        host.scheduler.sleep(0.05 if has_restored else ROUND_S)


def _append(life: PairedLife, wal: Wal, file: File) -> None:
    if file.end <= wal.written:
        return
    if wal.line is not file.wal.line_at(wal.written):
        life.world.mistake(life.host, "X9", "it appends archived WAL to another history")
    known = wal.known_timeline
    wal.take(file.wal, file.end)
    wal.known_timeline = max(known, wal.timeline)
    wal.flush(wal.written)
    life.host.moved_at = life.host.scheduler.now
    life.host.postgres.replay()
    life.world.restored.append((wal.line.number, wal.written))
    life.world.trigger(life.host, "restored")


class SimPartnerArchive:
    def __init__(self, host: Host, archive: Archive) -> None:
        self._host, self._archive = host, archive

    def open(self) -> SimReader:
        return SimReader(self._host, self._archive)

    def last_replayed_commit_at(self) -> None: ...

    def unblock_replay(self) -> None: ...


class SimReader:
    def __init__(self, host: Host, archive: Archive) -> None:
        self._host, self._archive = host, archive
        self._directory = f"{host.full_name}/{host.scheduler.now}"

    def _request(self, *, is_download: bool) -> None:
        faults, sleep = self._archive.faults, self._host.scheduler.sleep
        sleep(self._host.dice.uniform(0.1, 0.6))
        if "hangs" in faults or (is_download and "trickles" in faults):
            sleep(REQUEST_S)
        elif "refuses" not in faults:
            sleep(SLOW_S if is_download and "slow" in faults else 0.0)
            return
        raise ArchiveUnavailable("the partner's archive cannot be read", hint="It is a simulation.")

    def listing(self, standby: Server) -> Listing:
        self._request(is_download=False)
        archive = self._archive
        later = {n: file.wal.history for n, file in archive.histories.items() if n > standby.timeline}
        return Listing(SEGMENT_BYTES, later, frozenset(archive.segments), frozenset(archive.partial))

    def download(self, segment: Segment) -> str:
        self._request(is_download=True)
        archive, name = self._archive, segment_name(segment.timeline, segment.start, SEGMENT_BYTES)
        file = (archive.partial if segment.is_partial else archive.segments)[segment.timeline, segment.start]
        archive.downloads[f"{self._directory}/{name}"] = File(file.wal, min(file.end, segment.end), file.at)
        return name

    def prepare_histories(self, above: int, timeline: int) -> Sequence[str]:
        """Only the last is a real one here, and has an `end`."""
        names = [f"{number:08X}.history" for number in range(above + 1, timeline + 1)]
        wal = self._archive.histories[timeline].wal if timeline in self._archive.histories else None
        if wal is None:
            raise ArchiveUnavailable("the history is not archived", hint="It is a simulation.")
        for name in names:
            self._archive.downloads[f"{self._directory}/{name}"] = File(wal, int(name == names[-1]), 0.0)
        return names

    def path(self, name: str) -> str:
        path = f"{self._directory}/{name}"
        return path if path in self._archive.downloads else ""

    def last_commit_at(self, segments: Sequence[Segment]) -> None: ...  # the port's

    def close(self) -> None: ...


def judge_replay(cluster: Cluster, wal: Wal, crossing: Crossing) -> Replayed:
    """Compare a new writer's WAL with the partner's archive, by the identity of the bytes.

    Only a witnessed takeover stops the partner, so otherwise the archive counts as it was at the order.
    """
    history, archive, fork = cluster.pair.history, cluster.partner.archive, crossing.fork.lsn
    orders = [o for o in history.orders if o.cluster == cluster.name and o.step == crossing.how]
    ordered_at = min((o.begin for o in orders), default=0.0)
    until = crossing.begun_at if history.has_witness and crossing.how == "takeover" else ordered_at

    everything = (*archive.histories.values(), *archive.segments.values(), *archive.partial.values())
    files = [file for file in everything if file.at <= until]
    if not files:
        return Replayed(crossing, False, (), ())
    live = max((file.wal for file in files), key=lambda one: (one.timeline, one.written))

    shared = wal.shares_until(live)
    is_off_the_line = shared < min(fork, live.written) and live.timeline > crossing.fork.timeline
    abandoned = [
        lsn for line, lsn in cluster.restored if is_off_the_line and lsn > shared and wal.has(line, lsn)
    ]

    archived = fork
    for file in sorted(files, key=lambda one: one.end) if shared >= fork else ():
        if file.end - 1 - (file.end - 1) % SEGMENT_BYTES <= archived:
            archived = max(archived, min(file.end, file.wal.shares_until(live)))
    continued = live.copy()
    continued.flushed = archived
    left = commits_of(continued) - commits_of(wal) if archived > fork else set()

    has_failed = set(archive.faults) - {"slow"} or archive.failed_until > ordered_at
    is_asked = crossing.how == "takeover" or all(o.says_gone for o in orders)
    is_due = is_asked and not has_failed and not any(o.words.get("skip_archive") for o in orders)
    return Replayed(crossing, is_due, tuple(sorted(left)), tuple(abandoned))
