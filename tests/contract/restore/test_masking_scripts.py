"""A masking script counts only if its work was committed, however it ends. With a real psql and server."""
# ruff: noqa: S608  # the scripts are put together from constants

from __future__ import annotations

import contextlib
import shutil
import tempfile
from pathlib import Path

import pytest

from failover_agent.errors import RestoreFailed
from primacy.node.backup.restore.private_server import PrivateServer
from primacy.node.backup.restore.staging import masking, residue, triggers
from primacy.node.backup.restore.staging.copy import SERVER_SETTINGS, Copy
from primacy_base.common.wait import poll
from tests.contract.archived_server import as_postgres
from tests.contract.postgres_nodes import newest_bin_dir
from tests.contract.restore.test_staging import MARKER, files_with
from tests.support.postgres_versions import bin_dir

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

CARDS = """
DROP SCHEMA public CASCADE; CREATE SCHEMA public; SET search_path = public;
CREATE TABLE cards (id int PRIMARY KEY, holder text NOT NULL UNIQUE, pin int NOT NULL DEFAULT 0);
INSERT INTO cards SELECT n, 'PLANTED' || n FROM generate_series(1, 5) n;
"""
PARTITIONED = """
CREATE TABLE bills (holder text REFERENCES cards (holder) ON UPDATE CASCADE) PARTITION BY LIST (holder);
CREATE TABLE all_bills PARTITION OF bills DEFAULT; INSERT INTO bills SELECT holder FROM cards;
CREATE STATISTICS holders ON id, holder FROM cards; CREATE MATERIALIZED VIEW billed AS TABLE bills; ANALYZE
"""
BILLS = "CREATE TABLE bills (holder text REFERENCES cards (holder)); INSERT INTO bills VALUES ('PLANTED1');"
UPDATE = "UPDATE cards SET holder = id;\n"
FIRING_ON_REPLICAS = """
CREATE TABLE audit (old text);
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO audit VALUES (old.holder); RETURN NULL; END';
CREATE TRIGGER a AFTER UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION keep();
CREATE TRIGGER r AFTER UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION keep();
CREATE RULE a AS ON UPDATE TO cards DO INSERT INTO audit VALUES (old.holder);
CREATE RULE r AS ON UPDATE TO cards DO INSERT INTO audit VALUES (old.holder);
ALTER TABLE cards ENABLE ALWAYS TRIGGER a, ENABLE REPLICA TRIGGER r,
                  ENABLE ALWAYS RULE a, ENABLE REPLICA RULE r;
"""
BEHIND_A_VIEW = """
ALTER TABLE cards RENAME TO stored; CREATE VIEW cards AS TABLE stored;
CREATE FUNCTION store() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN UPDATE stored SET holder = new.holder WHERE id = old.id; RETURN new; END';
CREATE TRIGGER store INSTEAD OF UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION store();
"""
REFUSING_DDL = """
CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
CREATE EVENT TRIGGER refuse ON ddl_command_start EXECUTE FUNCTION refuse();
ALTER EVENT TRIGGER refuse ENABLE ALWAYS
"""
COLLIDING = "UPDATE cards SET holder = 'same';"


@contextlib.contextmanager
def private_server(programs):
    with tempfile.TemporaryDirectory(prefix="masking-") as place:
        shutil.chown(place, "postgres")
        server = PrivateServer(programs, Path(place, "unmasked"), Path(place), "postgres")
        as_postgres(
            programs / "initdb", "-N", "-Atrust", "--locale=C.UTF-8", "--wal-segsize=1", server.data_dir
        )
        own = {"listen_addresses": "", "unix_socket_directories": place, "max_prepared_transactions": 1}
        lines = (
            f"{name} = '{value}'\n" for name, value in (SERVER_SETTINGS | own | {"fsync": "off"}).items()
        )
        (server.data_dir / "postgresql.conf").write_text("".join(lines))
        as_postgres(programs / "pg_ctl", "-D", server.data_dir, "-l", server.log, "start")
        try:
            yield server
        finally:
            if (server.data_dir / "postmaster.pid").exists():
                as_postgres(programs / "pg_ctl", "-D", server.data_dir, "stop")


