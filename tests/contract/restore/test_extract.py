"""What `primacy extract` dumps from a real repository brings the dropped objects back."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import tempfile
import threading
import time
from dataclasses import replace
from pathlib import Path
from unittest import mock

import psycopg
import pytest

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from failover_agent.errors import RestoreRefused
from primacy.node.backup.extract import archive, dump, files, spelling, switch
from primacy.node.backup.extract import main as program
from primacy.node.backup.restore import times
from primacy.node.backup.settings import Settings
from primacy_base.common.errors import Failure
from tests.contract.archived_server import CLUSTER, archived_server, as_postgres
from tests.support.postgres_versions import major_version
from tests.unit.backup.test_turns import Referee

pytestmark = pytest.mark.needs("root")

ORDERS = '"Sales EU"."Größe *"'
SHOP = f"""
create schema "Sales EU";
create extension citext schema "Sales EU";
create type "Sales EU".state as enum ('new');
create table {ORDERS} (id serial primary key, state "Sales EU".state) partition by range (id);
create table "Sales EU".low partition of {ORDERS} for values from (0) to (50);
create table "Sales EU".high partition of {ORDERS} default;
create unlogged table "Sales EU"."Größe 2" (id int generated always as identity, name "Sales EU".citext);
create table items (id int references {ORDERS});
create view recent as select id from {ORDERS};
create view nested as select * from recent;
grant select on {ORDERS}, nested to public;
insert into {ORDERS} (state) select 'new' from generate_series(1, 100);
insert into items values (7);
"""  # noqa: S608


@pytest.fixture(scope="module")
def server():
    with archived_server(bundles=True, initdb=("--encoding=UTF8",)) as server:
        server.ask("create database shop encoding 'LATIN1' locale 'C' template template0")
        server.ask("create database other")
        run(server, "shop", SHOP)
        server.ask("alter system set shared_preload_libraries = 'a_scheduler'")
        server.ask("alter system set archive_mode = 'always'")
        server.pgbackrest("--type=incr", "backup")
        yield server


def run(server, database, statements):
    login = {"host": str(server.place), "user": "postgres", "dbname": database, "client_encoding": "utf8"}
    with psycopg.connect(**login, autocommit=True) as session:
        cursor = session.execute(statements)
        return cursor.fetchall() if cursor.description else []


def settings(server):
    place = str(server.place)
    return Settings(CLUSTER, 7, config=str(server.config), postgres_socket=place, agent=f"{place}/none")


def before_last_drop(server):
    server.pgbackrest("check")
    timeline, position = archive.list_drops(settings(server), 0)["drops"][-1]["id"].split(":")
    return {"lsn": position, "timeline": timeline}


def extract(server, typed, database, **selection):
    directory = Path(tempfile.mkdtemp(dir=server.place))
    shutil.chown(directory, "postgres")
    target = archive.plan(settings(server), typed)["target"]
    paths = map(str, (server.bin_dir, directory, server.config))
    return directory, dump.run(dump.Request(*paths, CLUSTER, target, database, **selection))


def pg_restore(server, *words, ends_well=True):
    return as_postgres(server.bin_dir / "pg_restore", *words, ends_well=ends_well)


def content(server, database):
    text = as_postgres(server.bin_dir / "pg_dump", "-h", server.place, "--encoding=UTF8", database)
    return [line for line in text.splitlines() if "restrict " not in line]


@contextlib.contextmanager
def commits(server):
    stop = threading.Event()

    def write():
        with server.session() as session:
            while not stop.is_set():
                session.execute("set local synchronous_commit = off; insert into rows values (2); commit")

    writer = threading.Thread(target=write)
    writer.start()
    yield
    stop.set()
    writer.join()


@pytest.mark.parametrize(
    ("dropped", "selection", "rows", "unlogged"),
    [
        (f"table {ORDERS}", {"tables": ["Größe *"]}, {ORDERS: 100}, []),
        ('schema "Sales EU"', {"schemas": ["sales eu"]}, {}, ['"Sales EU"."Größe 2"']),
    ],
)
def test_the_archive_and_its_script_undo_a_drop_with_cascade(server, dropped, selection, rows, unlogged):
    before = content(server, "shop")
    run(server, "shop", f"drop {dropped} cascade")

    directory, found = extract(server, before_last_drop(server), "shop", **selection)
    pg_restore(server, "-h", server.place, "-1", "-d", "shop", directory / dump.ARCHIVE)
    as_postgres("psql", "-h", server.place, "-vON_ERROR_STOP=1", "-1f", directory / dump.DEPENDENTS, "shop")

    assert content(server, "shop") == before
    assert (found["rows"], found["unlogged"], found["views"], found["foreign_keys"]) == (rows, unlogged, 2, 1)
    other = server.ask("select oid from pg_database where datname = 'other'")
    assert not any((directory / f"data/base/{other}/1259").read_bytes()), "only one database is restored"
    assert not list((server.place / "repo").rglob("00000002*"))


def test_the_rehearsed_script_undoes_a_drop_by_itself(server):
    before = content(server, "shop")
    run(server, "shop", 'drop schema "Sales EU" cascade')

    directory, found = extract(server, before_last_drop(server), "shop", schemas=["sales eu"])
    as_postgres("sh", "-c", f"gunzip < {directory / dump.SCRIPT} | psql -h {server.place} -X shop")

    assert content(server, "shop") == before
    assert [found["undo"][field] for field in ("is_compared", "error", "differences")] == [True, "", []]


def test_a_server_that_crashes_in_the_rehearsal_costs_neither_the_archive_nor_a_second_restore(
    server, capsys
):
    crashing = """
    create table fragile (n int); insert into fragile values (1);
    create function crash(int) returns bool language plpgsql as $$ begin
      copy (select) to program 'kill -QUIT $(head -1 postmaster.pid); sleep 5'; return true; end $$;
    alter table fragile add check (crash(n)) not valid;
    update pg_constraint set convalidated = true where conrelid = 'fragile'::regclass
    """
    run(server, "shop", crashing)
    run(server, "shop", "drop table fragile")

    directory, found = extract(server, before_last_drop(server), "shop", tables=["fragile"])

    assert (found["undo"]["is_compared"], bool(found["undo"]["error"])) == (False, True)
    assert "\n1\n" in pg_restore(server, "-af-", directory / dump.ARCHIVE)
    assert capsys.readouterr().out.count("restoring backup") == 1


def test_a_prepared_truncate_holds_up_no_dump_and_its_rows_come_back(server):
    run(server, "shop", "begin; truncate items; prepare transaction 'it''s'")
    run(server, "shop", "commit prepared 'it''s'")

    directory, found = extract(server, before_last_drop(server), "shop", tables=["ITEMS"])
    only_rows = ("--data-only", "--disable-triggers", "--strict-names", "--table=items")
    pg_restore(server, "-h", server.place, "-1", *only_rows, "-d", "shop", directory / dump.ARCHIVE)

    assert run(server, "shop", "table items") == [(7,)]
    assert (found["prepared"], list(found["files"])) == (["it's"], [dump.ARCHIVE, dump.SCRIPT])


@pytest.mark.parametrize("name", ["other", "New = Shop"])
def test_a_database_that_is_newer_than_the_backup_and_was_dropped_under_load_comes_back(server, name):
    server.ask(f'drop database if exists "{name}"')
    strategy = "strategy file_copy" if major_version(server.bin_dir) >= 15 else ""  # the only one before
    server.ask(f"create database \"{name}\" template shop encoding 'LATIN1' locale 'C' {strategy}")
    server.ask(f'alter database "{name}" allow_connections false')
    with commits(server):
        server.ask(f'drop database "{name}"')

    directory, found = extract(server, before_last_drop(server), name)
    load = ("-h", server.place, *files.create_options(name), directory / dump.ARCHIVE)
    pg_restore(server, *load)
    pg_restore(server, *load, ends_well=False)

    assert run(server, name, "select count(*) from nested") == [(100,)]
    assert run(server, name, "table items") == [(7,)], "a repeated load adds no rows"
    assert (found["undo"]["is_compared"], found["undo"]["differences"]) == (True, [])


def test_the_server_of_a_foreign_partition_is_not_asked(server):
    spread = """
    create foreign data wrapper unusable;
    create server elsewhere foreign data wrapper unusable;
    create table spread (n int) partition by list (n);
    create table near partition of spread for values in (1);
    create foreign table far partition of spread default server elsewhere;
    insert into near values (1)
    """
    run(server, "shop", spread)
    server.pgbackrest("check")

    _, found = extract(server, {"time": "latest"}, "shop", tables=["spread"])

    assert found["rows"] == {"public.spread": 1}


def test_a_time_after_the_drop_is_reported_with_similar_names(server):
    run(server, "shop", "create table item (); commit; drop table item")
    server.pgbackrest("check")

    with pytest.raises(Failure) as raised:
        extract(server, {"time": "latest"}, "shop", tables=["item"])

    assert (raised.value.name, "public.items" in raised.value.hint) == ("NotFoundAtTarget", True)


@pytest.fixture
def primary(server, tmp_path):
    """The settings of a node whose agent confirms that it is the primary."""
    listeners = HttpServers(App(Referee(), ["db1"], postgres_uid=os.getuid()))
    listeners.open_unix(tmp_path / "agent")
    yield replace(settings(server), agent=str(tmp_path / "agent"))
    listeners.close()


def segment(server):
    return server.ask("select pg_walfile_name(pg_current_wal_insert_lsn())")


def restore_points(server):
    return (server.place / "server.log").read_text().count("restore point")


def test_the_list_has_the_latest_drop_without_a_restore_point(server, primary):
    before = restore_points(server)
    run(server, "shop", "create table latest (); commit; drop table latest")
    dropped_by = times.show(times.from_seconds(time.time()))

    found = archive.list_drops(primary, 0)

    assert found["drops"][-1]["objects"][0]["name"] == "public.latest"
    assert found["until"] > dropped_by
    assert restore_points(server) == before


@pytest.mark.slow
def test_a_time_after_the_last_commit_needs_only_a_switch_on_the_primary(server, primary):
    before = restore_points(server)
    server.ask("insert into rows values (86)")
    now_us = times.from_seconds(time.time())
    now = {"time": times.show(now_us)}
    with pytest.raises(RestoreRefused):  # without an agent, this is no primary
        archive.plan(settings(server), now)

    planned = archive.plan(primary, now)
    server.ask("insert into rows values (87)")
    server.ask("select pg_switch_wal()")
    directory, _ = extract(server, planned["target"], "postgres", tables=["rows"])

    assert pg_restore(server, "-af-", directory / dump.ARCHIVE).count("\n86\n\\.") == 1
    assert (planned["time_us"], restore_points(server)) == (now_us, before)


def test_an_archived_target_and_another_timeline_cause_no_switch(server, primary):
    archived = {"time": server.ask("select clock_timestamp()")}
    server.pgbackrest("check")
    server.ask("insert into rows values (3)")
    before = segment(server)

    archive.plan(primary, archived)
    with pytest.raises(Failure):
        archive.list_drops(primary, 0, timeline=7)

    assert segment(server) == before


@pytest.mark.slow
@pytest.mark.parametrize("push", ["false", "true"])
def test_a_time_is_refused_if_its_commits_do_not_reach_the_archive(primary, push, monkeypatch):
    monkeypatch.setattr(switch, "STALLED_S", 2)
    with archived_server() as broken:
        broken.stop(broken.place / "old")
        broken.start(broken.place / "old", archives=True, push=push)
        broken.ask("insert into rows values (2)")
        now = {"time": broken.ask("select clock_timestamp()")}

        with pytest.raises(RestoreRefused, match="after the end"):
            archive.plan(replace(settings(broken), agent=primary.agent), now)


@pytest.fixture(scope="module")
def doubts(server):
    """What the step `plan` says about names, at a time after which some objects were dropped or renamed."""
    server.ask('create database "a = b"')
    server.pgbackrest("--type=incr", "backup")
    server.ask("create database brief")
    created = 'create schema a; create schema b; create table a.log (); create table b."Odd.""x" (); '
    run(server, "shop", f"{created} create table b.log (); create table gone ()")
    run(server, "shop", "create table earlier (); commit; drop table earlier")
    target = {"time": server.ask("select clock_timestamp()")}
    run(server, "shop", "drop schema b cascade; drop table gone")
    server.ask("drop database brief")
    server.ask('alter database "a = b" rename to renamed')
    server.pgbackrest("check")

    def ask(database, tables=(), schemas=()):
        request = {"target": target, "names": {"database": database, "tables": tables, "schemas": schemas}}
        with mock.patch.object(program.settings, "load", return_value=settings(server)):
            return program.answer("plan", request)["doubts"]

    return ask


@pytest.mark.slow
def test_names_that_exist_or_were_dropped_after_the_target_cause_no_warning(doubts):
    assert doubts("Shop", tables=["Größe *", "gone", 'b."Odd.""x"', "b.*"]) == []
    assert doubts("shop", schemas=["sales eu", "b"]) == []
    assert doubts("brief") == doubts("a = b") == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "said"),
    [
        ({"database": "shpo", "tables": ["items"]}, "database 'shpo' is neither.* are shop,"),
        ({"database": "shop", "tables": ["items", "gonne"]}, "table 'gonne' is neither.* are public.gone,"),
        ({"database": "shop", "tables": ["earlier"]}, "table 'earlier' is neither"),
        ({"database": "shop", "schemas": ["sales"]}, "schema 'sales' is neither"),
        ({"database": "shop", "tables": ["log", "gone"]}, "ambiguous. Write one of a.log, b.log."),
        ({"database": "brief", "tables": ["any"]}, "cannot be checked"),
    ],
)
def test_a_doubtful_name_is_reported_with_the_plan(doubts, names, said):
    (doubt,) = doubts(**names)

    assert re.search(said, doubt), doubt


def test_the_plan_names_the_tables_that_still_exist(server):
    assert spelling.existing(settings(server), "Shop", ["ITEMS", "gone"]) == ["public.items"]


@pytest.mark.slow
def test_the_search_for_a_dropped_name_ends_in_time(doubts, monkeypatch):
    monkeypatch.setattr(spelling, "SEARCH_S", -1)

    assert len(doubts("shop", tables=["gone"])) == 1
