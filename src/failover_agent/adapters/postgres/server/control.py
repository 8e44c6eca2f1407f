"""Starts, repoints and promotes PostgreSQL (N1, S7)."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager
from functools import partial
from typing import NamedTuple

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.access.sql import IS_NOT_THE_AGENT, REPLAY_IS_BLOCKED, Ask, LocalSql
from failover_agent.adapters.postgres.data_dir import (
    archive_status,
    on_disk,
    tablespaces,
    timelines,
    unlogged,
)
from failover_agent.adapters.postgres.data_dir.interrupted import refuse_half_rewound
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.replication import failover_slots, left_over_slots
from failover_agent.adapters.postgres.server import (
    hot_standby_settings,
    long_work,
    process,
    promote,
    restore_pause,
    settings,
)
from failover_agent.adapters.postgres.server.shutdown import Shutdown
from failover_agent.core.backup.archive import Unarchived
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.model import SyncSet, Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, at_start
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.killpoints import crash_point
from primacy_base.common import files, postgres_conf, programs, progress
from primacy_base.common.wait import poll

START_STALL_S = 300.0  # a standby may have to wait for WAL
PROMOTE_STALL_S = 30.0
CHECKPOINT_STALL_S = 120.0
ASK_FOR_S = 1.0  # on one connection, between two looks at the signs of progress
COMMAND_TIMEOUT_S = 5.0
POLL_S = 0.01
UNBLOCK_AFTER_S = 0.1  # until a promotion ends the processes that hold it up
_END_SLOT_SYNC = f"""
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
 WHERE backend_type ~ '^slotsync' OR (state = 'active' AND starts_with(query, '{failover_slots.COPY_NOW}'))
"""  # noqa: S608  # no external input
END_BLOCKING_SESSIONS = f"""
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
 WHERE backend_type = 'client backend' AND {REPLAY_IS_BLOCKED}
   AND {IS_NOT_THE_AGENT}
"""  # noqa: S608  # no external input
# The timeline and segment size, as in `on_disk.ControlFile`, without starting a program.
_CONTROL = """
SELECT greatest(timeline_id, min_recovery_end_timeline), bytes_per_wal_segment
  FROM pg_control_checkpoint(), pg_control_recovery(), pg_control_init()
