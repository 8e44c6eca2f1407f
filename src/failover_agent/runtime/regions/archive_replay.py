"""Replay the partner's archive before a takeover or `detach --partner-is-gone` promotes this cluster (X9).

The agent downloads, and restore_command only takes the files, so PostgreSQL never waits for S3. Downloads
begin with the takeover's wait. Replay begins after it, with a new listing: until then the partner may fail
over, and WAL that was replayed beyond the fork could not be taken back.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import islice

from failover_agent.core.facts import regions as region_facts
from failover_agent.core.model import Server, ServerState
from failover_agent.core.monitoring.work import Work
from failover_agent.core.regions.archived_wal import ReplayPlan, Segment, plan_replay
from failover_agent.core.regions.terms import PERMISSION_S
from failover_agent.core.replication.lsn import show
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Postgres
from failover_agent.ports.partner_archive import ArchiveReader, PartnerArchive
from failover_agent.runtime.lease.keeper import LeaseKeeper
from primacy_base.common.threads import Workers

S3_STALLED_S = PERMISSION_S  # without a file; so an S3 that never answers adds nothing to the takeover's wait
REPLAY_STALLED_S = 60.0  # while PostgreSQL has a file to take, and does not advance
SETTLED_S = 1.0  # without replay, after the last file was taken: that may end within a record
AHEAD_BYTES = 256 << 20  # downloaded, and not yet taken
AHEAD_SEGMENTS = (2, 32)  # the least and the most
DOWNLOADS_AT_ONCE = 8
RETRY_S = 1.0
POLL_S = 0.2


class Replay:
    """One attempt, by one standby leader, in one term and one run of PostgreSQL.

    `run` has a worker of its own. Other threads only set or read single values, so there is no lock. They
    also decide that it has stalled, because the worker may hang in a call.
    """

    def __init__(self, owner: ArchiveReplay, archive: PartnerArchive, epoch: int, term: int) -> None:
        self._owner = owner
        self._archive = archive
        self._clock = owner.clock
        self.epoch = epoch
        self.term = term
        self.may_replay = False  # the partner no longer writes
        self.left_out = ""  # why the archive may have more than was replayed
        self._is_over = False
        self._began_at = self._clock.now()
        self._advanced_at = self._began_at
        self._s3_stalled_s = S3_STALLED_S
        self._awaits_postgres = False
        self._failure = "the partner's archive does not answer"
        self._reader: ArchiveReader | None = None
        self._ahead = 0
        self._downloaded: dict[Segment, str] = {}  # with their names
        self._offered: frozenset[str] = frozenset()
        self._timeline = 0  # the highest that PostgreSQL has, or is offered
        self._end = 0  # of the WAL to replay; 0 until that begins
        self._replayed = 0

    def is_over(self) -> bool:
        """True once the promotion may begin: all is replayed, or nothing has advanced for too long."""
        limit_s = REPLAY_STALLED_S if self._awaits_postgres else self._s3_stalled_s
        if self.may_replay and self._clock.now() >= self._advanced_at + limit_s:
            why = f"replay stands at {show(self._replayed)}" if self._awaits_postgres else self._failure
            self.end(f"{why} (no progress for {limit_s:g} s)")
        return self._is_over

    def end(self, left_out: str) -> None:
        if not self._is_over:
            self.left_out = left_out
            self._is_over = True
            self._owner.journal.event("partner-archive", replayed=show(self._replayed), left_out=left_out)
            self._owner.wake()

    def observe(self, standby: Server) -> None:
        if self._end and standby.replayed_lsn > self._replayed:
            self._advanced_at = self._clock.now()
        self._replayed = standby.replayed_lsn

    def offered_path(self, name: str) -> str:
        is_offered = name in self._offered and not self._is_over
        return self._reader.path(name) if self._reader and is_offered else ""

    def work(self) -> Work | None:
        if self._is_over or not self._end:
            return None
        left_bytes = max(0, self._end - self._replayed)
        return Work(
            "replay of the partner's archive", self._clock.now() - self._began_at, left_bytes=left_bytes
        )

    def run(self) -> None:
        try:
            while not self._is_over:
                try:
                    self._attempt()
                except AgentError as error:
                    self._failure = str(error.args[0])
                    self._pause(RETRY_S)
        finally:
            if self._reader:
                self._reader.close()

    def _attempt(self) -> None:
        reader = self._reader = self._reader or self._archive.open()
        if reader is None:
            self.end("")
        elif self.may_replay:
            self._replay(reader)
        else:
            self._download_early(reader)

    def _download_early(self, reader: ArchiveReader) -> None:
        wanted = self._plan(reader).segments[: self._ahead]
        while not (self.may_replay or self._is_over):
            if not self._download(reader, wanted):
                self._advanced_at = self._clock.now()
                self._pause(POLL_S)

    def _replay(self, reader: ArchiveReader) -> None:
        plan = self._plan(reader)
        if plan.segments and self._standby().upstream:
            # A stream would move the position that the plan starts from, and PostgreSQL would wait for it.
            self._owner.postgres.follow("")
            plan = self._plan(reader)

        pending = deque(plan.segments)
        self._end = pending[-1].end if pending else 0
        while pending and not self._is_over:
            wanted = tuple(islice(pending, self._ahead))
            self._offer(reader, wanted)
            name = self._downloaded.get(wanted[0])
            self._awaits_postgres = name is not None
            if name and (not reader.path(name) or self._replayed >= wanted[0].end):
                del self._downloaded[pending.popleft()]
                self._advanced_at = self._clock.now()
            elif not self._download(reader, wanted):
                self._await_replay()

        while self._replayed < self._end and self._clock.now() < self._advanced_at + SETTLED_S:
            self._pause(POLL_S)
        self.end(plan.left_out)

    def _plan(self, reader: ArchiveReader) -> ReplayPlan:
        listing = reader.listing(self._standby())
        if not self._ahead:  # only the first counts: listings may succeed while every download fails
            self._advanced_at = self._clock.now()
        least, most = AHEAD_SEGMENTS
        self._ahead = max(least, min(most, AHEAD_BYTES // listing.segment_bytes))
        self._s3_stalled_s = S3_STALLED_S * max(1, listing.segment_bytes >> 26)

        standby = self._standby()
        self._timeline = max(self._timeline, standby.timeline)
        return plan_replay(standby, listing)

    def _standby(self) -> Server:
        server = self._owner.postgres.observe()
        if not isinstance(server, Server) or server.state is not ServerState.STANDBY:
            raise PostgresFailed("PostgreSQL does not answer as a standby", hint="The agent retries.")
        return server

    def _download(self, reader: ArchiveReader, wanted: tuple[Segment, ...]) -> bool:
        """Download some of the segments that are not here yet. False if all are."""

        def download(segment: Segment) -> None:
            try:
                self._downloaded[segment] = reader.download(segment)
                self._advanced_at = self._clock.now()
            except AgentError as error:
                self._failure = str(error.args[0])
                self._pause(RETRY_S)

        missing = [segment for segment in wanted if segment not in self._downloaded]
        self._owner.workers.all([partial(download, segment) for segment in missing[:DOWNLOADS_AT_ONCE]])
        return bool(missing)

    def _offer(self, reader: ArchiveReader, wanted: tuple[Segment, ...]) -> None:
        """Let restore_command take the downloads, and a timeline's history once its first segment is next."""
        histories = {name for name in self._offered if name.endswith(".history")}
        timeline = wanted[0].timeline
        if timeline > self._timeline and wanted[0] in self._downloaded:
            self._reserve(timeline)
            histories.update(reader.prepare_histories(self._timeline, timeline))
            self._timeline = timeline
        segments = (self._downloaded[segment] for segment in wanted if segment in self._downloaded)
        self._offered = frozenset((*histories, *segments))

    def _reserve(self, timeline: int) -> None:
        """Make any promotion here start above it, since standbys get history files for all lower IDs."""
        keeper = self._owner.keeper
        held_lease = keeper.held_lease()
        is_reserved = held_lease is not None and held_lease.item.highest_timeline >= timeline
        if not is_reserved and not keeper.reserve_timeline(self.epoch, timeline):
            raise PostgresFailed(f"DynamoDB did not confirm timeline {timeline}", hint="The agent retries.")

    def _await_replay(self) -> None:
        standby = self._owner.postgres.observe()
        if (
            isinstance(standby, Server)
            and not standby.held
            and (standby.replay_blocked or standby.replay_waits)
        ):
            self._archive.unblock_replay()
        self._pause(POLL_S)

    def _pause(self, seconds: float) -> None:
        self._clock.wait(threading.Event(), seconds)


