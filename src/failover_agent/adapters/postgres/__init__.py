"""The adapter for this node's PostgreSQL, with one subpackage per concern."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.access import passwords, poolers
from failover_agent.adapters.postgres.access.logins import prove_login
from failover_agent.adapters.postgres.access.own_roles import OwnRoles
from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.data_dir import (
    abandoned_data,
    interrupted,
    on_disk,
    tablespaces,
    unlogged,
)
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import (
    after_restore,
    initdb_and_clone,
    needed_wal,
    rewind,
    space,
)
from failover_agent.adapters.postgres.rebuild.backup_copy import BackupCopies
from failover_agent.adapters.postgres.rebuild.in_place_restore import LocalRestore
from failover_agent.adapters.postgres.replication import receiver, subscriptions
from failover_agent.adapters.postgres.replication.failed_start import FailedStart
from failover_agent.adapters.postgres.replication.sealing import Sealing
from failover_agent.adapters.postgres.replication.slots import Slots
from failover_agent.adapters.postgres.replication.stalled_start import StalledStart
from failover_agent.adapters.postgres.replication.synchronous import Synchronous
from failover_agent.adapters.postgres.server import (
    busy,
    index_check,
    process,
    settings,
    switchover_load,
    unlogged_rows,
)
from failover_agent.adapters.postgres.server.control import COMMAND_TIMEOUT_S, ServerControl
from failover_agent.adapters.postgres.server.crashes import CrashWatch
from failover_agent.adapters.postgres.server.observe import ServerObserver
from failover_agent.adapters.postgres.server.shutdown import KILL_TIMEOUT_S
from failover_agent.core.backup.archive import Unarchived
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.failover.foresight import SwitchoverLoad
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.failover.seals import Position
from failover_agent.core.failover.unlogged_loss import UnloggedRows
from failover_agent.core.model import Server, SyncSet, Unknown
from failover_agent.core.monitoring.work import Work
from failover_agent.core.replication.copying import MissingWal
from failover_agent.core.replication.delayed_standby import Replayed
from failover_agent.core.replication.quorum import CommitQuorum, SyncSeen
from failover_agent.core.replication.slots import Change, SlotsSeen
from failover_agent.errors import PostgresFailed
from failover_agent.ports import Clock, Progress

__all__ = ["LocalPostgres", "PostgresPlan"]

# ALTER SUBSCRIPTION works only in the subscription's database; the catalog is shared. Without its slot name,
# a later DROP SUBSCRIPTION leaves the publisher's slot to the cluster that this one was detached from.
_DISABLE_SUBSCRIPTIONS = """
WITH changed AS (UPDATE pg_subscription SET subenabled = false, subslotname = NULL RETURNING 1)
SELECT count(*) FROM changed
"""


class LocalPostgres:
    """Implements `ports.Postgres`, and `ports.InPlaceRestore`."""

    def __init__(
        self,
        plan: PostgresPlan,
        unit: Unit,
        clock: Clock,
        ask_passwords: passwords.AskMember = lambda _name: Unknown("not asked"),
    ) -> None:
        self._plan = plan
        self._ask_passwords = ask_passwords
        self._unit = unit
        self._sql = sql = LocalSql(plan)
        postmaster = process.Postmaster(unit, plan.program("postgres"))
        self._sealing = Sealing(plan, unit, sql, postmaster)
        self._control = ServerControl(plan, unit, sql, postmaster, self._sealing.unless_blocked)
        self._observer = ServerObserver(plan, sql, postmaster, clock)
        self._stalled_start = StalledStart(plan, unit, postmaster.pid)
        self._failed_start = FailedStart(plan, unit)
        self._crashes = CrashWatch(plan, unit, postmaster)
        self._synchronous = Synchronous(plan, sql)
        self._slots = Slots(plan)
        self._roles = OwnRoles(plan, ask_passwords)
        self._in_place_restore = LocalRestore(plan, sql, self._control)

    def undo_interrupted_start(self) -> bool:
        self._control.undo_interrupted_start()
        settings.create_slot_limit_file(self._plan)
        self._control.renew_conninfo()
        return interrupted.is_half_rewound(self._plan)

    def observe(self, *, fresh: bool = False) -> Server | Unknown:
        server = self._stalled_start.add_to(self._observer.observe(fresh=fresh))
        server = self._failed_start.add_to(server)
        server = self._crashes.add_to(server)
        if isinstance(server, Server) and self._control.is_promoting():
            return replace(server, promoting=True)
        return server

    def current_work(self) -> Work | None:
        return self._control.work.current()

    def start_standby(self, upstream: str) -> None:
        self._stalled_start.forget()
        self._sealing.refuse_if_cut(upstream)
        if not upstream:  # an election may be waiting for this start
            self._failed_start.skip_last_run()
        with self._failed_start.watching(), self._stalled_start.watching():
            self._control.start_standby(upstream)

    def start_primary(self, sync_sets_in_force: Iterable[SyncSet] = ()) -> None:
        self._control.start_primary(sync_sets_in_force)

    def await_start(self) -> None:
        self._control.await_start()

    def pause_restores(self) -> None:
        self._control.pause_restores()

    def update_restore_pause(self, *, is_streaming: bool) -> None:
        self._control.update_restore_pause(is_streaming)

    def end_wal_receiver(self, *, kill: bool) -> None:
        receiver.end(self._unit, kill=kill)

    def follow(self, upstream: str, slot: str = "") -> None:
        self._sealing.refuse_if_cut(upstream)
        self._control.follow(upstream, slot)

    def promote(
        self, timeout_s: float, deadline: float, *, above: int, unarchived: Unarchived | None = None
    ) -> int | None:
        timeline = self._control.promote(timeout_s, deadline, above, unarchived)
        self._forget_the_standby()
        return timeline

    def await_promotion(self, deadline: float) -> None:
        self._control.await_promotion(deadline)
        self._forget_the_standby()

    def finish_promotion(self) -> int:
        timeline = self._control.finish_promotion()
        self._forget_the_standby()
        return timeline

    def mark_indexes(self, state: str) -> None:
        self._sql.do(index_check.marking(state), COMMAND_TIMEOUT_S)
        self._observer.forget()  # or it might be repeated, without the mark

    def check_indexes(self, state_after: str, progress: Progress) -> str:
        return index_check.check(self._plan, state_after, progress)

    def set_unlogged_aside(self) -> None:
        unlogged.set_aside(self._plan)

    def has_unlogged_aside(self) -> bool:
        return self._control.has_unlogged_aside()

    def promote_offline(self, deadline: float, *, above: int, unarchived: Unarchived | None = None) -> None:
        self._control.promote_offline(deadline, above, unarchived)
        self._forget_the_standby()

    def _forget_the_standby(self) -> None:
        self._observer.forget()
        self._synchronous.forget()
        self._failed_start.forget()

    def timeline_start(self) -> TimelineStart | Unknown:
        return self._control.timeline_start()

    def pause_poolers(self, limit_s: float, *, hold_s: float = 0.0) -> int | None:
        return poolers.pause(self._sql, limit_s, hold_s)

    def end_client_sessions(self, limit_s: float) -> None:
        poolers.end_clients(self._sql, limit_s)

    def stop(
        self, timeout_s: float, *, archives: bool = True, successor: str = "", while_advancing: bool = False
    ) -> None:
        self._control.shutdown.stop(timeout_s, archives, successor, while_advancing)

    def await_exit(self) -> None:
        self._control.shutdown.await_exit()

    def kill(self, timeout_s: float = KILL_TIMEOUT_S, *, may_linger: bool = False) -> None:
        self._control.shutdown.kill(timeout_s, may_linger)

    def checkpoint(self) -> None:
        self._control.checkpoint()

    def checkpoint_before_stop(self, *, archives: bool) -> None:
        if not busy.may_skip_checkpoint_before_stop(self._plan, self._sql, archives):
            self.checkpoint()

    def switchover_load(self) -> SwitchoverLoad:
        return switchover_load.estimate(self._plan, self._sql)

    def unlogged_rows(self) -> UnloggedRows:
        return unlogged_rows.search(self._plan)

    def checkpoint_for_rewind(self) -> None:
        if not busy.may_skip_checkpoint_for_rewind(self._plan, self._sql):
            self.checkpoint()

    def wal_end(self) -> int | Unknown:
        return on_disk.wal_end(self._plan, self._observer.flushed())

    def init(self, progress: Progress) -> None:
        self._observer.seen_timeline.forget()
        initdb_and_clone.init(self._plan, progress)

    def clone(self, upstream: str, progress: Progress) -> None:
        self._observer.seen_timeline.forget()
        initdb_and_clone.clone(self._plan, upstream, progress)
        self._failed_start.forget()

    def require_room(self, upstream: str) -> None:
        space.require_for_clone(self._plan, upstream)

    def confirm_wal_lost(self, upstream: str, missing: MissingWal) -> None:
        needed_wal.confirm_lost(self._plan, upstream, missing)

    def copies(self, *, always: bool, settings_file: str = "") -> BackupCopies:
        """Return the cloner that restores from backups. `always`: even if copying the primary is faster."""

        def forget() -> None:
            self._observer.seen_timeline.forget()
            self._failed_start.forget()

        return BackupCopies(self._plan, forget, always=always, settings_file=settings_file)

    def rewind(self, upstream: str, progress: Progress) -> Mapping[str, object]:
        self._observer.seen_timeline.forget()
        self._failed_start.forget()
        return rewind.rewind(self._plan, upstream, progress)

    def archive_all(self, timeout_s: float) -> tuple[str, int]:
        return self._in_place_restore.archive_all(timeout_s)

    def restore(self, request: Restoring, named: int, progress: Progress) -> None:
        self._observer.seen_timeline.forget()
        self._in_place_restore.restore(request, named, progress)

    def replay(self, request: Restoring, progress: Progress) -> None:
        self._in_place_restore.replay(request, progress)

    def current_roles(self) -> Mapping[str, object]:
        return after_restore.current(self._plan)

    def reapply_roles(
        self,
        before: Mapping[str, object],
        with_roles: bool,
        save: Callable[[Sequence[str]], None],
        progress: Progress,
    ) -> None:
        after_restore.reapply_roles(self._plan, before, with_roles, save, progress)

    def replayed(self) -> Replayed:
        return self._in_place_restore.replayed()

    def discard_abandoned(self, upstream: str, *, half_restored: bool) -> None:
        abandoned_data.discard(self._plan, upstream, half_restored)

    def sync(self) -> SyncSeen | Unknown:
        return self._synchronous.observe()

    def set_sync(self, wait: CommitQuorum) -> int:
        return self._synchronous.wait_for(wait)

    def block_peer(self, name: str) -> Position:
        seen = self._observer.observe()
        position = self._sealing.seal(name, seen.timeline if isinstance(seen, Server) else 0)
        if isinstance(seen, Unknown):
            # The control file may name an older timeline, and a repeated request gets the first answer.
            raise PostgresFailed(
                f"the timeline of this server is not known: {seen.why}",
                hint="Nothing to do: the agent retries.",
            )
        return position

    def keep_blocked(self, name: str) -> None:
        self._sealing.keep_blocked(name)

    def unblock_peer(self) -> None:
        self._sealing.unblock_peer()

    def slots(self) -> SlotsSeen | Unknown:
        return self._slots.observe()

    def change_slots(self, changes: Sequence[Change]) -> None:
        self._slots.change(changes)

    def hasten_slot_sync(self) -> None:
        self._slots.hasten_sync()

    def confirm_slots(self, positions: Mapping[str, int], timeout_s: float) -> None:
        self._slots.confirm(positions, timeout_s)

    def remove_slots(self, names: Sequence[str]) -> None:
        self._slots.remove(names)

    def repair_roles(self) -> tuple[str, ...]:
        return self._roles.mend()

    def end_other_streams(self, addresses: Mapping[str, str]) -> int:
        return self._synchronous.end_other_streams(addresses)

    def learn_agents(self, is_newer: Mapping[str, bool]) -> None:
        if settings.learn_agents(self._plan, is_newer):
            self._control.renew_conninfo()

    def disable_pglogical(self) -> tuple[str, ...]:
        return subscriptions.disable_pglogical(self._plan)

    def disable_subscriptions(self) -> int:
        row = self._sql.do(_DISABLE_SUBSCRIPTIONS, COMMAND_TIMEOUT_S)
        return int(row[0]) if row else 0

    def verify_upstream(self, upstream: str, *, to_clone: bool = False) -> None:
        passwords.catch_up(self._plan, self._ask_passwords, [upstream])
        for role in (REPLICATOR, REWINDER):
            prove_login(self._plan, upstream, role)
        tablespaces.refuse_missing(self._plan, tablespaces.of_member(self._plan, upstream))
        if to_clone:
            sizes = space.sizes_on(self._plan, upstream, space.REQUEST_S)
            space.refuse_too_little(self._plan.node, sizes)

    def on_death(self, died: Callable[[], None]) -> None:
        process.watch_death(self._unit, self._plan.program("postgres"), died)
        self._crashes.start(died)