@pytest.fixture(scope="module")
def server():
    with private_server(newest_bin_dir()) as server:
        yield server


def fill(server, more=""):
    with server.connect("postgres") as connection:
        for (gid,) in connection.execute("SELECT gid FROM pg_prepared_xacts").fetchall():
            connection.execute(f"ROLLBACK PREPARED '{gid}'")
        connection.execute(CARDS + more)
    # Before PostgreSQL 15, the statistics count these rows late, and they would seem to be the script's.
    assert any(server.row("SELECT sum(n_tup_ins) > 0 FROM pg_stat_user_tables") == (True,) for _ in poll(30))


def mask(server, script, schema=""):
    fill(server, schema)
    return masking.mask(server, {"postgres": script}, ["template1", "postgres"], (), lambda: 0)


@pytest.mark.parametrize(
    "script",
    [
        f"\ufeff{UPDATE}".replace("\n", "\r\n"),
        UPDATE.rstrip(";\n"),
        f"BEGIN; {UPDATE} COMMIT;",
        f"BEGIN; {UPDATE}",
        f"COMMIT; {UPDATE} VACUUM cards;",
        f"{UPDATE}\\q\n-- the end\n",
        f"\\c postgres\n{UPDATE}",
        f"{UPDATE} SET ROLE pg_monitor;",
        f"DO $$ BEGIN {COLLIDING} EXCEPTION WHEN unique_violation THEN {UPDATE} END $$",
    ],
)
@pytest.mark.guard
def test_a_script_whose_work_is_committed_passes(server, script):
    masked = mask(server, script)

    assert list(masked["postgres"].changed) == ["public.cards"]
    assert server.row("SELECT max(holder) FROM public.cards") == ("5",)


@pytest.mark.parametrize(
    "script",
    [
        f"{UPDATE}\\c template1\nSELECT 1;",
        f"{UPDATE}\\connect\n",
        f"BEGIN; {UPDATE} ROLLBACK;",
        f"{UPDATE} ABORT; BEGIN; UPDATE cards SET pin = 1;",
        f"COMMIT; BEGIN; {UPDATE}\\c\n",
        "SAVEPOINT a; TRUNCATE cards; ROLLBACK TO a;",
        f"{UPDATE} PREPARE TRANSACTION 'later';",
        f"UPDATE cards SET pin = 1;\n\\q\n{UPDATE}",
        f"\\if false\n{UPDATE}",
        f"/* {UPDATE}",
        b"UPDATE cards SET holder = id WHERE ascii('\xfc') = 252".decode(errors="surrogateescape"),
        f"\\set ON_ERROR_STOP off\n{UPDATE} SELECT 1 / 0;",
        "\\set ON_ERROR_STOP off\n\\set VERBOSITY terse\nCOMMIT; UPDATE cards SET holdr = id;",
        "\\set ON_ERROR_STOP off\n\\i missing.sql\n",
        f"DO $$ BEGIN {COLLIDING} EXCEPTION WHEN others THEN NULL; END $$",
        f"{UPDATE} SELECT pg_terminate_backend(pg_backend_pid());",
    ],
)
@pytest.mark.guard
def test_a_script_that_leaves_real_rows_fails(server, script):
    with pytest.raises(RestoreFailed):
        mask(server, script)

    assert server.row("SELECT max(holder) FROM public.cards") == (f"{MARKER}5",)


