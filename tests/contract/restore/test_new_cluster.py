"""Restores into a directory of their own, as restore.yml does them, with a real PostgreSQL and pgBackRest."""

from __future__ import annotations

import json
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.rebuild import executor
from failover_agent.errors import PostgresFailed, RestoreFailed, RestoreRefused
from primacy.node.backup import markers, restore_check
from primacy.node.backup.markers import RestoreMarkers
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import times
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy.node.backup.settings import Settings
from tests.contract.archived_server import CLUSTER, archived_server, as_postgres
from tests.contract.restore.failing_fetches import failing_fetches
from tests.support.node_jobs import PRIMACY_NODE

pytestmark = pytest.mark.needs("root")

SUBSCRIPTION = (
    "create subscription feed connection 'host=/nowhere dbname=source' publication news"
    " with (connect = false, slot_name = 'feed'); alter subscription feed enable"
)
# Fails like pgaudit's, whose library the restore does not preload.
EVENT_TRIGGER = (
    "create function refuse() returns event_trigger language plpgsql as $$begin raise 'not loaded'; end$$;"
    " create event trigger audit on ddl_command_end when tag in ('ALTER SUBSCRIPTION')"
    " execute function refuse()"
)
OVERFLOW = """
do $$ begin for i in 1..70 loop
  begin insert into scratch values (i); exception when others then null; end;
end loop; end $$
"""


@pytest.fixture(scope="module")
def server():
    with archived_server(bundles=True) as server:
        server.ask(SUBSCRIPTION)
        server.ask(EVENT_TRIGGER)
        server.ask("alter system set shared_preload_libraries = 'not_installed_yet'")  # in the second backup
        yield server


@pytest.fixture(scope="module")
def marks(server):
    """Rows: 1 in the first backup, then 2, 3, a second backup, and 4. Targets between 2 and 3."""
    xid = server.ask("insert into rows values (2); select pg_current_xact_id()")
    server.ask("select pg_create_restore_point('after two'); select pg_switch_wal()")
    time, lsn = server.ask("select clock_timestamp(), pg_current_wal_insert_lsn()").split("|")
    server.ask("insert into rows values (3)")
    server.pgbackrest("--type=incr", "backup")
    server.ask("insert into rows values (4)")
    server.pgbackrest("check")
    return {"time": time, "name": "after two", "xid": xid, "lsn": lsn}


def request(server, name, target, **more):
    return Request(str(server.bin_dir), str(server.place / name), str(server.config), CLUSTER, target, **more)


def restore(server, name, target, **more):
    return NewCluster(request(server, name, target, **more)).run()


def query(server, name, statement="select string_agg(n::text, ' ' order by n) from rows"):
    """What the restored server says, beside the old one."""
    data = server.place / name
    (data / "postgresql.auto.conf").write_text("port = 5499\n")
    server.start(data)
    try:
        return as_postgres("psql", "-h", server.place, "-p", 5499, "-XAtqc", statement)
    finally:
        server.stop(data)


def now(server):
    return {"time": server.ask("select clock_timestamp()")}


@pytest.mark.parametrize("kind", [pytest.param("time", marks=pytest.mark.guard), "name", "xid", "lsn"])
def test_a_target_before_the_last_backup_gives_what_was_committed_by_then(server, marks, kind):
    restore(server, "copy", {kind: marks[kind]})

    log = (server.place / "copy.restoring/server.log").read_text()
    assert "standby mode" not in log, "a standby would wait for missing WAL, instead of failing"
    assert query(server, "copy") == "1 2"


def test_the_program_restores_the_latest_and_leaves_subscriptions_to_the_old_cluster(server, marks):
    path = server.place / "request.json"
    wanted = request(server, "latest", {"time": "latest"})
    path.write_text(json.dumps({name: getattr(wanted, name) for name in Request.__slots__}))

    answer = as_postgres("sh", "-c", 'exec "$0" restore <"$1" 2>/dev/null', PRIMACY_NODE, path)

    assert json.loads(answer)["system_identifier"].isdigit()
    assert server.ask("select subenabled from pg_subscription") == "t"
    assert query(server, "latest", "select max(n), bool_or(subenabled) from rows, pg_subscription") == "4|f"


@pytest.mark.guard
def test_passwords_that_the_playbook_replaces_never_work_and_the_others_are_named(server, marks):
    for role in ("declared", "undeclared", "app_a"):
        server.ask(f"create role {role} login password 'old'")
    server.ask("comment on role app_a is 'Primacy rotates this login of the role app'")
    server.pgbackrest("check")

    result = restore(server, "logins", {"time": "latest"}, replaced_passwords=("declared", "absent"))

    assert (result["old_logins"], result["subscriptions"]) == (["undeclared"], ["feed in postgres"])
    logins = "select rolname, subenabled from pg_authid, pg_subscription where rolpassword <> ''"
    assert query(server, "logins", logins) == "undeclared|f"


