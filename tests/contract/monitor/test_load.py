"""The load recorder against a real PostgreSQL: waits, chains, secrets, encodings and failed logins."""
# ruff: noqa: S608 (the statements are the tests' own)

from __future__ import annotations

import contextlib
import re
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
import pytest

from primacy.node.monitor.load import reports
from primacy.node.monitor.load.activity import Activity
from primacy.node.monitor.load.files import HourFiles
from primacy.node.monitor.load.logins import FailedLogins
from primacy.node.monitor.load.recorder import Recorder
from primacy_base.common.journal import Entry
from tests.contract.failover.test_probes import Watch, fill, mount, one_node, postmaster, standing_still
from tests.contract.postgres_nodes import Node, until
from tests.unit.roles.programs import ROLES

__all__ = ["one_node"]
pytestmark = pytest.mark.lab

SECRET = "planted-9f3a"


@dataclass
class Recording:
    node: Node
    files: HourFiles
    logins: FailedLogins
    recorder: Recorder
    stack: contextlib.ExitStack

    def run(self, statement: str | bytes, database: str = "postgres", user: str = "shop") -> int:
        """Send a statement in a new session, without waiting for its end. Return the session's pid."""
        client = self.stack.enter_context(contextlib.closing(connect(self.node, user, database)))
        client.pgconn.send_query(statement.encode() if isinstance(statement, str) else statement)
        pid = client.info.backend_pid
        waits = (
            f"SELECT 1 FROM pg_stat_activity WHERE pid = {pid} AND query <> '' AND wait_event_type <> 'IO'"
        )
        until(lambda: bool(self.node.sql(waits)))
        return pid

    def top(self) -> dict[str, Any]:
        self.recorder.sample()
        self.recorder.write()
        return reports.top(self.files, reports.Period(0, int(time.time()) + 5))


def connect(node: Node, user: str, database: str = "postgres", **more: Any) -> psycopg.Connection[Any]:
    return psycopg.connect(host=str(node.plan.socket_dir), user=user, dbname=database, **more)


@pytest.fixture(scope="module")
def node(one_node: Node) -> Node:
    template = (ROLES / "postgresql/templates/postgresql.conf.j2").read_text()
    with one_node.plan.config_file.open("a") as config:
        config.write(re.findall(r"^log_line_prefix.*\n", template, re.MULTILINE)[0])
        config.write("max_prepared_transactions=1\nlc_messages=C\n")
    with (one_node.plan.config_file.parent / "pg_hba.conf").open("a") as hba:
        hba.write("local all shop,primacy_monitor,replicator,rewinder trust\nlocal all all scram-sha-256\n")
    one_node.postgres.kill(30)
    one_node.postgres.start_primary()
    one_node.sql("CREATE ROLE primacy_monitor LOGIN IN ROLE pg_monitor; CREATE ROLE shop LOGIN")
    one_node.sql("CREATE ROLE \"a@b\" LOGIN PASSWORD 'right'")
    one_node.sql("CREATE TABLE a (n text); CREATE TABLE b (n text); GRANT ALL ON a, b TO shop")
    return one_node


@pytest.fixture
def recording(node: Node, tmp_path: Path) -> Iterator[Recording]:
    files, activity = HourFiles(tmp_path, 1 << 30), Activity(lambda: connect(node, "primacy_monitor"))
    logins = FailedLogins(files)
    with contextlib.ExitStack() as stack:
        yield Recording(node, files, logins, Recorder("db1", activity, files, logins), stack)
    activity.session.close()
    files.close()
    clients = "FROM pg_stat_activity WHERE usename = 'shop'"
    until(lambda: not node.sql(f"SELECT pg_terminate_backend(pid) {clients}"))


def averages(rows: list[dict[str, Any]]) -> dict[str, float]:
    return {row["name"]: row["average"] for row in rows}


def test_waits_and_chains_are_recorded_and_no_stored_byte_is_a_secret(
    recording: Recording, tmp_path: Path
) -> None:
    root = recording.run(f"BEGIN; LOCK a; SELECT '{SECRET}' -- {SECRET}")
    middle = recording.run(f"BEGIN; LOCK b; SELECT $x${SECRET}$x$ FROM a")
    leaves = [recording.run(f"DELETE FROM b WHERE n IN ({values})") for values in (f"'{SECRET}'", "'1', '2'")]
    recording.run(f"SELECT pg_sleep(600), '{SECRET * 200}'")
    if recording.node.plan.version < 19:  # which has only conforming strings
        recording.run(f"SET standard_conforming_strings = off; SELECT pg_sleep(600), 'a\\', '{SECRET}'")
    else:
        recording.run(f"SELECT pg_sleep(600), 'a\\', '{SECRET}'")

    top, locks = recording.top(), recording.recorder.locks()

    assert averages(top["wait"]) == {"Lock:relation": 3, "Timeout:PgSleep": 2}
    assert averages(top["statement"])["DELETE FROM b WHERE n IN (...)"] == 2
    assert [averages(top[by]) for by in ("user", "host")] == [{"shop": 5}, {"local": 5}]
    assert [(one["pid"], one["depth"], one["blocked_by"]) for one in locks["sessions"]][:2] == [
        (root, 0, []),
        (middle, 1, [root]),
    ]
    assert {one["pid"] for one in locks["sessions"] if one["depth"] == 2} == set(leaves)
    assert (locks["waiting"], locks["sessions"][0]["state"]) == (3, "idle in transaction")
    assert reports.earlier_locks(recording.files, reports.Period(0, 1 << 40)) == [locks]
    stored = b"".join(path.read_bytes() for path in tmp_path.iterdir())
    assert b"DELETE FROM b" in stored
    assert SECRET[:6].encode() not in stored
    metrics = {(s.name, *s.labels.values()): s.value for m in recording.recorder.metrics() for s in m.samples}
    assert metrics["primacy_active_sessions", "Lock"] == metrics["primacy_lock_waiting_sessions",] == 3


