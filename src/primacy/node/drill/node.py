"""This node's agent, commands and database, as a drill uses them."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import psycopg
from psycopg import sql

from failover_agent import paths
from failover_agent.adapters.aws.lease_store import open_store
from failover_agent.config import Config
from failover_agent.errors import DrillFailed, NoAgent
from failover_agent.plans import postgres_plan
from primacy.node.control_client import ControlClient
from primacy.node.drill.items import Drill, DrillItems
from primacy.node.drill.plan import Plan, plan, refused, unhealthy
from primacy.node.drill.writer import LOGIN, TABLE, superuser_session
from primacy_base.common import programs, progress, session_options
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.wait import poll
from primacy_base.hosts import healthy

COMMAND_S = 60.0
REQUEST_S = 5.0
SETTLE_S = 5.0
STALLED_S = 3600  # systemd ends a node's part once that has not seen the drill's lock for so long
LOGIN_S = 30 * 86400  # outlasts any recovery; the password is lost with the observer's process


def settled(read: Callable[[], ClusterStatus], within_s: float = SETTLE_S) -> ClusterStatus:
    """Return the first healthy status, or the last one: during a lease renewal, no sync set is in place."""
    for _ in poll(within_s, every_s=0.3):
        status = read()
        if not any(unhealthy(status)):
            break
    return status


class Node:
    def __init__(self, config: Config) -> None:
        self.config, self.name, self.postgres = config, config.node, postgres_plan(config)
        self.control = ControlClient(config.run_dir / "control.sock")
        store = open_store(config.partition, **config.store.model_dump(), timeout_s=REQUEST_S)
        self.items = DrillItems(store, time.time)

    def status(self) -> ClusterStatus | None:
        try:
            return self.control.cluster(REQUEST_S)
        except NoAgent:
            return None

    def progress_sign(self) -> progress.Sign:
        """Return a sign that changes while a member's promotion, replay, rewind or clone advances."""
        read = healthy.Progress(lambda _timeout_s: self.status(), None, {})

        def advanced_at() -> object:
            read(REQUEST_S)
            return read.record["at"]

        return advanced_at

    def lock_expiry(self) -> float | None:
        """A sign that changes while the observer renews the lock, which it does until the drill stalls."""
        with contextlib.suppress(DrillFailed):
            drill, _ = self.items.read()
            return drill.until if drill else None
        return None

    def ctl(self, *arguments: str, timeout_s: float | programs.Stall = COMMAND_S) -> dict[str, Any]:
        """Return the JSON of a failoverctl command: its result, or its error's fields."""
        try:
            done = programs.run(("/usr/local/bin/failoverctl", *arguments, "--json"), timeout_s=timeout_s)
        except programs.TookTooLong as late:
            return {"message": str(late)}
        try:
            return dict(json.loads(done.out))
        except ValueError:
            return {"message": done.error_line()}

    def doctor(self) -> str:
        """Return the problems that `failoverctl doctor` finds; empty if it passes."""
        found = self.ctl("doctor")
        messages = "; ".join(problem["message"] for problem in found.get("problems", [found]))
        return "" if found.get("fine") else f"doctor fails on {self.name}: {messages}"

    def plan(self, kind: str) -> Plan:
        """Plan a drill without changing anything. Raises AgentError."""
        self.items.check_free(kind)
        dry_run, config = self.ctl("switchover", "--dry-run"), self.config
        status = settled(self.control.cluster)
        return plan(kind, status, dry_run, config.fence_policy(), config.timing().ttl_s)

    def check_doctor(self, kind: str) -> None:
        if wrong := self.doctor():
            raise refused(kind, wrong, "every check to pass", f"Run `primacy doctor --node {self.name}`.")

    def join(self, drill_id: str) -> None:
        """Start this node's part in a unit of its own, which outlives the caller and the agent."""
        watchdog = (f"--property=WatchdogSec={STALLED_S}", "--property=WatchdogSignal=SIGKILL")
        unit = (f"--unit=failover-drill-{drill_id}", *watchdog)
        part = (paths.NODE_PROGRAM, "drill", "take-part", drill_id)
        done = programs.run(("systemd-run", "--quiet", "--collect", *unit, *part), timeout_s=COMMAND_S)
        if not done.ok and "already" not in done.err:
            raise DrillFailed(f"cannot start the drill's unit: {done.error_line()}", hint="See `journalctl`.")

    def create_login(self, drill: Drill) -> None:
        """Create the writer's login and table, replacing those of an earlier drill. Raises psycopg.Error."""
        expires = datetime.fromtimestamp(drill.began_at + LOGIN_S, UTC).isoformat()
        create = sql.SQL(f"CREATE ROLE {LOGIN} LOGIN CONNECTION LIMIT 20 PASSWORD {{}} VALID UNTIL {{}}")
        with superuser_session(self.postgres) as connection:
            _drop(connection)
            connection.execute(session_options.unrecorded("LOCAL"))
            connection.execute(create.format(drill.verifier, expires))
            connection.execute(f"GRANT CONNECT ON DATABASE postgres TO {LOGIN}")
            connection.execute(f"CREATE SCHEMA {LOGIN}")
            connection.execute(f"CREATE TABLE {TABLE} (id bigint PRIMARY KEY)")
            connection.execute(f"GRANT USAGE ON SCHEMA {LOGIN} TO {LOGIN}")
            connection.execute(f"GRANT SELECT, INSERT ON {TABLE} TO {LOGIN}")

    def drop_login(self) -> bool:
        """Drop the login and the table if this is the primary. True if it is."""
        with superuser_session(self.postgres) as connection:
            if connection.execute("SELECT 1 WHERE pg_is_in_recovery()").fetchall():
                return False
            _drop(connection)
            return True


def _drop(connection: psycopg.Connection[Any]) -> None:
    """Drop without CASCADE, so that nothing of anyone else's goes with it."""
    if connection.execute("SELECT 1 FROM pg_roles WHERE rolname = %s", (LOGIN,)).fetchall():
        connection.execute(f"DROP TABLE IF EXISTS {TABLE}")
        connection.execute(f"DROP SCHEMA IF EXISTS {LOGIN}")
        connection.execute(f"REVOKE ALL ON DATABASE postgres FROM {LOGIN}")
        connection.execute(f"DROP ROLE {LOGIN}")
