"""Changes the primary's synchronous standbys, and determines from when every commit obeys the list (S3).

`pg_reload_conf` is asynchronous. Commits may be acknowledged under the old list until three kinds of
processes have read the new one. Each is verified by something that it could not otherwise do:

  postmaster     A *new* connection inherits its settings. Once one shows the new list, every child has been
                 signalled, because the postmaster does both in one step.
  checkpointer   It tells backends whether to wait at all. If the old list was empty, a nonexistent standby
                 is named first, until a test commit is seen to wait. At the wraparound limit nothing can
                 commit, and two checkpoints are the proof: it reads the settings before it begins each.
  walsenders     Each releases commits by the list that it read last, once per loop iteration. A record
                 written after the signal is sent in that iteration or later, and acknowledged later still,
                 so a walsender whose standby has flushed it has read the new list. One that does not get
                 there is terminated, and its standby reconnects.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import psycopg
from psycopg.errors import ProgramLimitExceeded, QueryCanceled

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, PostgresPlan
from failover_agent.adapters.postgres.replication.standby_names import node_of, parsed, standby_names
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import CommitQuorum, SyncSeen, waits
from failover_agent.errors import AgentError, PostgresFailed
from primacy_base.common import files
from primacy_base.common.wait import poll

COMMAND_TIMEOUT_S = 3.0
SHOWN_S = 3.0  # from the reload until a new connection shows it
SENDERS_S = 1.0  # for a standby to flush the barrier, before its walsender is terminated
# Repeated while one makes progress: in a burst of WAL, terminating them all would empty the sync set (S6).
SENDERS_ROUNDS = 5
GONE_S = 2.0
PROBE_S = 10.0
POLL_S = 0.01

NO_SUCH_STANDBY = "primacy-nobody"

_SHOW = "SELECT current_setting('synchronous_standby_names')"
_SINCE = "SELECT pg_postmaster_start_time()::text"
_SENDERS = """
SELECT coalesce(json_agg(json_build_array(
         pid, application_name, usename, state, flush_lsn - '0/0'::pg_lsn)), '[]')
  FROM pg_stat_replication
"""
_ADDRESSES = f"""
SELECT coalesce(json_agg(json_build_array(pid, application_name, host(client_addr))), '[]')
  FROM pg_stat_replication WHERE usename = '{REPLICATOR}'
"""  # noqa: S608  # no external input
_CLIENTS_WAIT = """
SELECT json_build_array(count(*), coalesce(extract(epoch FROM max(clock_timestamp() - query_start)), 0))
  FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name <> 'primacy-probe'