@pytest.mark.parametrize(
    ("script", "named"),
    [
        ("\nUPDATE cards SET pin = NULL;", ("line 2", "23502", "cards", "pin")),
        ("UPDATE cards SET holder = (SELECT min(holder) FROM cards)", ("23505", "cards_holder_key")),
        ("UPDATE cards SET pin = holder::int", ("22P02",)),
        ("UPDATE cards SET holdr = 1", ("42703", "holdr")),
        ("SELECT 'TABLE ' || quote_ident(holder) FROM cards \\gexec", ("42P01",)),
        ("DO $$ BEGIN RAISE '%', (SELECT min(holder) FROM cards); END $$", ("P0001",)),
        ("\\! kill -KILL $PPID", ("psql exited",)),
        (f"{UPDATE} VACUUM FULL;", ("25001", "COMMIT")),
        (UPDATE, ("bills_holder_fkey",)),
    ],
)
@pytest.mark.guard
def test_an_error_names_its_objects_and_no_value(server, script, named):
    with pytest.raises(RestoreFailed) as failed:
        mask(server, script, BILLS)

    assert [word for word in (*named, MARKER) if word in str(failed.value)] == list(named)


@pytest.mark.guard
def test_keys_are_checked_only_at_the_end(server):
    masked = mask(server, f"{UPDATE} UPDATE bills SET holder = 1", BILLS)

    assert masked["postgres"].changed == {"public.bills": "1 updated", "public.cards": "5 updated"}


@pytest.mark.guard
def test_a_key_that_the_source_violates_is_only_named(server):
    masked = mask(server, "SELECT 1", f"{BILLS} INSERT INTO bills VALUES ('nobody')")["postgres"]

    assert (masked.changed, len(masked.warnings)) == ({}, 1)


@pytest.mark.guard
def test_a_table_that_cannot_be_rewritten_fails_the_copy_only_if_it_was_masked(server):
    broken = """CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
        CREATE INDEX ON cards (f(id));
        CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN END'"""

    assert residue.rewrite(server, "postgres", mask(server, "SELECT 1", broken)["postgres"])
    masked = mask(server, "DELETE FROM cards WHERE id = 1", broken)["postgres"]
    with pytest.raises(RestoreFailed):
        residue.rewrite(server, "postgres", masked)


@pytest.mark.guard
def test_a_database_that_the_script_enters_after_a_commit_counts_as_masked(server):
    assert mask(server, f"{UPDATE} COMMIT;\n\\c template1\nSELECT 1").keys() == {"postgres", "template1"}


@pytest.mark.parametrize("version", [13, 17, 18, pytest.param(19, marks=pytest.mark.slow)])
def test_other_versions_notice_a_lost_transaction_and_keep_no_old_value(version):
    with private_server(bin_dir(version)) as server:
        with pytest.raises(RestoreFailed):
            mask(server, f"{UPDATE}\\c template1\n")
        fill(server, PARTITIONED)
        copy = Copy(server, server.work_dir / "main", {"postgres": UPDATE}, detaches=True)

        found = copy.prepare(lambda: 0)["masked"]["postgres"]
        as_postgres(server.bin_dir / "pg_ctl", "-D", server.data_dir, "stop")
        copy.release()

        assert (list(found["changed"]), found["warnings"]) == (["public.all_bills", "public.cards"], [])
        assert files_with(MARKER, server.work_dir) == []


@pytest.mark.parametrize(
    ("version", "schema"),
    [(18, FIRING_ON_REPLICAS), (15, BEHIND_A_VIEW), (13, REFUSING_DDL)],
    ids=["audit", "view", "event"],
)
def test_only_a_views_trigger_fires_and_all_are_enabled_as_before(version, schema):
    enabled = """SELECT ARRAY(SELECT tgenabled FROM pg_trigger ORDER BY oid)::text,
        ARRAY(SELECT ev_enabled FROM pg_rewrite ORDER BY oid)::text,
        (SELECT evtenabled FROM pg_event_trigger)"""
    with private_server(bin_dir(version)) as server:
        fill(server, schema)
        before = server.row(enabled)
        copy = Copy(server, server.work_dir / "main", {"postgres": UPDATE}, detaches=True)

        copy.prepare(lambda: 0)

        assert server.row(enabled) == before
        as_postgres(server.bin_dir / "pg_ctl", "-D", server.data_dir, "stop")
        copy.release()
        assert files_with(MARKER, server.work_dir) == []


