"""The data of `primacy clone`, with a real PostgreSQL, pgBackRest, postgres_fdw, dblink and pg_cron."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from dataclasses import asdict

import pytest

from failover_agent.errors import RestoreFailed
from primacy.cli.commands.clone import MASKING
from primacy_base.common import programs
from primacy_base.common.wait import wait_until
from primacy_base.hosts.inspect_server import has_unfinished_restore
from tests.contract.archived_server import ENOUGH_S, archived_server, as_postgres
from tests.contract.restore.test_new_cluster import query, request, restore
from tests.support.node_jobs import PRIMACY_NODE

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

MARKER = "PLANTED"
LATEST = {"time": "latest"}
NEIGHBOURS = """
create extension postgres_fdw; create extension dblink;
create server billing foreign data wrapper postgres_fdw options (host '/billing', dbname 'billing');
create server ledger foreign data wrapper dblink_fdw options (host '/ledger');
create user mapping for public server billing options (user 'shop', password 'PLANTED');
create user mapping for public server ledger options (user 'shop', password 'PLANTED');
analyze pg_user_mapping, pg_authid
"""
LOGINS = """
create role analyst login password 'PLANTED'; create role clerk login password 'PLANTED';
create subscription feed connection 'host=/nowhere password=PLANTED' publication news
  with (connect = false, slot_name = 'feed'); alter subscription feed enable
"""
PRODUCTION = """
create table people (id int primary key, mail text unique, notes text, retired text);
alter table people alter notes set storage external;
insert into people select n, 'PLANTED' || n, repeat('PLANTED', 999), 'PLANTED' from generate_series(1, 10) n;
create table addresses (id int references people on delete cascade, street text);
insert into addresses select id, 'PLANTED' from people where id > 5;
create table logins (mail text references people (mail) on update cascade on delete set null);
insert into logins select mail from people;
create table letters as select mail from people;
create table audit (old text); insert into audit values ('PLANTED'); delete from audit;
create function keep() returns trigger language plpgsql
  as 'begin insert into audit values (old.mail); return null; end';
create trigger keep after update on people for each row execute function keep();
create function folded(text) returns text immutable language sql as 'select upper($1)';
create function sort_key(text) returns text immutable language plpgsql
  as 'begin return public.folded($1); end';
create index on people (sort_key(mail));
create function listed() returns setof text language plpgsql
  as 'begin return query table public.mailing; end';
