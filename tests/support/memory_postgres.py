# ruff: noqa: ARG002  # the arguments are the ports'; most of these parts need none of them
"""A PostgreSQL in memory, with WAL, timelines and replication."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from failover_agent.core.backup.archive import Unarchived
from failover_agent.core.failover.foresight import SwitchoverLoad
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.failover.seals import Position
from failover_agent.core.failover.unlogged_loss import UnloggedRows
from failover_agent.core.model import (
    Fork,
    Server,
    ServerState,
    SyncSet,
    Unknown,
)
from failover_agent.core.replication.quorum import NO_QUORUM, at_start
from failover_agent.core.replication.rejoin import RejoinMethod, choose_rejoin_method
from failover_agent.errors import AgentError, IndexesUnchecked, LeaseMovedOn, PostgresFailed, RewindNotBegun
from failover_agent.ports import Progress
from tests.support.slots import MemorySlots

if TYPE_CHECKING:
    from tests.support.world import World

END_OF_RECOVERY_BYTES = 1  # the record that begins a timeline


@dataclass(slots=True)
class Disk:
    """What of PostgreSQL survives a power loss."""

    system: str = ""  # empty: no data directory
    timeline: int = 1
    end: int = 1000
    history: tuple[Fork, ...] = ()
    began: str = ""  # the first record of its timeline
    whole_from: int = 0  # a copy is not consistent before it has WAL up to here
    half_restored: bool = False
    is_shut_down: bool = False  # cleanly, as a primary
    unlogged: tuple[str, ...] = ()  # the unlogged tables that have rows
    aside: tuple[int, tuple[str, ...]] | None = None  # the end of the WAL when these were set aside
    index_mark: str = ""


@dataclass(slots=True)
class MemoryPostgres(MemorySlots):
    """Streams when its upstream is a primary whose history fits, as PostgreSQL does."""

    name: str
    world: World
    disk: Disk = field(default_factory=Disk)
    state: ServerState = ServerState.STOPPED
    upstream: str = ""
    streaming: bool = False
    crashed: bool = False  # how it stopped last
    receiver_hung_s: float = 0.0
    receiver_signals: list[str] = field(default_factory=list)
    restore_pauses: int = 0  # that were requested for a start
    prefers_streaming: bool = False  # as the last round said
    replays: bool = True
    load: SwitchoverLoad = field(default_factory=SwitchoverLoad)
    roles_lack: tuple[str, ...] = ()
    no_room: AgentError | None = None  # why a clone would not fit
    archive_failure: AgentError | None = None  # why it is unknown whether missing WAL is lost
    measured: int = 0  # how often that was checked
    refuses_to_follow: AgentError | None = None  # why `verify_upstream` says that it cannot
    poolers: int | AgentError | None = None  # what `pause_poolers` answers
    starts: list[str] = field(default_factory=list)  # every call that changed something, in order
    refuse_start: bool = False
    refuse_promotion: bool = False
    refuse_links: bool = False
    has_duplicates: bool = False  # which keep an index from being rebuilt
    has_empty_unlogged: bool = False
    unsearched: str = ""  # what the search for unlogged rows misses
    promoting: bool = False
    _above: int = 0  # as the last promotion was told
    refuse_rewind: bool = False
    half_rewound: bool = False
    refuse_clone: bool = False
    rewinds_to_refuse: int = 0  # before anything is changed
    rewinds_lack: int = 0  # of the source's last WAL; a copy needs all of it
    replays_for_s: float = 0.0  # of its own WAL, at each start in recovery
    _replayed_at: float = 0.0
    behind_s: float = 0.0  # for so long it replays from its last restartpoint on, where each start begins
    replays_per_s: int = 8 << 20
    _all_replayed_at: float = 0.0
    unarchived: Unarchived | None = None  # as the last promotion was told
    when_promoted: Callable[[], object] = lambda: None  # what happens to the world at that instant

    def flushed(self) -> dict[str, int]:
        others = [n.postgres for n in self.world.nodes.values() if n.postgres.upstream == self.name]
        return {p.name: p.disk.end for p in others if p.streaming}

    def position(self) -> Position:
        return Position(self.disk.timeline, self.disk.end)

    def is_primary(self) -> bool:
        return self.state is ServerState.PRIMARY

    def streams_by(self, name: str) -> bool:
        others = [n.postgres for n in self.world.nodes.values() if n.postgres.upstream == self.name]
        return any(p.streaming and p.slot == name for p in others)

    def observe(self, *, fresh: bool = False) -> Server | Unknown:
        if not self.disk.system:
            return Server(ServerState.ABSENT)
        self._show_replayed()
        d = self.disk
        return Server(
            self.state,
            d.system,
            d.timeline,
            0 if self.state in (ServerState.STOPPED, ServerState.STARTING) else d.end,
            d.end - int(self._left_s() * self.replays_per_s),
            streaming=self.streaming,
            upstream=self.upstream,
            history=d.history,
            replicas=tuple(sorted(self.flushed())) if self.state is ServerState.PRIMARY else (),
            standby_signal=self.state is not ServerState.PRIMARY,
            slot=self.slot if self.state is ServerState.STANDBY else "",
            whole_from=d.whole_from if self.state in (ServerState.STOPPED, ServerState.STARTING) else 0,
            promoting=self.promoting and self.state is not ServerState.STOPPED,
            crashed=self.crashed and self.state is ServerState.STOPPED,
            receiver_hung_s=self.receiver_hung_s,
            index_mark=d.index_mark,
        )

    def current_work(self) -> None: ...

    def fall_behind(self, seconds: float) -> None:
        """As a standby does that receives faster than it replays: all is flushed, so commits did not wait."""
        self.behind_s, self._all_replayed_at = seconds, self.world.clock.now() + seconds

    def _left_s(self) -> float:
        return max(0.0, self._all_replayed_at - self.world.clock.now())

    def undo_interrupted_start(self) -> bool:
        return self.half_rewound

    def start_standby(self, upstream: str) -> None:
        self._start(f"standby of {upstream or 'nobody'}")
        self._refuse_to_leave_its_line(upstream)
        self.disk.unlogged = ()
        self.waits = NO_QUORUM
        self.state, self.upstream, self.slot = ServerState.STARTING, upstream, ""
        self._replayed_at = self.world.clock.now() + self.replays_for_s
        self.fall_behind(self.behind_s)
        self._show_replayed()

    def _show_replayed(self) -> None:
        replayed = self.world.clock.now() >= self._replayed_at and self.disk.end >= self.disk.whole_from
        if self.state is ServerState.STARTING and replayed:
            self.state = ServerState.STANDBY

    def _refuse_to_leave_its_line(self, upstream: str) -> None:
        """Before it is consistent: "requested timeline … does not contain minimum recovery point"."""
        theirs = self.world.postgres(upstream).observe() if upstream else None
        mine, needs = self.observe(), self.disk.whole_from
        if self.disk.end >= needs or not isinstance(theirs, Server) or not isinstance(mine, Server):
            return
        if (
            theirs.state is ServerState.PRIMARY
            and choose_rejoin_method(mine, needs, theirs) is RejoinMethod.REWIND
        ):
            raise PostgresFailed("the timeline does not contain its recovery point", hint="It is a test.")

    def start_primary(self, sync_sets_in_force: Iterable[SyncSet] = ()) -> None:
        wait = at_start(self.waits, sync_sets_in_force)
        if wait is None:
            raise PostgresFailed("the lease contradicts itself", hint="It is a test.")
        if not self.disk.is_shut_down:
            self.disk.unlogged = ()
        self._start("primary")
        self.state, self.upstream, self.waits = ServerState.PRIMARY, "", wait

    def _start(self, how: str) -> None:
        self._touch(f"start as {how}")
        self.starts.append(how)
        self.promoting = False
        assert not self.disk.half_restored, "files of two moments"
        if self.refuse_start:
            raise PostgresFailed("it does not start", hint="It is a test.")
        self.disk.is_shut_down = False

    def await_start(self) -> None: ...

    def follow(self, upstream: str, slot: str = "") -> None:
        self.slot = slot
        self.waits = NO_QUORUM
        if upstream != self.upstream:
            self.starts.append(f"follow {upstream}")
            self.upstream, self.streaming = upstream, False

    def promote(
        self, timeout_s: float, deadline: float, *, above: int, unarchived: Unarchived | None = None
    ) -> int | None:
        if self.world.clock.now() >= deadline:
            raise LeaseMovedOn("too late", hint="It is a test.")
        assert self.state is ServerState.STANDBY, "only a standby is promoted"
        gate = self.world.nodes[self.name].gate
        if gate.is_open() or gate.sessions:
            self.world.promoted_with_readers.append(self.name)
        if self.refuse_promotion:
            raise PostgresFailed("it is not promoted", hint="It is a test.")
        self.starts.append("promote")
        self.unarchived = unarchived
        if (left_s := self._left_s()) > 0:
            self.world.clock.wait(threading.Event(), min(left_s, timeout_s))
        self.promoting = True
        self._above = above
        if left_s > timeout_s:
            return None
        self._leave_recovery()
        return self.finish_promotion()

    def await_promotion(self, deadline: float) -> None:
        self.world.clock.wait(threading.Event(), self._left_s())
        self._leave_recovery()

    def finish_promotion(self) -> int:
        self.promoting = False
        return self.disk.timeline

    def mark_indexes(self, state: str) -> None:
        self.disk.index_mark = state

    def check_indexes(self, state_after: str, progress: Progress) -> str:
        if self.has_duplicates:
            raise IndexesUnchecked("an index has duplicate keys", hint="It is a test.")
        self.disk.index_mark = state_after
        return "no index is suspect"

    def set_unlogged_aside(self) -> None:
        if self.refuse_links:
            raise PostgresFailed("no space left on device", hint="It is a test.")
        if self.disk.is_shut_down and self.disk.unlogged:
            self.disk.aside = (self.disk.end, self.disk.unlogged)

    def has_unlogged_aside(self) -> bool:
        return self.disk.aside is not None and self.disk.aside[0] == self.disk.end

    def promote_offline(self, deadline: float, *, above: int, unarchived: Unarchived | None = None) -> None:
        if self.world.clock.now() >= deadline:
            raise LeaseMovedOn("too late", hint="It is a test.")
        assert self.state is ServerState.STOPPED, "a single-user server runs alone"
        assert self.disk.aside is not None, "only asked for the sake of those"
        self.starts.append("promote offline")
        self.unarchived = unarchived
        self._above = above
        self._leave_recovery()
        self.state = ServerState.STOPPED
        self.disk.unlogged, self.disk.aside, self.disk.is_shut_down = self.disk.aside[1], None, True

    def _leave_recovery(self) -> None:
        d = self.disk
        d.history = (*d.history, Fork(d.timeline, d.end))
        d.timeline = max(d.timeline, self._above) + 1
        d.end += END_OF_RECOVERY_BYTES
        self.waits = NO_QUORUM
        d.began = f"end of recovery on {self.name} at {self.world.clock.now()}"
        self.state, self.upstream, self.streaming = ServerState.PRIMARY, "", False
        self.when_promoted()

    def timeline_start(self) -> TimelineStart | Unknown:
        fork = self.disk.history[-1].lsn if self.disk.history else 0
        return TimelineStart(self.disk.timeline, fork, self.disk.began)

    def stop(
        self, timeout_s: float, *, archives: bool = True, successor: str = "", while_advancing: bool = False
    ) -> None:
        if self.state in (ServerState.PRIMARY, ServerState.STANDBY, ServerState.STARTING):
            self._note_open_gate()
            own = {e.vip for e in self.world.endpoints if e.leads_to != "pool"}
            if own & self.world.nodes[self.name].addresses.here:
                self.world.stopped_with_address.append(self.name)
            self.starts.append("stop")
            self.world.replicate()  # walsenders flush before a fast shutdown ends
            self.disk.is_shut_down = self.state is ServerState.PRIMARY and not successor  # else immediate
            self.state, self.streaming = ServerState.STOPPED, False

    def _note_open_gate(self) -> None:
        gate = self.world.nodes[self.name].gate
        if self.state is ServerState.PRIMARY and gate.is_open():
            self.world.stopped_with_open_gate.append(self.name)
        if self.state is ServerState.PRIMARY and gate.sessions:
            self.world.stopped_with_clients.append(self.name)

    def end_client_sessions(self, limit_s: float) -> None:
        self.starts.append("end sessions")

    def pause_poolers(self, limit_s: float, *, hold_s: float = 0.0) -> int | None:
        if isinstance(self.poolers, AgentError):
            raise self.poolers
        if self.poolers is not None:
            self.starts.append("pause poolers")
        return self.poolers

    def kill(self, timeout_s: float = 10.0, *, may_linger: bool = False) -> None:
        self._note_open_gate()
        if self.world.nodes[self.name].probes.hung:
            self.world.clock.wait(threading.Event(), timeout_s)
            self.starts.append("kill in vain")
            self.state, self.streaming = ServerState.STOPPED, False  # none runs an instruction again
            raise PostgresFailed("some hang in the kernel", hint="It is a test.")
        if self.state is not ServerState.STOPPED:
            self.starts.append("kill")
            self.world.nodes[self.name].probes.stuck = False  # the next server answers
            self.state, self.streaming = ServerState.STOPPED, False

    def pause_restores(self) -> None:
        self.restore_pauses += 1

    def update_restore_pause(self, *, is_streaming: bool) -> None:
        self.prefers_streaming = is_streaming

    def end_wal_receiver(self, *, kill: bool) -> None:
        self.receiver_signals.append("kill" if kill else "terminate")

    def await_exit(self) -> None:
        pass

    def checkpoint_before_stop(self, *, archives: bool) -> None:
        self.checkpoint()

    def switchover_load(self) -> SwitchoverLoad:
        return self.load

    def unlogged_rows(self) -> UnloggedRows:
        has_relations = self.has_empty_unlogged or bool(self.disk.unlogged)
        return UnloggedRows(self.disk.unlogged, self.unsearched, has_relations)

    def checkpoint_for_rewind(self) -> None:
        self.checkpoint()

    def checkpoint(self) -> None: ...

    def wal_end(self) -> int | Unknown:
        self._touch("its WAL is read")
        return self.disk.end

    def _touch(self, how: str) -> None:
        if self.world.nodes[self.name].probes.hung:
            self.world.touched_hung_volumes.append(f"{self.name}: {how}")

    def init(self, progress: Progress) -> None:
        assert not self.disk.system, "initdb never runs over data"
        self.starts.append("init")
        self.disk = Disk(system=f"made by {self.name}")
        self.state = ServerState.STOPPED

    def require_room(self, upstream: str) -> None:
        self.measured += 1
        if self.no_room is not None:
            raise self.no_room

    def confirm_wal_lost(self, upstream: str, missing: object) -> None:
        if self.archive_failure is not None:
            raise self.archive_failure

    def clone(self, upstream: str, progress: Progress) -> None:
        self.require_room(upstream)
        source = self.world.postgres(upstream)
        self.starts.append(f"clone {upstream}")
        if self.refuse_clone or source.state is not ServerState.PRIMARY:
            raise PostgresFailed(f"{upstream} is no primary", hint="It is a test.")
        self.disk, self.half_rewound = replace(source.disk, unlogged=(), aside=None), False
        self.has_slots.clear()
        self.state = ServerState.STOPPED

    def rewind(self, upstream: str, progress: Progress) -> Mapping[str, object]:
        source = self.world.postgres(upstream)
        self.starts.append(f"rewind {upstream}")
        if self.rewinds_to_refuse:
            self.rewinds_to_refuse -= 1
            raise RewindNotBegun(f"{upstream} cannot be reached", hint="It is a test.")
        if self.refuse_rewind or source.state is not ServerState.PRIMARY:
            self.half_rewound = True
            raise PostgresFailed(f"cannot rewind against {upstream}", hint="It is a test.")
        has = source.disk.end - self.rewinds_lack
        self.disk = replace(source.disk, end=has, whole_from=source.disk.end, unlogged=(), aside=None)
        return {}

    def end_other_streams(self, addresses: Mapping[str, str]) -> int:
        return 0  # each name has one host here; tests/sim has two

    def repair_roles(self) -> tuple[str, ...]:
        if not self.is_primary():  # it may have ended in the very round that asks
            raise PostgresFailed("no primary answers", hint="It is a test.")
        lacked, self.roles_lack = self.roles_lack, ()
        return lacked

    def verify_upstream(self, upstream: str, *, to_clone: bool = False) -> None:
        if self.refuses_to_follow is not None:
            raise self.refuses_to_follow

    def on_death(self, died: Callable[[], None]) -> None:
        self.world.deaths[self.name] = died

    def receive(self) -> None:
        """Whatever the upstream has now, if it can be reached and fits."""
        self._show_replayed()
        incomplete = self.state is ServerState.STARTING and self.disk.end < self.disk.whole_from
        if self.state is not ServerState.STANDBY and not incomplete:
            self.streaming = False
            return
        source = self.world.source_of(self) if self.upstream != self.cut else None
        mine = self.observe()
        theirs = source.observe() if source else None
        fits = (
            isinstance(mine, Server)
            and isinstance(theirs, Server)
            and theirs.state is ServerState.PRIMARY
            and source is not None
            and source.oldest_wal <= self.disk.end <= theirs.received_lsn
            and (not self.slot or self.slot in source.has_slots)
            and choose_rejoin_method(mine, self.disk.end, theirs) is RejoinMethod.FOLLOW
        )
        self.streaming = fits
        if fits and source is not None and self.replays:
            self.disk = replace(source.disk)