"""
_SEGMENT_IF_ARCHIVING = (
    "SELECT pg_walfile_name(pg_current_wal_flush_lsn()) WHERE current_setting('archive_mode') <> 'off'"
)
_REPLAYED = "SELECT pg_last_wal_replay_lsn() - '0/0'"


Guard = Callable[[str], AbstractContextManager[None]]


class _Offer(NamedTuple):
    """The segments that were marked for the archiver before a promotion (N8)."""

    unarchived: Unarchived
    segment_bytes: int
    names: list[str]


class ServerControl:
    def __init__(
        self,
        plan: PostgresPlan,
        unit: Unit,
        sql: LocalSql,
        postmaster: process.Postmaster,
        unless_blocked: Guard,
    ) -> None:
        self._plan = plan
        self._unit = unit
        self._sql = sql
        self._postmaster = postmaster.pid
        self._reload = postmaster.reload
        self._not_cut_from = unless_blocked
        self._promotion = promote.PromotionRequest(plan)
        self._offer: _Offer | None = None
        self._restore_pause = restore_pause.RestorePause(plan)
        self.work = long_work.ServerWork()
        self.shutdown = Shutdown(plan, unit, sql, postmaster, self.work)

    def undo_interrupted_start(self) -> None:
        """Clean up after an interrupted start. The caller ensures that no other agent process is starting."""
        try:
            files.remove_durably(self._plan.may_start)
            restore_pause.end(self._plan)
            if (self._plan.data_dir / "PG_VERSION").exists():
                settings.put_standby_signal(self._plan)
        except OSError as error:
            raise PostgresFailed(
                f"cannot clean up after an interrupted start: {error}", hint="Check the disk."
            ) from error

    def renew_conninfo(self) -> None:
        with self._not_cut_from(""):  # a seal must not clear the upstream between the read and the write
            changed = settings.renew_conninfo(self._plan)
        if changed:
            self._reload()

    def start_standby(self, upstream: str) -> None:
        refuse_half_rewound(self._plan)
        left_over_slots.mark(self._plan)
        settings.write_passfile(self._plan)
        settings.write_slots_config(self._plan, settings.slots_config(self._plan))
        self._write_upstream(upstream)
        raised = self._raised()
        if raised:
            self._write_upstream(upstream, raised)
        settings.put_standby_signal(self._plan)
        self._start()
        if upstream:
            unlogged.discard(self._plan)
        if raised:
            # Only for this start: the next one as primary uses the configured values. Until then, PostgreSQL
            # shows a pending restart.
            try:
                self._write_upstream(upstream)
            except PostgresFailed:
                self._write_upstream("")  # sealed while it started (F2)
            self._sql.do("SELECT pg_reload_conf()", COMMAND_TIMEOUT_S)

    def start_recovery(self, target: Mapping[str, str]) -> None:
        """Start a server that replays from the archive up to a target, unless one is running (B1)."""
        if self._postmaster() is not None:
            return
        settings.write_passfile(self._plan)
        settings.write_slots_config(self._plan, settings.slots_config(self._plan))
        restore_pause.end(self._plan)
        self._write_upstream("")
        quoted = {name: postgres_conf.quoted(value) for name, value in target.items()}
        self._write_upstream("", {**self._raised(), **quoted})
        settings.put_standby_signal(self._plan)
        self._start()

    def pause_restores(self) -> None:
        self._restore_pause.renew()

    def update_restore_pause(self, is_streaming: bool) -> None:
        if self.is_promoting():
            self._restore_pause.renew()
        self._restore_pause.update(is_streaming)

    def is_running(self) -> bool:
        return self._postmaster() is not None

    def _write_upstream(
        self, upstream: str, raised: Mapping[str, int | str] = settings.NOTHING_RAISED
    ) -> None:
        """Write the upstream to agent.conf. Raises PostgresFailed, also if this node is sealed against it."""
        with self._not_cut_from(upstream):
            settings.write_agent_config(self._plan, upstream, raised=raised)

    def _raised(self) -> dict[str, int]:
        """Return the settings that must be raised above the configured values to replay the local WAL."""
        least = on_disk.read_control(self._plan).required
        return hot_standby_settings.raised(least, settings.in_files(self._plan, least))

    def start_primary(self, sync_sets_in_force: Iterable[SyncSet]) -> None:
        settings.write_passfile(self._plan)
        # A restart within the same epoch: the lease promises which standbys its commits wait for.
        versions = tuple(sync_sets_in_force)
        wait = at_start(settings.written_waits(self._plan), versions)
        if wait is None:
            raise PostgresFailed(
                "cannot start: the lease may name any of several lists of standbys, and none fits them all:"
                f" {'; '.join(map(str, versions))}",
                hint="Nothing to do: PostgreSQL starts once it is known which lease write was accepted.",
            )
        settings.write_agent_config(self._plan, "", wait)
        unlogged.settle(self._plan)
        settings.take_standby_signal(self._plan)
        try:
            self._start()
            self._await_end_of_recovery("start", START_STALL_S)
        finally:
            settings.put_standby_signal(self._plan)

        with contextlib.suppress(PostgresFailed):  # the server runs, and a gap in the archive raises an alert
            if row := self._sql.do(_SEGMENT_IF_ARCHIVING, COMMAND_TIMEOUT_S):
                archive_status.offer_last_complete(self._plan, row[0])

    def _start(self) -> None:
        refuse_half_rewound(self._plan)
        promote.remove_recovery_signal(self._plan)
        timelines.tidy(self._plan)
        tablespaces.settle(self._plan)
        tablespaces.hide_old_versions(self._plan)
        if self._unit.processes():
            if self._postmaster() is not None:
                raise PostgresFailed("PostgreSQL is already running", hint="Stop it first.")
            self.shutdown.kill(freeing_s=math.inf)  # orphans of a dead postmaster hold its shared memory
        self._promotion.forget()

        with self._recovering() as stall:
            self._start_unit(stall)
            self._wait_for_connections(stall)

    def await_start(self) -> None:
        if self._postmaster() is not None:
            with self._recovering() as stall:
                self._wait_for_connections(stall)

    @contextlib.contextmanager
    def _recovering(self) -> Iterator[programs.Stall]:
        """Yield the limit of a start. A server that exceeds it is killed, or it would stay `starting`."""
        with self.work.showing("recovery") as shown:
            try:
                yield programs.Stall(START_STALL_S, long_work.recovery_signs(self._plan, self._unit, shown))
            except PostgresFailed:
                if self._postmaster() is not None:
                    self.shutdown.kill(freeing_s=math.inf)
                raise

    def _start_unit(self, stall: programs.Stall) -> None:
        try:
            files.write_durably(self._plan.may_start, "", mode=0o644)
            try:
                crash_point("allowed-before-start")
                self._unit.start(stall)
                crash_point("started-before-signal")
            finally:
                files.remove_durably(self._plan.may_start)
        except OSError as error:
            raise PostgresFailed(
                f"{self._plan.may_start}: {error.strerror or error}", hint="Is /run full?"
            ) from error

    def _wait_for_connections(self, stall: programs.Stall) -> None:
        for left in progress.poll(*stall.signs, stalled_s=stall.limit_s, every_s=POLL_S):
            try:
                self._sql.do("SELECT 1", COMMAND_TIMEOUT_S)
                return
            except AgentError:
                if left <= 0 or self._postmaster() is None:
                    raise

    def checkpoint(self) -> None:
        watch = progress.Watch(long_work.checkpoint_sign(self._unit), stalled_s=CHECKPOINT_STALL_S)
        with self.work.showing("checkpoint"):
            self._sql.do_while_advancing("CHECKPOINT", watch)

    def follow(self, upstream: str, slot: str = "") -> None:
        settings.write_passfile(self._plan)
        logical = self._is_logical() if slot and self._plan.brings_logical_slots else False
        # Before the upstream changes: the new one may not have the previous slot.
        settings.write_slots_config(self._plan, settings.slots_config(self._plan, slot, logical))
        self._write_upstream(upstream)
        # Reload even if the file was unchanged: the agent's previous run may have died before its reload.
        self._sql.do("SELECT pg_reload_conf()", COMMAND_TIMEOUT_S)
        if upstream and unlogged.is_aside(self._plan):
            unlogged.discard(self._plan)

    def _is_logical(self) -> bool:
        query = (
            "SELECT 'logical' IN (current_setting('wal_level'), current_setting('effective_wal_level', true))"
        )
        return self._sql.do(query, COMMAND_TIMEOUT_S) == (True,)

    def is_promoting(self) -> bool:
        """True from the request for a promotion until `finish_promotion`, or until that server ends."""
        return self._promotion.is_requested_of(self._postmaster)

    def promote(
        self, timeout_s: float, deadline: float, above: int, unarchived: Unarchived | None = None
    ) -> int | None:
        postmaster = self._running_postmaster()

        def steps(ask: Ask) -> int | None:
            self._refuse_held_replay(ask)
            self._confirm_no_sync_standbys(ask)
            control = ask(_CONTROL)
            assert control is not None, "there is one control file"
            timelines.pass_over(self._plan, control[0], above)

            # Before the promotion: its first checkpoint may recycle what counts as archived.
            self._offer = None
            if unarchived:
                size = control[1]
                self._offer = _Offer(unarchived, size, archive_status.offer(self._plan, unarchived, size))
            crash_point("offered-before-promote")

            self._promotion.request(postmaster, deadline)
            return self._finish_promotion(ask) if _leaves_recovery(ask, timeout_s) else None

        with self._restoring_nothing():
            return self._sql.together("promotion", steps, timeout_s + PROMOTE_STALL_S)

    def has_unlogged_aside(self) -> bool:
        if not unlogged.is_aside(self._plan):
            return False

        end = unlogged.shutdown_end(self._plan)
        if end is not None and self._sql.do(_REPLAYED, COMMAND_TIMEOUT_S) == (end,):
            return True

        unlogged.discard(self._plan)
        return False

    def promote_offline(self, deadline: float, above: int, unarchived: Unarchived | None) -> None:
        try:
            with self.work.showing("recovery"):
                self._end_recovery_offline(deadline, above, unarchived)
                crash_point("offline-before-unlogged")
                unlogged.put_back(self._plan)
        except PostgresFailed:
            unlogged.settle(self._plan)  # so that the next attempt is an ordinary promotion
            raise

    def _end_recovery_offline(self, deadline: float, above: int, unarchived: Unarchived | None) -> None:
        plan = self._plan
        control = on_disk.read_control(plan)
        size = control.segment_bytes
        timelines.pass_over(plan, control.timeline, above)
        offered = archive_status.offer(plan, unarchived, size) if unarchived else []

        promote.promote_offline(plan, deadline)

        timeline = on_disk.read_control(plan).timeline
        if archive_status.is_ready(plan, f"{timeline:08X}.history"):  # so archive_mode is on
            timelines.tell_archiver(plan)
            if unarchived:
                archive_status.offer_rest(plan, unarchived, size, offered, timeline)

    def await_promotion(self, deadline: float) -> None:
        with self._restoring_nothing():
            self._promotion.repeat_if_inherited(self._running_postmaster(), deadline)
            self._await_end_of_recovery("promotion", PROMOTE_STALL_S)

    def finish_promotion(self) -> int:
        return self._sql.together("promotion", self._finish_promotion, PROMOTE_STALL_S)

    def _finish_promotion(self, ask: Ask) -> int:
        row = ask("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
        if row is None:
            raise PostgresFailed(
                "the promoted server shows no timeline", hint="Check `journalctl -u primacy-postgresql`."
            )

        timeline = int(row[0][:8], 16)
        if ask("SELECT current_setting('archive_mode')") != ("off",):
            timelines.tell_archiver(self._plan)
            if offer := self._offer:
                archive_status.offer_rest(
                    self._plan, offer.unarchived, offer.segment_bytes, offer.names, timeline
                )

        settings.put_standby_signal(self._plan)
        self._promotion.forget()
        return timeline

    @contextlib.contextmanager
    def _restoring_nothing(self) -> Iterator[None]:
        """Pause restore_command for a promotion, and put standby.signal back whatever the outcome (N1)."""
        self._restore_pause.renew()
        try:
            yield
        finally:
            restore_pause.end(self._plan)
            settings.put_standby_signal(self._plan)

    def _await_end_of_recovery(self, what: str, stalled_s: float) -> None:
        """Wait while recovery advances. A query that fails meanwhile is repeated. Raises PostgresFailed."""
        signs = long_work.recovery_signs(self._plan, self._unit)
        for _ in progress.poll(*signs, stalled_s=stalled_s, every_s=POLL_S):
            self._running_postmaster(what)
            with contextlib.suppress(PostgresFailed):
                if self._sql.together(
                    what, partial(_leaves_recovery, timeout_s=ASK_FOR_S), COMMAND_TIMEOUT_S
                ):
                    return

        raise PostgresFailed(
            f"{what}: PostgreSQL is still in recovery, and has made no progress for {stalled_s:g} s",
            hint="Check `journalctl -u primacy-postgresql`, and `journalctl -k` for disk errors.",
        )

    def _running_postmaster(self, what: str = "promotion") -> int:
        postmaster = self._postmaster()
        if postmaster is None:
            raise PostgresFailed(
                f"{what}: PostgreSQL is not running", hint="Check `journalctl -u primacy-postgresql`."
            )
        return postmaster

    def _refuse_held_replay(self, ask: Ask) -> None:
        """Refuse if replay is paused by a setting that is too low: the promotion would never complete."""
        row = ask(f"SELECT {hot_standby_settings.held_column(self._plan.version)}")
        if row and (why := hot_standby_settings.held(self._plan, row[0])):
            raise PostgresFailed(
                f"promotion: replay is held, {why}",
                hint="Nothing to do: the agent restarts PostgreSQL with the primary's value.",
            )

    def timeline_start(self) -> TimelineStart | Unknown:
        try:
            row = self._sql.do("SELECT pg_walfile_name(pg_current_wal_insert_lsn())", COMMAND_TIMEOUT_S)
        except PostgresFailed as error:
            return Unknown(str(error.args[0]))
        if row is None or row[0] is None:
            return Unknown("PostgreSQL shows no timeline")
        return on_disk.timeline_start(self._plan, int(row[0][:8], 16))

    def _confirm_no_sync_standbys(self, ask: Ask) -> None:
        """Clear synchronous_standby_names before a promotion, and confirm that it took effect (S7)."""
        show = "SELECT current_setting('synchronous_standby_names')"
        if settings.written_waits(self._plan) == NO_QUORUM and ask(show) == ("",):
            return
        settings.write_agent_config(self._plan, "")
        ask("SELECT pg_reload_conf()")
        for left in poll(COMMAND_TIMEOUT_S, POLL_S):
            # Use a new connection each time: what an old one shows proves nothing about new ones.
            if (value := self._sql.do(show, COMMAND_TIMEOUT_S)) == ("",):
                return
            if left <= 0:
                raise PostgresFailed(
                    f"synchronous_standby_names is {value!r} after the agent cleared it",
                    hint="ALTER SYSTEM or the command line overrides the agent's file: remove that setting.",
                )


def _leaves_recovery(ask: Ask, timeout_s: float) -> bool:
    """True as soon as recovery has ended; False after `timeout_s`."""
    for left in poll(timeout_s, POLL_S):
        if ask("SELECT pg_is_in_recovery()") == (False,):
            return True
        if timeout_s - left > UNBLOCK_AFTER_S:
            # The end of recovery waits for this worker. In early releases of 17 and 18, it waits in turn for
            # the lost primary's answer, until TCP gives up.
            ask(_END_SLOT_SYNC)
            # Replay waits for a conflicting query even during a promotion. Resetting the clients' TCP
            # connections reaches neither a local session nor a query that does not check its socket.
            ask(END_BLOCKING_SESSIONS)
    return False