@pytest.mark.guard
def test_a_time_that_the_archive_does_not_reach_is_refused_and_status_names_one_that_works(server, marks):
    server.ask("insert into rows values (5); delete from rows where n = 5")
    with pytest.raises(RestoreRefused):
        restore(server, "unarchived", now(server))
    assert not (server.place / "unarchived").exists()

    repository = Repository(Settings(CLUSTER, 7, config=str(server.config)))
    found = repository.restorable(repository.catalog(all_wal=True))

    restore(server, "copy", {"time": restore_check.show(found.earliest)})
    assert found.latest < times.parse(now(server)["time"], 0) / 1e6


def test_a_fetch_that_fails_is_retried_and_is_never_the_end_of_the_wal(server, marks, monkeypatch):
    with failing_fetches(server.place, monkeypatch) as fail:
        fail(2)
        restore(server, "copy", {"time": marks["time"]})
        assert query(server, "copy") == "1 2"

        monkeypatch.setattr(executor, "FETCH_TRIES", 1)
        fail(1000)
        with pytest.raises(RestoreFailed, match="could not"):
            restore(server, "copy", {"time": "latest"})

    assert not (server.place / "copy/postmaster.pid").exists()
    assert not (server.place / "copy.restoring/result.json").exists()


@pytest.mark.guard
def test_an_interrupted_restore_resumes_until_a_cluster_has_started_from_it(server, marks):
    data, target = server.place / "copy", {"time": marks["time"]}
    restore(server, "copy", {"name": marks["name"]})
    (server.place / "copy.restoring/result.json").unlink()
    (data / "global/pg_control").unlink()  # which pgBackRest writes last
    (data / "postmaster.pid").write_text("999999999\n")

    restore(server, "copy", target)

    assert query(server, "copy") == "1 2"
    with pytest.raises(RestoreRefused, match="no backup"):  # and not the result of the other cluster
        NewCluster(replace(request(server, "copy", target), cluster="another")).run()
    (data / "standby.signal").touch()  # as the agent does when it adopts the data
    restore(server, "copy", target)
    with pytest.raises(RestoreRefused, match="a cluster has started"):
        restore(server, "copy", {"time": "latest"})
    (data / "standby.signal").unlink()


@pytest.mark.guard
@pytest.mark.parametrize("is_copy", [False, True])
def test_data_that_it_did_not_bring_is_left_alone(server, marks, is_copy):
    other = server.place / f"others-{is_copy}"
    other.mkdir()
    (other / "precious").write_text("rows")

    with pytest.raises(RestoreRefused):
        restore(server, other.name, {"time": marks["time"]}, is_copy=is_copy)

    assert [path.name for path in other.iterdir()] == ["precious"]


@pytest.mark.guard
@pytest.mark.parametrize("name", ["busy", "busy.restoring/unmasked"])
def test_a_directory_in_which_a_server_runs_is_left_alone(server, marks, name):
    data = server.place / name
    (server.place / "busy.restoring").mkdir(exist_ok=True)
    data.mkdir()

    with subprocess.Popen("cat", stdin=subprocess.PIPE, cwd=data) as postmaster:
        (data / "postmaster.pid").write_text(f"{postmaster.pid}\n")
        with pytest.raises(RestoreRefused, match=f"PID {postmaster.pid}"):
            restore(server, "busy", {"time": marks["time"]}, is_copy=True)

    assert [path.name for path in data.iterdir()] == ["postmaster.pid"]


@pytest.mark.guard
def test_a_finished_restore_is_repeated_only_for_another_request_or_without_its_data(
    server, marks, monkeypatch
):
    class Repeated(Exception):
        pass

    def repeat(*_):
        raise Repeated

    target = {"time": marks["time"]}
    result = restore(server, "done", target)
    monkeypatch.setattr(NewCluster, "_restore", repeat)
    assert restore(server, "done", target) == result

    for change in ({"as_of_s": 1}, {"is_copy": True}, {"masking": {"postgres": "select 1"}}):
        with pytest.raises(Repeated):
            restore(server, "done", target, **change)

    record = server.place / "done.restoring/result.json"
    record.write_text(json.dumps(result | {"system_identifier": "1"}))
    with pytest.raises(Repeated):
        restore(server, "done", target)


def test_a_restore_test_has_the_markers_as_they_were_and_reads_every_row(server, marks):
    restore_markers = RestoreMarkers(Settings(CLUSTER, 7, postgres_socket=str(server.place)))
    for _ in range(3):
        restore_markers.insert()
        then = now(server)
        server.ask("select pg_current_xact_id()")
    restore_markers.insert()
    server.pgbackrest("check")

    result = restore(server, "copy", then, proof={"ledger": markers.READ, "limit_s": 60})

    restored = markers.parse(result["ledger"])
    assert (result["unread"], len(restored)) == ([], 3)
    assert (
        restore_check.differences(restore_markers.rows(), restored, times.parse(then["time"], 0) / 1e6) == ""
    )