@pytest.mark.guard
@pytest.mark.parametrize(
    "schema", [FIRING_ON_REPLICAS, f"CREATE TABLE audit (); {BEHIND_A_VIEW}"], ids=["audit", "view"]
)
def test_no_trigger_or_rule_keeps_a_real_value(server, schema):
    fill(server, schema)

    with triggers.suspended(server, ["postgres"]):
        masking.mask(server, {"postgres": UPDATE}, ["postgres"], (), lambda: 0)

    assert server.row("SELECT max(holder), (SELECT count(*) FROM public.audit) FROM public.cards") == ("5", 0)


@pytest.mark.guard
def test_a_database_that_does_not_exist_is_not_skipped(server):
    with pytest.raises(RestoreFailed, match="postgers"):
        masking.mask(server, {"postgers": UPDATE}, ["postgres"], (), lambda: 0)


@pytest.mark.parametrize(
    "script", ["INSERT INTO cards VALUES (6, 'tester')", "ALTER TABLE cards RENAME TO old"]
)
@pytest.mark.guard
def test_a_table_that_keeps_all_its_rows_is_not_called_masked(server, script):
    masked = mask(server, script)["postgres"]

    assert (masked.changed, len(masked.unchanged)) == ({}, 1)


@pytest.mark.guard
@pytest.mark.parametrize("more", ["", "COMMIT; VACUUM FULL;"])
def test_a_table_that_keeps_some_real_rows_is_only_partly_masked(server, more):
    bills = (
        "CREATE TABLE bills AS SELECT id FROM cards; ALTER TABLE bills ADD FOREIGN KEY (id) REFERENCES cards"
    )

    masked = mask(server, f"DELETE FROM cards WHERE id = 1; {UPDATE} {more}", f"{bills} ON DELETE CASCADE")

    assert masked["postgres"].untouched == {"public.bills": 4}
    whole, partly = list(masking.report(masked, ["postgres"]))[:2]
    assert ("bills" in whole, partly.endswith("4 rows untouched)")) == (False, True)


@pytest.mark.guard
@pytest.mark.parametrize("key", ["UNIQUE (mail)", "EXCLUDE (mail WITH =)"])
def test_a_deferrable_key_is_checked_too(server, key):
    mails = f"ALTER TABLE cards ADD mail text, ADD CONSTRAINT one_each {key} DEFERRABLE"

    assert mask(server, "UPDATE cards SET mail = id", mails)["postgres"].warnings == []
    with pytest.raises(RestoreFailed, match="one_each"):
        mask(server, "UPDATE cards SET mail = 'same'", mails)


def test_the_report_names_large_objects_and_the_last_of_many_tables(server):
    tables = "".join(f"CREATE TABLE t{n} ();" for n in range(10, 40))
    masked = mask(server, UPDATE, f"{tables} SELECT lo_from_bytea(7, 'scan')")
    unlinked = mask(server, "SELECT lo_unlink(7)")["postgres"]
    with server.connect("postgres") as connection:
        connection.execute("VACUUM FULL pg_largeobject")

    _, unmasked = masking.report(masked, ["postgres"])
    assert ("pg_largeobject" in unmasked, "public.t39" in unmasked) == (True, True)
    assert unlinked.changed == {"pg_largeobject": "1 deleted"}


def test_the_limits_of_the_sources_database_do_not_end_the_script():
    limits = ("transaction_timeout = 200", "idle_session_timeout = 200", "temp_file_limit = 0")
    script = (
        f"{UPDATE} SELECT pg_sleep(0.3); SET work_mem = 64; SELECT sum(n) FROM generate_series(1, 9999) n"
    )
    with private_server(bin_dir(17)) as server:
        masked = mask(server, script, "".join(f"ALTER DATABASE postgres SET {one};" for one in limits))

    assert list(masked["postgres"].changed) == ["public.cards"]