class ArchiveReplay:
    """Owns this standby leader's attempt. The loop and commands call it, and `_lock` guards `current`."""

    def __init__(
        self,
        archive: PartnerArchive | None,
        *,
        postgres: Postgres,
        keeper: LeaseKeeper,
        clock: Clock,
        workers: Workers,
        journal: Journal,
        wake: Callable[[], None],
    ) -> None:
        self.archive = archive
        self.postgres = postgres
        self.keeper = keeper
        self.clock = clock
        self.workers = workers
        self.journal = journal
        self.wake = wake
        self.current: Replay | None = None
        self.skipped_term = 0  # in which an operator does not wait for the archive
        self._lock = threading.Lock()

    def begin(self, epoch: int, term: int) -> Replay | None:
        """Return the attempt for this term, and start it if there is none. None: there is no partner."""
        if self.archive is None:
            return None
        with self._lock:
            previous = self.current
            if previous and (previous.epoch, previous.term) == (epoch, term):
                replay = previous
            else:
                replay = self.current = Replay(self, self.archive, epoch, term)

        if term == self.skipped_term:
            replay.end("an operator skipped it")
        if replay is not previous:
            if previous:
                previous.end("another term has begun")
            self.workers.start("partner-archive", replay.run)
        return replay

    def is_pending(self) -> bool:
        """True if an attempt has yet to begin its replay."""
        replay = self.current
        return replay is not None and not replay.may_replay and not replay.is_over()

    def finish(self, epoch: int, term: int) -> bool:
        """Let the attempt replay, because the partner no longer writes. True once it is over."""
        replay = self.begin(epoch, term)
        if replay is None:
            return True
        replay.may_replay = True
        return replay.is_over() and replay is self.current  # a cancelled one must begin again

    def cancel(self, why: str) -> None:
        with self._lock:
            replay = self.current
            self.current = None
        if replay:
            replay.end(why)

    def add_to(self, seen: Snapshot) -> Snapshot:
        """Begin and end the attempt with the takeover, and tell the rules whether it holds the promotion."""
        own = region_facts.held_pairing(seen)
        if self.archive is None or seen.partner is None:
            return seen
        if own is None or seen.held_lease is None or not seen.held_lease.item.follows:
            if self.current and not self.current.is_over():  # the command reports one that is
                self.cancel("this node no longer leads")
            return seen

        epoch = seen.held_lease.epoch
        replay = self.current
        if replay and (replay.epoch, replay.term) != (epoch, own.term):
            self.cancel("another term has begun")
        if isinstance(seen.server, Server) and not region_facts.i_could_be_promoted(seen):
            self.cancel("PostgreSQL has stopped")  # its start deletes the downloads
        elif region_facts.we_are_taking_over(seen) and (replay := self.begin(epoch, own.term)):
            replay.may_replay |= region_facts.our_term_may_begin(seen)

        replay = self.current
        if replay and isinstance(seen.server, Server):
            replay.observe(seen.server)
        replays = replay is not None and replay.may_replay and not replay.is_over()
        return seen.but(partner=replace(seen.partner, replays_archive=replays))

    def offered_path(self, name: str) -> str:
        """Return the download that restore_command may take as the file `name`; empty if there is none."""
        replay = self.current
        return replay.offered_path(name) if replay else ""

    def work(self) -> Work | None:
        replay = self.current
        return replay.work() if replay else None