def test_an_earlier_backup_stands_in_for_one_that_lacks_a_file_and_the_first_has_none(server, marks):
    first, second = sorted((server.place / "repo/backup/shop").glob("2*"))
    for backup, name in ((second, "stand-in"), (first, "damaged")):
        lost = next(path for path in backup.glob("bundle/*"))
        aside = lost.rename(server.place / "aside")
        try:
            if backup == second:
                restore(server, name, {"time": "latest"})
                assert query(server, name) == "1 2 3 4"
            else:
                with pytest.raises(PostgresFailed, match=f"bundle/{lost.name}"):
                    restore(server, name, {"time": marks["time"]})
        finally:
            aside.rename(lost)


@pytest.mark.guard
def test_a_backup_is_restored_on_a_host_that_lacks_the_memory_of_its_source():
    """Each setting alone would keep the server from starting. The result names them."""
    settings = {"huge_pages": "on", "shared_buffers": "7TB"}
    with archived_server() as source:
        for name, value in settings.items():
            source.ask(f"alter system set {name} = '{value}'")
        source.pgbackrest("--type=incr", "backup")

        result = restore(source, "copy", {"time": "latest"})

        assert result["source_settings"] == sorted(settings)
        assert query(source, "copy") == "1"


def test_a_database_that_was_dropped_right_after_the_target_is_back(server, marks):
    server.ask("create database doomed")
    before = now(server)
    server.ask("drop database doomed")
    server.pgbackrest("check")

    restore(server, "copy", before)

    assert query(server, "copy", "select datconnlimit from pg_database where datname = 'doomed'") == "-1"


def test_a_database_that_is_invalid_at_the_target_fails_the_restore_unless_that_is_allowed(server, marks):
    server.ask("create database halfway")
    server.ask(
        "update pg_database set datconnlimit = -2 where datname = 'halfway'"
    )  # as DROP DATABASE begins
    during = now(server)
    server.ask("drop database halfway")
    server.pgbackrest("check")

    with pytest.raises(RestoreFailed, match="'halfway' is invalid"):
        restore(server, "copy", during)
    assert not (server.place / "copy/postmaster.pid").exists()

    restore(server, "copy", during, allow_invalid=True)


def test_a_named_backup_continues_after_the_highest_timeline_of_the_archive(server, marks):
    """It was taken during a transaction whose subtransactions keep recovery from pausing."""
    repository = Repository(Settings(CLUSTER, 7, config=str(server.config)))
    server.ask("create table scratch (n int)")
    with server.session() as open_transaction:
        open_transaction.execute(OVERFLOW)
        server.pgbackrest("--type=full", "--archive-copy", "backup")
    repository.named.keep("eve", {"label": repository.catalog(all_wal=False).backups[-1].label})
    (archive,) = (path for path in (server.place / "repo/archive/shop").iterdir() if path.is_dir())
    history = archive / "00000003.history"
    history.write_text("1\tF/0\tno recovery target specified\n")

    try:
        restore(server, "copy", {"backup": "eve"})
    finally:
        history.unlink()

    assert (
        query(server, "copy", "select timeline_id, max(n) from pg_control_checkpoint(), rows group by 1")
        == "4|4"
    )


def test_files_that_are_older_than_the_restore_in_a_later_tablespace_fail_it(server, marks):
    location = server.place / "space"
    as_postgres("mkdir", location)
    server.ask(f"create tablespace later location '{location}'")
    server.ask("create table there tablespace later as select 1 as n")
    then = now(server)
    server.ask("drop table there")
    server.ask("drop tablespace later")
    server.pgbackrest("check")
    location.rmdir()

    restore(server, "copy", then)
    assert query(server, "copy", "select n from there") == "1"

    shutil.rmtree(server.place / "copy")  # and its tablespace stays behind
    as_postgres("touch", next(location.glob("PG_*/*")) / "99999")
    with pytest.raises(RestoreFailed, match="older than the restore"):
        restore(server, "copy", then)


def test_a_gap_in_the_archive_is_no_end_of_it_without_a_warning(server, marks, capsys):
    """Last here: the archive stays without the segment."""
    for _ in range(3):
        server.ask("insert into rows values (6); select pg_switch_wal()")
        inside = now(server)
    server.pgbackrest("check")
    sorted(Path(server.place / "repo/archive").rglob("0" * 7 + "1" + "0" * 8 + "*-*"))[-3].unlink()

    with pytest.raises(RestoreRefused, match="lacks WAL"):
        restore(server, "gap", inside)

    restore(server, "gap", {"time": "latest"})  # it may be a hole in the last batch of uploads

    assert "WARNING" in capsys.readouterr().out
    assert int(query(server, "gap", "select count(*) from rows where n = 6")) < 3