create materialized view digest as select listed() with no data;
create materialized view mailing as select mail from people; refresh materialized view digest;
create materialized view ratio as select mail, 1 / (select count(*) from letters) from people;
create statistics mails on mail, lower(mail) from people;
analyze;
create table bills (year int) partition by list (year);
create foreign table old_bills partition of bills default server billing
"""
SCRIPT = """
delete from people where id > 5; update people set mail = 'gelöscht' || id, notes = null;
do $$ begin raise log '%', (select min(retired) from people); end $$;
alter table people drop retired; table letters; delete from letters -- no newline"""
# As ALTER SYSTEM and the former server of an adopted cluster leave them.
CONFIGURATION = {
    "postgresql.auto.conf": "app.stripe = 'PLANTED'",
    "postgresql.conf": "#primary_conninfo = 'password=PLANTED'",
    "pg_hba.conf.backup": "host all all all ldap ldapbindpasswd=PLANTED",
    "server.key": "PLANTED",
}
MASK = {"postgres": SCRIPT}


def files_with(text, *directories):
    done = subprocess.run(("grep", "-RlF", "-Dskip", text, *directories), capture_output=True, text=True)
    assert done.returncode in (0, 1), done.stderr
    return done.stdout.split()


@pytest.fixture(scope="module")
def server():
    with archived_server(bundles=True) as server:
        server.ask("alter system set max_prepared_transactions = 2")
        server.ask("alter system set primary_conninfo = 'password=PLANTED'")
        if has_cron := server.ask("select name from pg_available_extensions where name = 'pg_cron'"):
            server.ask("alter system set shared_preload_libraries = pg_cron")
        server.stop(server.place / "old")
        server.start(server.place / "old", archives=True)
        if has_cron:
            server.ask("create extension pg_cron; select cron.schedule('0 0 1 1 *', 'select 1')")
        for statements in (LOGINS, NEIGHBOURS, PRODUCTION, "create database closed"):
            server.ask(statements)
        as_postgres("psql", "-h", server.place, "-d", "closed", "-Xc", NEIGHBOURS)
        server.ask("alter database closed allow_connections false")
        as_postgres("sh", "-c", f"cd {server.place}/old; mkdir log; echo {MARKER} >log/postgresql.log")
        for name, line in CONFIGURATION.items():
            as_postgres("sh", "-c", 'echo "$0" >>"$1"', line, server.place / "old" / name)
        server.ask("alter role clerk set app.pepper = 'kept'")
        server.pgbackrest("--type=incr", "backup")
        server.ask("begin; update people set notes = 'PLANTED'; prepare transaction 'open'")
        with server.session() as unfinished:
            unfinished.execute("create table never_committed as table people")
            server.ask("insert into rows values (2)")
            server.ask("select pg_create_restore_point('filled')")
            server.pgbackrest("check")
            yield server


@pytest.fixture(scope="module")
def result(server):
    return restore(server, "copy", LATEST, is_copy=True, masking=MASK)


@pytest.fixture
def copy(server, result):
    return lambda statement: query(server, "copy", statement)


def program(server, name, script):
    """Return the command that the role runs."""
    path = server.place / "request.json"
    path.write_text(
        json.dumps(asdict(request(server, name, LATEST, is_copy=True, masking={"postgres": script})))
    )
    return "sh", "-c", 'exec "$0" restore <"$1"', PRIMACY_NODE, path


@pytest.mark.guard
def test_no_file_or_log_has_a_masked_value_or_a_password(server, result):
    verifier = server.ask("select rolpassword from pg_authid where rolname = 'analyst'")

    for text in (MARKER, verifier):
        assert files_with(text, server.place / "old")
        assert files_with(text, server.place / "copy", server.place / "copy.restoring") == []


@pytest.mark.guard
def test_the_copy_starts_as_a_standby_and_is_promoted_as_the_agent_does_it(server, copy):
    (server.place / "copy/standby.signal").touch()

    assert copy("select pg_promote()") == "t"


@pytest.mark.guard
def test_nothing_in_the_catalogs_leads_to_the_neighbours_of_the_source(server, copy):
    leads = """select (select (subenabled, subslotname, subconninfo) from pg_subscription),
        (select string_agg(distinct srvoptions::text, ' ') from pg_foreign_server),
        (select count(umoptions) from pg_user_mapping), (select count(rolpassword) from pg_authid)"""

    assert copy(leads) == "(f,,host=/nonexistent)|{host=/nonexistent}|0|0"
    assert server.ask(leads).startswith("(t,feed,")


@pytest.mark.guard
def test_keys_have_acted_and_views_and_statistics_are_renewed(copy):
    shown = """select (select count(*) from addresses), (select (count(*), count(mail)) from logins),
        (select max(listed) from digest), (select count(*) from pg_stats where tablename = 'people'),
        (select count(*) from pg_prepared_xacts)"""

    assert copy(shown) == "0|(10,5)|gelöscht5|3|0"


@pytest.mark.guard
def test_triggers_keys_and_closed_databases_are_as_in_the_source(server, copy):
    shown = """select array(select tgenabled from pg_trigger order by oid),
        array(select datallowconn from pg_database order by oid)"""

    assert copy(shown) == server.ask(shown)


@pytest.mark.guard
def test_the_result_says_what_was_masked_and_what_was_not(result):
    (masked,) = result["masked"].values()

    assert masked["changed"] == {
        "public.addresses": "5 deleted",
        "public.letters": "10 deleted",
        "public.logins": "10 updated",
        "public.people": "5 updated, 5 deleted",
    }
    assert {"public.audit", "public.rows"} <= set(masked["unchanged"])
    assert [warning.split()[0] for warning in masked["warnings"]] == [
        "public.ratio",
        "public.bills",
    ]
    assert result["masking_report"][0].endswith(": app.pepper")
    assert result["masking_report"][-1].endswith(": closed")


@pytest.mark.guard
def test_the_jobs_are_kept_but_inactive(server, copy):
    if not server.ask("select to_regclass('cron.job')"):
        pytest.skip("pg_cron is not installed")

    assert (server.ask("select active from cron.job"), copy("select active from cron.job")) == ("t", "f")


def test_a_script_for_a_database_that_does_not_exist_fails_the_restore(server):
    with pytest.raises(RestoreFailed, match="postgers") as failed:
        restore(server, "misspelt", LATEST, is_copy=True, masking={"postgers": SCRIPT})

    assert MASKING in failed.value.hint  # another --mask would only add to that file


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("update people set id = null", marks=pytest.mark.guard),
        f"{SCRIPT}\n;\\c closed\nselect 1",
    ],
)
def test_a_failed_masking_leaves_no_data_and_prints_none(server, script):
    restore(server, "failed", LATEST)  # an earlier run's, without a script

    output = as_postgres(*program(server, "failed", script), ends_well=False)

    assert "the masking of" in output
    assert MARKER not in output
    assert not (server.place / "failed").exists()
    assert files_with(MARKER, server.place / "failed.restoring") == []
    assert has_unfinished_restore(server.place / "failed")


@pytest.mark.guard
def test_data_cannot_start_after_a_crash_during_the_masking_and_the_next_run_completes_it(server):
    unmasked = server.place / "killed.restoring/unmasked"
    reached = server.place / "reached"
    argv = program(server, "killed", f"\\! touch {reached}\nselect pg_sleep({ENOUGH_S})")
    with subprocess.Popen((*programs.become("postgres"), *argv), cwd="/") as running:
        assert wait_until(reached.exists, ENOUGH_S)
        os.kill(running.pid, signal.SIGKILL)
    server.stop(unmasked, "immediate")

    assert not (server.place / "killed").exists()
    assert has_unfinished_restore(server.place / "killed")
    alone = ("-c", "listen_addresses=", "-k", unmasked.parent)
    refusal = as_postgres("timeout", 60, server.bin_dir / "postgres", "-D", unmasked, *alone, ends_well=False)
    assert "primacy clone" in refusal

    assert MARKER not in as_postgres(*program(server, "killed", SCRIPT))
    assert files_with(MARKER, server.place / "killed", unmasked.parent) == []
    assert files_with("hba_file", server.place / "killed/postgresql.auto.conf") == []
    assert not has_unfinished_restore(server.place / "killed")


def test_a_script_that_changes_both_sides_of_a_cascading_key_still_works(server):
    script = "update people set mail = md5(mail); update logins set mail = md5(mail)"

    restore(server, "both", LATEST, masking={"postgres": script})

    masked = "select count(*) from logins join people using (mail) where mail = md5('PLANTED' || id)"
    assert query(server, "both", masked) == "10"


@pytest.mark.guard
def test_detaching_and_masking_each_work_alone_and_a_new_script_is_never_skipped(server):
    shown = "select (select count(rolpassword) > 0 from pg_authid), (select max(mail) from letters)"
    target = {"name": "filled"}

    restore(server, "alone", target, is_copy=True)
    assert query(server, "alone", shown) == f"f|{MARKER}9"

    restore(server, "alone", target, masking={"postgres": "update letters set mail = 'masked'"})
    assert query(server, "alone", shown) == "t|masked"


@pytest.mark.guard
def test_a_tablespace_keeps_no_old_value_after_a_failure_or_a_success():
    with archived_server(bundles=True) as server:
        as_postgres("mkdir", server.place / "space")
        server.ask(f"create tablespace space location '{server.place}/space'")
        server.ask("create table people tablespace space as select 'PLANTED' as mail")
        server.pgbackrest("--type=incr", "backup")
        how = {"is_copy": True, "options": (f"--tablespace-map-all={server.place}/spaces",)}

        with pytest.raises(RestoreFailed):
            restore(server, "copy", LATEST, masking={"postgres": "table nobody"}, **how)
        assert files_with(MARKER, server.place / "spaces") == []
        restore(server, "copy", LATEST, masking={"postgres": "update people set mail = 'a'"}, **how)
        assert files_with(MARKER, server.place / "spaces") == []
        assert query(server, "copy", "table people") == "a"
