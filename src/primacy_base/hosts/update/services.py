"""Inspects and restarts this host's services: PostgreSQL, poolers, Pacemaker and others."""

from __future__ import annotations

import contextlib
import json
import os
import re
import select
import signal
from collections.abc import Callable, Collection
from functools import partial
from pathlib import Path
from typing import Any

from ...common import commit_library, progress, session_options
from ...common.errors import Failure
from ...common.programs import Finished, Stall
from ...common.psql import psql
from ...common.wait import wait_until
from .. import collations
from ..healthy import poll_while_advancing
from ..system import POSTGRES, STALLED_S, agent_status, checked, must, nft, run, systemctl, while_server_works

POOLERS = ("primacy-pgbouncer.service", "primacy-pgpool.service")
# A restart would take the network, the system bus or containers from other services, so the host reboots.
ONLY_BY_REBOOT = re.compile(r"(dbus|networking|ifup@|systemd-networkd|NetworkManager|docker|containerd)")
START_S = 120.0
ARCHIVER_S = 2.0  # after the shutdown checkpoint
BOOT_S = 600.0  # for all services; those of low priority start late on a busy host

# A standby runs with at least its primary's value of these five, whatever its files say.
# The recovery target of a finished restore has no effect.
_PENDING = """
SELECT name, name IN ('max_connections', 'max_worker_processes', 'max_wal_senders',
                      'max_prepared_transactions', 'max_locks_per_transaction')
       AND CASE WHEN vartype = 'integer' AND unit IS NULL THEN coalesce(
           (SELECT f.setting FROM pg_file_settings f WHERE f.name = s.name ORDER BY seqno DESC LIMIT 1),
           boot_val)::numeric < setting::numeric END AS lower
  FROM pg_settings s WHERE pending_restart AND name !~ '^recovery_target' ORDER BY name"""
_SETTINGS = {**session_options.NO_TRIGGERS, "synchronous_commit": "local"}
_HINT = "see `primacy status` and `journalctl -u primacy-postgresql` on this node."
HANDOVER = "primacy_handover"  # the channel on which the pool watches listen
# The session stays while the watches check who sent it, and the poolers' open transactions end. A stalled
# logical consumer would block the shutdown checkpoint.
_ANNOUNCE = f"""BEGIN; NOTIFY {HANDOVER}; COMMIT; SELECT pg_sleep(0.5);
SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_type = 'logical'"""  # noqa: S608


def show(*units: str) -> list[dict[str, str]]:
    """Return systemd's view of the loaded units that match."""
    names = (
        "--property=Id,ActiveState,SubState,Type,Transient,UnitFileState,RefuseManualStop,RefuseManualStart"
    )
    blocks = run("systemctl", "show", names, "--", *units).out.split("\n\n") if units else []
    return [dict(line.split("=", 1) for line in block.splitlines()) for block in blocks if block.strip()]


def running() -> list[dict[str, str]]:
    """Return the services that run continuously. Jobs such as a backup end by themselves."""
    return [u for u in show("*.service") if u["SubState"] == "running" and u["Transient"] != "yes"]


def require_running(units: Collection[str]) -> None:
    """Wait for those of `units` that are still enabled. Raises Failure."""

    def down() -> list[str]:
        enabled = (unit for unit in show(*units) if unit.get("UnitFileState") == "enabled")
        return [unit["Id"] for unit in enabled if unit["ActiveState"] != "active"]

    def failed() -> bool:
        return run("systemctl", "--quiet", "is-failed", "--", *down() or ["-.mount"]).ok

    wait_until(lambda: not down() or failed(), BOOT_S)
    if lost := down():
        hint = f"see `journalctl -u {lost[0]}` here. Start or disable it, then repeat the command."
        raise Failure("ServiceLost", f"{', '.join(lost)} ran before the update, and does not now.", hint)


def await_pool_clients(port: int, within_s: float, *, refuse_new: bool) -> None:
    """Give the pooler's clients time to leave. Refused ones try the next host of their connection string."""
    if refuse_new:  # the element expires even if this program is killed
        table = (
            "table inet primacy_update; delete table inet primacy_update; table inet primacy_update {"
            f" set ports {{ type inet_service; flags timeout; elements = {{ {port} timeout"
            f" {int(within_s) + 60}s }}; }}; chain input {{ type filter hook input priority filter;"
            " tcp dport @ports tcp flags & (syn | ack) == syn reject with tcp reset; }; }"
        )
        checked("PoolerNotDrained", "see `nft list ruleset` on this host.", "nft", nft(table))
    clients = ("ss", "-Htn", "state", "established", "state", "syn-recv", f"sport = :{port}")
    wait_until(lambda: not run(*clients).out.strip(), within_s)


def admit_pool_clients() -> None:
    nft("delete table inet primacy_update")


