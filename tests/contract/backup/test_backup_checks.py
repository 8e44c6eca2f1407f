"""What the primary notes for its backups, and finds in them, with a real PostgreSQL and pgBackRest."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from primacy.node.backup import __main__ as program
from primacy.node.backup import restore_test, settings
from primacy.node.backup.markers import RestoreMarkers
from primacy.node.backup.restore import times
from primacy.node.backup.settings import Settings
from primacy.node.ctl import main as ctl
from primacy_base.common.errors import Failure
from tests.contract.archived_server import CLUSTER, Server, archived_server, as_postgres
from tests.unit.backup.test_turns import Referee

pytestmark = pytest.mark.needs("root")


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with archived_server() as server:
        yield server


@pytest.fixture
def backups(server: Server, tmp_path: Path) -> Iterator[Settings]:
    """Of the primary."""
    listeners = HttpServers(App(Referee(), ["db1"], postgres_uid=os.getuid()))
    listeners.open_unix(tmp_path / "door")
    place = str(server.place)
    yield Settings(
        CLUSTER, 7, "", str(server.config), str(tmp_path / "door"), str(tmp_path), postgres_socket=place
    )
    listeners.close()


@pytest.fixture
def status(
    backups: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Callable[..., dict[str, Any]]:
    names = ("stanza", "retention_days", "config")
    (tmp_path / "backup.json").write_text(json.dumps({name: getattr(backups, name) for name in names}))
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")

    def ask(*args: str) -> dict[str, Any]:
        done = CliRunner().invoke(ctl.main, ["backup", "status", "--json", *args])
        found: dict[str, Any] = json.loads(done.stdout)
        return found

    return ask


def commit(server: Server) -> None:
    server.ask("select pg_current_xact_id()")


def test_a_marker_is_inserted_after_commits_and_waits_for_no_standby(
    server: Server, backups: Settings
) -> None:
    ledger = RestoreMarkers(backups)
    server.ask("alter system set synchronous_standby_names = 'nobody'")
    server.ask("select pg_reload_conf()")
    try:
        for _ in range(3):
            program.insert_marker(backups)
        assert len(ledger.rows()) == 1, "its own commits are no reason for another"

        server.ask("set synchronous_commit = local; select pg_current_xact_id()")
        program.insert_marker(backups)
    finally:
        server.ask("alter system reset synchronous_standby_names")
        server.ask("select pg_reload_conf()")

    first, second = ledger.rows()
    assert (first.at < second.at, first.lsn < second.lsn, first.xid < second.xid) == (True, True, True)


@pytest.mark.guard
def test_rows_beyond_what_can_be_restored_are_removed(server: Server, backups: Settings) -> None:
    commit(server)
    program.insert_marker(backups)
    server.ask("update primacy_backup.ledger set at = at - interval '17 days'")
    server.ask("insert into primacy_backup.ledger values (now() - interval '15 days', '0/0', 3)")
    program.insert_marker(backups)

    assert [round((time.time() - row.at) / 86400) for row in RestoreMarkers(backups).rows()] == [15, 0]


@pytest.mark.guard
def test_the_markers_are_dropped_when_backups_are_switched_off(server: Server, backups: Settings) -> None:
    program.insert_marker(backups)
    program.drop_markers(backups)

    assert server.ask("select count(*) from pg_namespace where nspname = 'primacy_backup'") == "0"
    assert RestoreMarkers(backups).rows() == []


@pytest.mark.guard
def test_a_users_schema_of_that_name_is_not_dropped(server: Server, backups: Settings) -> None:
    program.drop_markers(backups)
    server.ask("create role app; create schema primacy_backup authorization app")

    program.drop_markers(backups)

    assert server.ask("select count(*) from pg_namespace where nspname = 'primacy_backup'") == "1"
    server.ask("drop schema primacy_backup")


def test_the_cost_is_that_of_backups_and_wal(status: Callable[..., dict[str, Any]]) -> None:
    result = status("--usd-per-gib", "1000000")

    assert result["wal_bytes"] > 0
    stored = result["stored_bytes"] + result["wal_bytes"]
    assert result["usd_per_month"] == pytest.approx(stored / 2**30 * 1e6, abs=0.01)


def test_a_missing_repository_file_is_found_and_reported(
    server: Server, backups: Settings, status: Callable[..., dict[str, Any]], tmp_path: Path
) -> None:
    assert status()["verified"] is None
    program.verify(backups)
    assert status()["verified"]["wrong"] == ""

    lost = next((server.place / "repo/backup").rglob("PG_VERSION*"))
    aside = lost.rename(server.place / "aside")
    with pytest.raises(Failure, match="BackupFailed: "):
        program.verify(backups)
    aside.rename(lost)

    assert lost.name in status()["verified"]["wrong"]
    assert "\nprimacy_backup_verify_failed 1\n" in (tmp_path / "backup.prom").read_text()


def test_a_random_target_time_is_chosen_and_the_copy_is_evaluated(
    server: Server, backups: Settings, status: Callable[..., dict[str, Any]]
) -> None:
    """The copy of an honest restore, then one that lacks a row."""
    ledger = RestoreMarkers(backups)
    for _ in range(5):
        commit(server)
        program.insert_marker(backups)
        time.sleep(1.1)  # moments are whole seconds
    server.ask("select pg_switch_wal()")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "check")

    chosen = restore_test.begin(backups, "")
    commit(server)  # the latest second may be drawn, and a marker must follow it
    program.insert_marker(backups)
    at = times.parse(chosen["moment"], 0) / 1e6
    rows = server.ask(chosen["ledger"]).splitlines()
    then = [row for row in rows if int(row.split()[0]) / 1e6 <= at]
    assert 1 < len(then) < len(ledger.rows())

    result = {"moment": chosen["moment"], "is_random": True, "began": time.time() - 900, "wrong": ""}
    assert status()["measured_restore"] is None
    assert restore_test.end(backups, {**result, "ledger": "\n".join(then), "read_s": "300"})["wrong"] == ""
    assert "missing" in str(restore_test.end(backups, {**result, "ledger": "\n".join(then[1:])})["wrong"])

    after = status()  # the failed test has left the measurement of the one before
    assert after["measured_restore"]["took_s"] == pytest.approx(600, abs=100)
    assert after["measured_restore"]["size_bytes"] == after["last_backup"]["size_bytes"]
    assert "last measured restore: " in CliRunner().invoke(ctl.main, ["backup", "status"]).stdout
