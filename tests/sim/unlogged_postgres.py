"""A simulated PostgreSQL that has unlogged rows whenever it is the primary (N10)."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from failover_agent.core.model import ServerState
from failover_agent.errors import LeaseMovedOn
from tests.sim.host import Host
from tests.sim.postgres import CHECKPOINT_BYTES, SimPostgres

if TYPE_CHECKING:
    from tests.sim.life import Life
    from tests.sim.world import World

WalEnd = tuple[int, int]  # the line, and the position on it


class UnloggedPostgres(SimPostgres):
    def __init__(self, host: Host, world: World) -> None:
        super().__init__(host, world)
        self._shut_down_at: WalEnd | None = None  # of a primary, until the next start
        self._aside_at: WalEnd | None = None
        self._owed_at: WalEnd | None = None  # a promotion from here must keep the rows

    def _end(self) -> WalEnd | None:
        return None if self.wal is None else (self.wal.line.number, self.wal.flushed)

    def shut_down_with_the_host(self) -> None:
        assert self.wal is not None
        self.stopping = True
        self.forget_sessions()
        self.wal.append(CHECKPOINT_BYTES)
        self.host.reassess()
        self.host.after(0.1, partial(self._stopped, self.process))

    def _stopped(self, process: int) -> None:
        was_primary = self.state is ServerState.PRIMARY
        super()._stopped(process)
        if was_primary and self.state is ServerState.STOPPED:
            self._shut_down_at = self._owed_at = self._end()

    def set_unlogged_aside(self) -> None:
        if self._shut_down_at == self._end():
            self.host.disk_busy(0.005, 0.05)
            self._aside_at = self._end()

    def has_unlogged_aside(self) -> bool:
        return self._aside_at is not None and self._aside_at == self._end()

    def starts_with_its_file(self) -> None:
        self._shut_down_at = None  # a start that fails earlier leaves the control file as it was
        super().starts_with_its_file()

    def _start(self, becomes: ServerState, upstream: str) -> None:
        if upstream or (becomes is ServerState.PRIMARY and not self.starts_to_fail):
            self._aside_at = self._owed_at = None
        super()._start(becomes, upstream)

    def follow(self, upstream: str, slot: str = "") -> None:
        super().follow(upstream, slot)
        if upstream:
            self._aside_at = self._owed_at = None

    def promote(self, timeout_s: float, deadline: float, *, above: int, **archive: object) -> int | None:
        if self._owed_at == self._end():
            self.world.mistake(self.host, "N10", "its unlogged tables are emptied after a clean shutdown")
        return super().promote(timeout_s, deadline, above=above, **archive)

    def promote_offline(self, deadline: float, *, above: int, **_archive: object) -> None:
        host = self.host
        if self.state is not ServerState.STOPPED:
            self.world.mistake(host, "N10", "a single-user server starts beside another")
        host.disk_busy(0.005, 0.04)
        if host.boottime() >= deadline:
            raise LeaseMovedOn("the promotion came too late", hint="It is a simulation.")

        self.world.trigger(host, "promote")
        began_at = self._end()
        host.after(host.dice.uniform(0.05, 0.5), partial(self._end_recovery, host.life, above))
        while self._end() == began_at:
            host.scheduler.sleep(0.02)
        host.disk_busy(0.01, 0.3)

    def _end_recovery(self, parent: Life | None, above: int) -> None:
        """The single-user server ends with its agent, but runs on while that is suspended."""
        if parent is None or not parent.alive or self.wal is None:
            return
        if self.host.disk_hangs:
            self.host.after(0.3, partial(self._end_recovery, parent, above))
            return

        self.begin_timeline(above)
        self.wal.append(CHECKPOINT_BYTES)
        self.wal.flush(self.wal.written)
        self.world.promoted(self.host)
        self._aside_at = None
        self._shut_down_at = self._owed_at = self._end()
        self.world.trigger(self.host, "promoted-offline")