class Server:
    """The local PostgreSQL. Only the agent starts it."""

    def __init__(self, bin_dir: str, port: int) -> None:
        self._bin_dir, self._port = bin_dir, port

    def _psql(self, statement: str, database: str = "postgres") -> Finished:
        return psql(
            statement,
            port=self._port,
            bin_dir=self._bin_dir,
            database=database,
            settings=_SETTINGS,
            timeout_s=while_server_works() if statement == "CHECKPOINT" else Stall(STALLED_S),
        )

    def value(self, statement: str) -> str:
        """Return the statement's output, which is empty if the server does not answer."""
        return self._psql(statement).out.strip()

    def rows(self, query: str, database: str = "postgres") -> list[dict[str, Any]]:
        done = self._psql(f"SELECT coalesce(json_agg(r), '[]') FROM ({query}) r", database)  # noqa: S608
        return list(json.loads(checked("PostgresqlSilent", _HINT, "psql", done)))

    def answers(self) -> bool:
        return self.value("SELECT true") == "t"

    def error(self, statement: str) -> str:
        """Run a statement, and return the first line of its error, if any."""
        done = self._psql(statement)
        return "" if done.ok else done.err.strip().partition("\n")[0] or "psql failed"

    def installed_version(self) -> str:
        """Return the version of the programs, such as `17.10 (Debian 17.10-1)`, or nothing if they fail."""
        return run(f"{self._bin_dir}/postgres", "--version").out.partition(") ")[2].strip()

    def is_primary(self) -> bool:
        return self.value("SELECT pg_is_in_recovery()") == "f"

    def is_standby(self) -> bool:
        return self.value("SELECT pg_is_in_recovery()") == "t"

    def reload(self) -> None:
        before = self.value("SELECT pg_conf_load_time()")
        if self.value("SELECT pg_reload_conf()"):
            wait_until(lambda: self.value("SELECT pg_conf_load_time()") != before, 10)

    def pending(self) -> tuple[list[str], list[str]]:
        """Return the settings that any restart applies, and those that the primary must lower first."""
        rows = self.rows(_PENDING) if self.answers() else []
        if self._awaits_library():
            rows.append({"name": commit_library.NAME, "lower": False})
        return [r["name"] for r in rows if not r["lower"]], [r["name"] for r in rows if r["lower"]]

    def _awaits_library(self) -> bool:
        is_installed = commit_library.path_of(Path(self._bin_dir).parent.name).exists()
        return is_installed and self.value(f"SELECT {commit_library.IS_NOT_LOADED}") == "t"

    def collations(self) -> dict[str, str]:
        """Return the library's version of every collation in use."""
        return collations.versions(collations.read(self._port, self._bin_dir)["collations"])

    def await_replay(self) -> None:
        """Let a standby replay what it has received, which includes its primary's lowered settings."""
        if received := self.value("SELECT pg_last_wal_receive_lsn()"):
            delayed = "current_setting('recovery_min_apply_delay') <> '0'"
            done = f"SELECT {delayed} OR pg_last_wal_replay_lsn() >= '{received}'"
            replayed = partial(self.value, "SELECT pg_last_wal_replay_lsn()")
            for _ in progress.poll(replayed, stalled_s=START_S, every_s=0.1):
                if self.value(done) == "t":
                    return

    def restart_primary(self) -> None:
        """Restart the primary in place. The outage has no checkpoint to wait for, and PgBouncer pauses."""
        self.value("CHECKPOINT")
        self.value("CHECKPOINT")  # of what was written during the first
        self._stop_primary()
        if not wait_for_start(self.is_primary, START_S):
            message = f"PostgreSQL is not the primary after its stop, and has not advanced for {START_S:g} s."
            raise Failure("PrimaryNotBack", message, _HINT)
        must("PrimaryNotBack", _HINT, "failoverctl", "wait", "--timeout", "60")

    def _stop_primary(self) -> None:
        """Stop cleanly, without waiting long for the archiver or a standby: both resume afterwards."""
        control = (f"{self._bin_dir}/pg_controldata", self.value("SHOW data_directory"))
        postmaster = os.pidfd_open(int(run("systemctl", "show", "-P", "MainPID", POSTGRES).out))

        def has_ended() -> bool:
            return bool(select.select([postmaster], [], [], 0)[0])

        self.value(_ANNOUNCE)
        systemctl("stop", POSTGRES, wait=False)
        for _ in progress.poll(*while_server_works().signs, stalled_s=BOOT_S, every_s=0.1):
            if has_ended() or " shut down\n" in run(*control).out:
                break
        if not wait_until(has_ended, ARCHIVER_S):
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(postmaster, signal.SIGQUIT)
        wait_until(has_ended, START_S)
        os.close(postmaster)


def wait_for_start(is_done: Callable[[], bool], stalled_s: float) -> bool:
    """Wait while the agents report a recovery or a promotion that advances. False if none does."""
    return any(is_done() for _ in poll_while_advancing(lambda _: agent_status(), None, stalled_s, 0.1))