"""
_QUERY = f"SELECT ({_SHOW}), ({_SENDERS}), ({_SINCE}), ({_CLIENTS_WAIT})"
_WAITING = """
SELECT count(*) FROM pg_stat_activity WHERE application_name = 'primacy-probe' AND wait_event = 'SyncRep'
"""
_CANCEL = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'primacy-probe'"
_NOTHING = "SELECT pg_logical_emit_message(true, 'primacy', '')"
# It needs no transaction ID, but is flushed only by the WAL writer's next round.
_NOTHING_UNCOMMITTED = "SELECT pg_logical_emit_message(false, 'primacy', '') - '0/0'::pg_lsn"
_FLUSHED = "SELECT pg_current_wal_flush_lsn() - '0/0'::pg_lsn"


class Synchronous:
    def __init__(self, plan: PostgresPlan, sql: LocalSql) -> None:
        self._plan = plan
        self._sql = sql
        # Standbys of any list whose barrier did not complete: their walsenders may still release commits by
        # it. Initially all members, because the agent's previous run may have stopped at any point.
        self._may_release = set(plan.members)
        self._proved: str | None = None  # the content of `_proof`; None if not read since it was written
        self._shown = ("", "")  # from a new connection: the list, and the postmaster's start time

    @property
    def _proof(self) -> Path:
        return self._plan.run_dir / "waits-proved"

    def observe(self) -> SyncSeen | Unknown:
        written = settings.written_waits(self._plan)
        if isinstance(written, Unknown):
            return written
        try:
            text, senders, since, waiting = self._observe()
        except PostgresFailed as error:
            return Unknown(str(error.args[0]))
        shown = parsed(self._plan, str(text))
        if isinstance(shown, Unknown):
            return shown
        flushed: dict[str, int] = {}
        for _pid, stream, role, state, position in senders:
            if role == REPLICATOR and state == "streaming" and position is not None:
                name = node_of(self._plan, stream)
                # Of two connections with one name, use the lower position: one may be of a lost disk.
                flushed[name] = min(int(position), flushed.get(name, int(position)))
        count, longest_s = (float(x) for x in waiting)
        proved = self._verified_start() == str(since)
        renamed = text != standby_names(self._plan, shown, _streams(senders))
        return SyncSeen(shown, written, flushed, proved, int(count), max(0.0, longest_s), renamed)

    def forget(self) -> None:
        """Force a new connection for the next check after a promotion, which clients are waiting for."""
        self._shown = ("", "")

    def _observe(self) -> tuple[Any, ...]:
        """Query the state. A persistent connection is trusted only if it agrees with a new one (S3)."""
        row = self._sql.again("look", _QUERY, COMMAND_TIMEOUT_S) if any(self._shown) else None
        if row is None or (row[0], row[2]) != self._shown:
            row = self._sql.together("look", lambda ask: ask(_QUERY), COMMAND_TIMEOUT_S, commits=False)
        if row is None:
            raise PostgresFailed("no row for the status", hint="Check `journalctl -u primacy-postgresql`.")
        self._shown = (row[0], row[2])
        return row

    def wait_for(self, wait: CommitQuorum) -> int:
        """See `ports.Postgres.set_sync`."""
        before = self.observe()
        if not isinstance(before, Unknown):
            self._may_release |= {*before.shown.members, *before.written.members, *wait.members}

        if wait.k == 0:
            self._forget_proof()
        elif isinstance(before, Unknown) or before.shown.k == 0 or not self._is_proved():
            try:
                self._prove_that_commits_wait()
            except PostgresFailed:
                # Without the proof, the lease does not count on this list. But its standbys can answer.
                with contextlib.suppress(PostgresFailed):
                    self._write(wait)
                raise
        self._write(wait)
        if isinstance(before, Unknown):  # not the agent's list: any walsender may release commits by it
            return self._barrier(None)
        barrier = self._barrier(self._may_release)
        self._may_release = set()
        return barrier

    def _write(self, wait: CommitQuorum) -> None:
        """Write the list, reload, and wait until a new connection shows it. Raises PostgresFailed."""
        self._shown = ("", "")
        row = self._sql.do(_SENDERS, COMMAND_TIMEOUT_S)
        streams = _streams(row[0] if row else ())
        settings.write_waits(self._plan, wait, streams)
        self._sql.do("SELECT pg_reload_conf()", COMMAND_TIMEOUT_S)
        wanted = standby_names(self._plan, wait, streams)
        shown = ""
        for left in poll(SHOWN_S, POLL_S):
            row = self._sql.do(_SHOW, COMMAND_TIMEOUT_S)
            shown = str(row[0]) if row else ""
            if shown == wanted:
                return
            if left <= 0:
                break
        raise PostgresFailed(
            f"synchronous_standby_names is {shown!r} after it was set to {wanted!r}",
            hint="ALTER SYSTEM or the command line overrides the agent's file: remove that setting.",
        )

    # The checkpointer

    def _is_proved(self) -> bool:
        """True if commits were seen to wait under this postmaster, and the list was not emptied since."""
        with contextlib.suppress(AgentError):
            row = self._sql.do(_SINCE, COMMAND_TIMEOUT_S)
            return row is not None and self._verified_start() == str(row[0])
        return False

    def _verified_start(self) -> str:
        """Return the start time of the last verified postmaster, if any. Only the agent writes the file."""
        if self._proved is None:
            self._proved = ""
            with contextlib.suppress(OSError):
                self._proved = self._proof.read_text()
        return self._proved

    def _forget_proof(self) -> None:
        self._proved = None
        try:
            files.remove_durably(self._proof)
        except OSError as error:
            raise PostgresFailed(f"{self._proof}: {error.strerror}", hint="Check `df /run`.") from error

    def _prove_that_commits_wait(self) -> None:
        self._forget_proof()
        row = self._sql.do(_SINCE, COMMAND_TIMEOUT_S)
        self._write(waits([NO_SUCH_STANDBY], 1))

        try:
            self._await_a_waiting_commit()
        except ProgramLimitExceeded as refusal:
            self._await_two_checkpoints(refusal)

        self._proved = None
        files.write_durably(self._proof, str(row[0]) if row else "")

    def _await_a_waiting_commit(self) -> None:
        """Raises ProgramLimitExceeded if PostgreSQL assigns no transaction IDs, and PostgresFailed."""
        errors: list[Exception] = []
        for _ in poll(SHOWN_S, POLL_S):
            with self._a_commit_under_way(errors):
                if any(self._a_commit_waits() for _ in poll(0.2, POLL_S)):
                    return
            if errors and isinstance(errors[-1], ProgramLimitExceeded):
                raise errors[-1]

        if errors:
            raise PostgresFailed(
                f"the test commit for the synchronous standbys fails: {errors[-1].args[0]}",
                hint="Check `journalctl -u primacy-postgresql`. The agent retries.",
            )
        raise PostgresFailed(
            f"commits do not wait {SHOWN_S:g} s after a synchronous standby was named",
            hint="Check whether the checkpointer is stuck. No client is admitted until it has read the list.",
        )

    def _await_two_checkpoints(self, refusal: psycopg.Error) -> None:
        """The first may begin just after the checkpointer has looked for signals, but the second cannot."""
        try:
            for _ in range(2):
                self._sql.do("CHECKPOINT", COMMAND_TIMEOUT_S)
        except PostgresFailed as error:
            raise PostgresFailed(
                f"the test commit for the synchronous standbys fails: {refusal.diag.message_primary}; and so"
                f" does the test without a transaction ID: {error.args[0]}",
                hint="The agent retries. End what holds vacuum back, such as a row in pg_prepared_xacts.",
            ) from error

    @contextlib.contextmanager
    def _a_commit_under_way(self, errors: list[Exception]) -> Iterator[None]:
        """Run a commit that waits like a client's, on its own thread, and cancel it on exit."""

        def steps(ask: Ask) -> None:
            try:
                ask("SET application_name = 'primacy-probe'")
                ask("SET synchronous_commit = 'on'")
                ask(_NOTHING)
            except QueryCanceled:
                return
            except psycopg.Error as error:
                errors.append(error)

        def commit() -> None:
            try:
                self._sql.together("probe", steps, PROBE_S)
            except PostgresFailed as error:
                errors.append(error)

        thread = threading.Thread(target=commit, name="commit-probe", daemon=True)
        thread.start()
        try:
            yield
        finally:
            with contextlib.suppress(PostgresFailed):
                self._sql.do(_CANCEL, COMMAND_TIMEOUT_S)
            thread.join(COMMAND_TIMEOUT_S)

    def _a_commit_waits(self) -> bool:
        row = self._sql.do(_WAITING, COMMAND_TIMEOUT_S)
        return row is not None and int(row[0]) > 0

    # The walsenders

    def end_other_streams(self, addresses: Mapping[str, str]) -> int:
        """See `ports.Postgres.end_other_streams`."""
        row = self._sql.do(_ADDRESSES, COMMAND_TIMEOUT_S)
        senders = [
            (pid, node_of(self._plan, name), address) for pid, name, address in (row[0] if row else ())
        ]
        pids = [int(pid) for pid, name, address in senders if addresses.get(name, address) != address]
        for pid in pids:
            self._sql.do(f"SELECT pg_terminate_backend({pid})", COMMAND_TIMEOUT_S)
        return len(pids)

    def _barrier(self, names: set[str] | None) -> int:
        barrier = self._sql.together("barrier", _flush_a_record, COMMAND_TIMEOUT_S)
        late = self._behind(names, barrier)
        for _round in range(SENDERS_ROUNDS):
            before = late
            for left in poll(SENDERS_S, POLL_S):
                if not late or left <= 0:
                    break
                late = {pid: at for pid, at in self._behind(names, barrier).items() if pid in late}
            if late.items() <= before.items():
                break
        if late:
            self._end(set(late), names, barrier)
        return barrier

    def _behind(self, names: set[str] | None, barrier: int) -> dict[int, int | None]:
        """Return the flush position of each walsender of `names` (None: all) that is before the barrier."""
        row = self._sql.do(_SENDERS, COMMAND_TIMEOUT_S)
        return {
            int(pid): position
            for pid, name, _role, _state, position in (row[0] if row else ())
            if (names is None or node_of(self._plan, name.lower()) in names)
            and (position is None or int(position) < barrier)
        }

    def _end(self, pids: set[int], names: set[str] | None, barrier: int) -> None:
        for pid in sorted(pids):
            self._sql.do(f"SELECT pg_terminate_backend({pid})", COMMAND_TIMEOUT_S)
        for left in poll(GONE_S, POLL_S):
            pids &= self._behind(names, barrier).keys()
            if not pids:
                return
            if left <= 0:
                break
        raise PostgresFailed(
            f"walsenders {sorted(pids)} neither read the new list nor exit",
            hint="They may still release commits by the old list: check them in pg_stat_activity.",
        )


def _streams(senders: Iterable[Sequence[Any]]) -> set[str]:
    """Return the names under which nodes stream, given the rows of `_SENDERS`."""
    return {name for _pid, name, role, *_ in senders if role == REPLICATOR}


def _flush_a_record(ask: Ask) -> int:
    """Write a WAL record, wait until it is flushed, and return a position at or after its end."""
    try:
        ask(_NOTHING)  # does not wait: the connection's synchronous_commit is local
        return int(str(_one(ask, _FLUSHED)))
    except ProgramLimitExceeded:  # the wraparound limit
        end = int(str(_one(ask, _NOTHING_UNCOMMITTED)))

    for _ in poll(COMMAND_TIMEOUT_S, POLL_S):
        if int(str(_one(ask, _FLUSHED))) >= end:
            break
    return end


def _one(ask: Callable[[str], tuple[object, ...] | None], statement: str) -> object:
    row = ask(statement)
    if row is None:
        raise PostgresFailed(f"no row for {statement!r}", hint="Check `journalctl -u primacy-postgresql`.")
    return row[0]
