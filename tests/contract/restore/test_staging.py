"""The data of `primacy clone`, with a real PostgreSQL, pgBackRest, postgres_fdw, dblink and pg_cron."""

from __future__ import annotations

import pytest

from failover_agent.errors import RestoreFailed
from tests.contract.archived_server import archived_server
from tests.contract.restore.test_new_cluster import SUBSCRIPTION, query, restore

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

LATEST = {"time": "latest"}
PRODUCTION = """
create extension postgres_fdw; create extension dblink;
create server billing foreign data wrapper postgres_fdw options (host '/billing', dbname 'billing');
create server ledger foreign data wrapper dblink_fdw options (host '/ledger');
create user mapping for public server billing options (user 'shop', password 'of production');
create role analyst login password 'of production';
create table people (mail text); insert into people select 'ada@example.com' from generate_series(1, 9);
create table letters as table people;
create statistics mails on mail, lower(mail) from people;
analyze people, letters;
create table bills (year int) partition by list (year);
create foreign table old_bills partition of bills default server billing
"""
MASK = {"postgres": "update people set mail = 'gelöscht';\ndelete from letters -- no newline"}


@pytest.fixture(scope="module")
def server():
    with archived_server() as server:
        server.ask("alter system set max_prepared_transactions = 2")
        if has_cron := server.ask("select name from pg_available_extensions where name = 'pg_cron'"):
            server.ask("alter system set shared_preload_libraries = pg_cron")
        server.stop(server.place / "old")
        server.start(server.place / "old", archives=True)
        if has_cron:
            server.ask("create extension pg_cron; select cron.schedule('0 0 1 1 *', 'select 1')")
        server.ask(SUBSCRIPTION)
        server.ask(PRODUCTION)
        server.ask("begin; update people set mail = 'grace@example.com'; prepare transaction 'open'")
        server.pgbackrest("check")
        yield server


@pytest.fixture(scope="module")
def copy(server):
    with pytest.raises(RestoreFailed, match="nobody"):
        restore(server, "copy", LATEST, is_copy=True, masking={"postgres": "delete from nobody"})
    assert not (server.place / "copy.restoring/result.json").exists(), "the playbook would admit clients"
    restore(server, "copy", LATEST, is_copy=True, masking=MASK)
    return lambda statement: query(server, "copy", statement)


def test_nothing_in_the_catalogs_leads_to_the_neighbours_of_the_source(server, copy):
    leads = """select (select (subenabled, subslotname, subconninfo) from pg_subscription),
        (select string_agg(distinct srvoptions::text, ' ') from pg_foreign_server),
        (select count(umoptions) from pg_user_mapping), (select count(rolpassword) from pg_authid)"""

    assert copy(leads) == "(f,,host=/nonexistent)|{host=/nonexistent}|0|0"
    assert server.ask(leads).startswith("(t,feed,")


def test_neither_rows_nor_statistics_show_what_was_masked(server, copy):
    shown = """select (select string_agg(distinct mail, ' ') from people),
        (select count(*) from pg_stats where most_common_vals::text like '%example.com%'),
        (select count(*) from pg_prepared_xacts)"""

    assert copy(shown) == "gelöscht|0|0"
    assert server.ask(shown) == "ada@example.com|2|1"


def test_the_jobs_are_kept_but_inactive(server, copy):
    if not server.ask("select to_regclass('cron.job')"):
        pytest.skip("pg_cron is not installed")

    assert (server.ask("select active from cron.job"), copy("select active from cron.job")) == ("t", "f")


def test_a_script_for_a_database_that_does_not_exist_fails_the_restore(server):
    with pytest.raises(RestoreFailed, match="postgers"):
        restore(server, "misspelt", LATEST, is_copy=True, masking={"postgers": MASK["postgres"]})
