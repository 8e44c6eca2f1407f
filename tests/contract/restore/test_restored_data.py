"""The program that restores data on a node (roles/restore), with a real PostgreSQL and pgBackRest."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from failover_agent.backup import ledger, proof
from failover_agent.backup.going_back import moment
from failover_agent.backup.ledger import Ledger
from failover_agent.backup.settings import Settings
from tests.contract.archived_server import CLUSTER, Server, archived_server, as_postgres

PROGRAM = Path("roles/restore/files/restore_data.py").resolve()
SUBSCRIPTION = (
    "create subscription feed connection 'host=/nowhere dbname=source' publication news"
    " with (connect = false, slot_name = 'feed')"
)


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """Its rows: 1 before the backup, 2 after it, then 3; `moments` has a time after each."""
    with archived_server() as made:
        made.ask(SUBSCRIPTION)
        yield made


@pytest.fixture(scope="module")
def moments(server: Server) -> dict[int, str]:
    found = {}
    server.ask("select pg_sleep(1.1)")  # pgBackRest counts whole seconds from the end of the backup
    for row in (2, 3):
        server.ask(f"insert into rows values ({row})")  # noqa: S608  # ours
        found[row] = server.ask("select pg_sleep(0.1); select clock_timestamp()").strip()
        server.ask("select pg_sleep(0.1)")
    server.ask("select pg_switch_wal()")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "check")
    return found


def restore(
    server: Server, name: str, *options: str, ends_well: bool = True, wants: dict[str, Any] | None = None
) -> str:
    """What it says; the result of a good end."""
    request = server.place / f"{name}.request" / "request.json"
    request.parent.mkdir(exist_ok=True)
    wish = {
        "bin_dir": str(server.bin_dir),
        "data_dir": str(server.place / name),
        "config": str(server.config),
        "cluster": CLUSTER,
        "options": [*options, f"--pg1-path={server.place / name}"],
        "proof": wants or {},
    }
    request.write_text(json.dumps(wish))
    shutil.chown(request.parent, "postgres")
    said = as_postgres("python3", PROGRAM, request, ends_well=ends_well)
    return (request.parent / "result.json").read_text() if ends_well else said


def rows(server: Server, name: str) -> str:
    return asked(server, name, "select n from rows order by n")


def asked(server: Server, name: str, statement: str) -> str:
    """What the restored server says, beside the old one."""
    data = server.place / name
    (data / "postgresql.auto.conf").write_text("port = 5499\n")
    server.start(data)
    try:
        return as_postgres("psql", "-h", server.place, "-p", 5499, "-XAtqc", statement)
    finally:
        server.stop(data)


def until(moment: str) -> tuple[str, ...]:
    return ("--type=time", f"--target={moment}", "--target-action=promote")


def test_it_brings_back_what_was_committed_by_then_and_nothing_later(
    server: Server, moments: dict[int, str]
) -> None:
    told = json.loads(restore(server, "to-a-moment", *until(moments[2])))

    assert told["system_identifier"].isdigit()
    assert rows(server, "to-a-moment").split() == ["1", "2"]


def test_what_the_old_cluster_subscribes_to_is_left_to_it(server: Server, moments: dict[int, str]) -> None:
    server.ask("alter subscription feed enable")
    server.ask("select pg_switch_wal()")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "check")

    restore(server, "subscribed")

    assert server.ask("select subenabled from pg_subscription") == "t"
    assert asked(server, "subscribed", "select subname, subenabled from pg_subscription") == "feed|f"


def test_a_moment_after_the_last_commit_brings_back_all(server: Server, moments: dict[int, str]) -> None:
    restore(server, "after-all", *until(moments[3]))

    assert rows(server, "after-all").split() == ["1", "2", "3"]


def test_what_was_cut_short_is_taken_up_again(server: Server, moments: dict[int, str]) -> None:
    restore(server, "again", *until(moments[2]))
    data = server.place / "again"
    (server.place / "again.restoring" / "whole").unlink()
    (data / "global" / "pg_control").unlink()  # which pgBackRest brings last
    (data / "postmaster.pid").write_text("999999999\n")

    restore(server, "again", *until(moments[2]))

    assert rows(server, "again").split() == ["1", "2"]


def test_data_that_it_did_not_bring_is_left_alone(server: Server, moments: dict[int, str]) -> None:
    other = server.place / "others"
    other.mkdir()
    (other / "precious").write_text("rows")
    shutil.chown(other, "postgres")

    said = restore(server, "others", *until(moments[2]), ends_well=False)

    assert "move it away" in said
    assert [path.name for path in other.iterdir()] == ["precious"]


def test_a_cluster_that_began_with_it_is_not_overwritten(server: Server, moments: dict[int, str]) -> None:
    restore(server, "begun", *until(moments[2]))
    (server.place / "begun" / "standby.signal").touch()  # as the agent does when it adopts it

    restore(server, "begun", *until(moments[2]))
    said = restore(server, "begun", *until(moments[3]), ends_well=False)

    assert "a cluster began" in said


def test_a_proof_has_the_ledger_as_it_was_and_reads_every_row(
    server: Server, moments: dict[int, str]
) -> None:
    notes = Ledger(Settings(CLUSTER, 7, postgres_socket=str(server.place)))
    for _ in range(3):
        notes.note()
        then = server.ask("select pg_sleep(0.1); select clock_timestamp()").strip()
        server.ask("select pg_sleep(0.1); select pg_current_xact_id()")
    notes.note()
    server.ask("select pg_switch_wal()")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "check")

    told = json.loads(restore(server, "proof", *until(then), wants={"ledger": ledger.READ, "limit_s": 60}))

    assert told["unread"] == []
    restored = ledger.parse(told["ledger"])
    assert len(restored) == 3
    assert proof.differences(notes.rows(), restored, moment(then, 0)) == ""


def test_a_backup_that_lost_a_file_does_not_pass_for_whole(server: Server, moments: dict[int, str]) -> None:
    lost = next((server.place / "repo/backup").rglob("PG_VERSION*"))
    aside = lost.rename(server.place / "aside")

    said = restore(server, "damaged", *until(moments[2]), ends_well=False)
    aside.rename(lost)

    assert "did not bring the backup back" in said
    assert lost.name in said


def test_a_hole_in_the_archive_is_no_end_of_it(server: Server, moments: dict[int, str]) -> None:
    """Last here: the archive stays without the segment."""
    for _ in range(3):
        server.ask("insert into rows values (4)")
        server.ask("select pg_switch_wal()")
    as_postgres("pgbackrest", f"--config={server.config}", f"--stanza={CLUSTER}", "check")
    later = server.ask("select clock_timestamp()")
    segments = sorted((server.place / "repo/archive").rglob("0" * 7 + "1" + "0" * 8 + "*-*"))
    segments[-3].unlink()

    for name, options in (("to-the-end", ()), ("to-a-moment-after", until(later))):
        assert "lacks 1 segments" in restore(server, name, *options, ends_well=False)