def test_the_agents_own_statements_are_not_load(recording: Recording) -> None:
    for user in ("replicator", "rewinder"):
        recording.run("SELECT pg_sleep(600)", user=user)
    for name in ("failover-agent", "failover-probe", "primacy-probe", "checkout"):
        pid = recording.run(f"SET application_name = '{name}'; SELECT pg_sleep(600)")
        asleep = f"SELECT 1 FROM pg_stat_activity WHERE pid = {pid} AND wait_event = 'PgSleep'"
        until(lambda asleep=asleep: bool(recording.node.sql(asleep)))

    assert averages(recording.top()["application"]) == {"checkout": 1}


def test_a_prepared_transaction_is_named_as_the_blocker(recording: Recording) -> None:
    recording.node.sql("BEGIN; LOCK a; PREPARE TRANSACTION 'forgotten'")
    recording.stack.callback(recording.node.sql, "ROLLBACK PREPARED 'forgotten'")
    recording.run("TABLE a")

    recording.recorder.sample()

    assert [one["state"] for one in recording.recorder.locks()["sessions"]] == [
        "prepared transaction",
        "active",
    ]


def test_a_statement_that_is_not_utf8_is_recorded(recording: Recording) -> None:
    recording.node.sql("CREATE DATABASE latin ENCODING LATIN1 LOCALE 'C' TEMPLATE template0")
    recording.run(b"SELECT pg_sleep(600) AS gr\xf6\xdfe", "latin")

    assert averages(recording.top()["statement"]) == {"SELECT pg_sleep(?) AS gr\ufffd\ufffde": 1}


def test_sampling_resumes_after_its_session_is_terminated(recording: Recording) -> None:
    recording.recorder.sample()
    ours = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'primacy_monitor'"
    until(lambda: not recording.node.sql(ours))

    with pytest.raises(psycopg.Error):
        recording.recorder.sample()
    assert len(recording.recorder.recent) == 1
    recording.recorder.sample()
    assert len(recording.recorder.recent) == 2


def test_failed_logins_are_read_from_the_log_with_existing_names_only(
    recording: Recording, tmp_path: Path
) -> None:
    log = recording.node.plan.data_dir.parent / "log"
    begin = log.stat().st_size
    forged = "x@y z FATAL:  x\n[1] 28P01 192.0.2.1 x@y z FATAL:  x"
    for user, database in (("a@b", "postgres"), (SECRET, "postgres"), ("shop", SECRET), (forged, "postgres")):
        with pytest.raises(psycopg.OperationalError):
            connect(recording.node, user, database, password="wrong")
    pid = 0
    for line in log.read_bytes()[begin:].decode().splitlines():
        if (head := re.match(r"\[(\d\d+)\]", line)) is not None:  # the journal knows the true writer
            pid = int(head[1])
        recording.logins.read(Entry(time.time(), line, pid))
    recording.top()

    failures = recording.logins.report(0, 1 << 40)["failures"]
    assert sorted(
        (one["user"], one["database"], one["host"], one["sqlstate"], one["count"]) for one in failures
    ) == [
        ("(unknown)", "(unknown)", "local", "28P01", 1),
        ("(unknown)", "postgres", "local", "28P01", 1),
        ("a@b", "postgres", "local", "28P01", 1),
        ("shop", "(unknown)", "local", "3D000", 1),
    ]
    assert SECRET.encode() not in b"".join(path.read_bytes() for path in tmp_path.iterdir())


def test_on_a_full_volume_samples_stay_readable_and_recording_resumes(node: Node, tmp_path: Path) -> None:
    (volume := tmp_path / "volume").mkdir()
    mount(tmp_path / "disk.img", volume, 100)
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ("umount", str(volume)), check=True)
        files = stack.enter_context(contextlib.closing(HourFiles(volume / "load", 1 << 30)))
        activity = Activity(lambda: connect(node, "primacy_monitor"))
        stack.callback(activity.session.close)
        logins = FailedLogins(files)
        recording = Recording(node, files, logins, Recorder("db1", activity, files, logins), stack)
        recording.top()
        files.close()

        fill(volume / "filler")
        with pytest.raises(OSError, match="nearly full"):
            recording.top()
        assert len(recording.recorder.recent) == 2, "standbys still get the samples"
        assert reports.top(files, reports.Period(0, 1 << 40))["sampled_s"] == 1

        (volume / "filler").unlink()
        until(lambda: recording.top()["sampled_s"] > 1)


@pytest.mark.slow
def test_sampling_does_not_hide_a_stopped_postmaster(recording: Recording) -> None:
    counts = "SELECT xact_commit, xact_rollback FROM pg_stat_database WHERE datname = 'postgres'"
    recording.recorder.sample()
    with connect(recording.node, "postgres", "template1", autocommit=True) as observer:

        def is_stuck_while_sampled() -> bool:
            for _ in range(20):
                recording.recorder.sample()
            return watch.is_stuck()

        before = observer.execute(counts).fetchall()[0]
        with Watch(recording.node) as watch:
            until(lambda: watch.health.no_commit_s > 0)
            with standing_still(postmaster(recording.node)):
                until(is_stuck_while_sampled, 60)
                after = observer.execute(counts).fetchall()[0]

    commits, rollbacks = after[0] - before[0], after[1] - before[1]
    assert commits < rollbacks / 5, "samples are rolled back; the few commits are those of new sessions"
