"""`check` rehearses the copy, and names what would fail or arrive changed."""

from __future__ import annotations

import multiprocessing
import shutil
from pathlib import Path

import pytest

from primacy.node.migrate import scratch
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.state import Options
from tests.support.postgres_versions import bin_dir

from .schemas import EVERY_KIND
from .servers import Move, findings_of, until

pytestmark = [pytest.mark.lab, pytest.mark.slow]

OF_APP = """
CREATE TABLE contact (id int PRIMARY KEY);
CREATE TABLE supplier (id int PRIMARY KEY, n int GENERATED ALWAYS AS (1) STORED) INHERITS (contact);
ALTER TABLE contact ADD fax text; INSERT INTO ledger DEFAULT VALUES;
CREATE TABLE invoice (id int PRIMARY KEY); ALTER TABLE invoice ENABLE ROW LEVEL SECURITY;
GRANT SELECT ON invoice TO PUBLIC;
CREATE FUNCTION entries(bigint) RETURNS bigint STABLE LANGUAGE plpgsql
  AS 'BEGIN RETURN (SELECT count(*) FROM ledger); END';
CREATE MATERIALIZED VIEW summary AS SELECT entries(id) FROM ledger;
CREATE TABLE checked (id int PRIMARY KEY CHECK (entries(id) >= 0)); INSERT INTO checked VALUES (1);
CREATE TABLE many AS SELECT generate_series(1, 99) AS n;
CREATE MATERIALIZED VIEW needs_all_rows AS SELECT 1 / count(*) FROM many WHERE n = 99;
CREATE TABLE ddl_log (id serial PRIMARY KEY); GRANT ALL ON ddl_log, ddl_log_id_seq TO PUBLIC;
CREATE TABLE outbox (id int PRIMARY KEY, tx xid8[], older bigint DEFAULT txid_current());
"""
OF_SUPERUSERS = """
ALTER TEXT SEARCH DICTIONARY english_stem (StopWords);
ALTER ROLE app SET session_preload_libraries = house_rules;
CREATE ROLE dba SUPERUSER; SET ROLE dba; CREATE VIEW invoice_count AS SELECT count(*) FROM invoice;
CREATE VIEW harmless AS SELECT 1;
CREATE FUNCTION lend() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 1'; RESET ROLE;
CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO public.ddl_log DEFAULT VALUES; END';
CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl();
"""


def in_shop(*names):
    return [f'{name} in "shop"' for name in names]


def scratch_of(process):
    """Return the scratch directories in which this process has a file open."""
    files = (link.resolve() for link in Path(f"/proc/{process.pid}/fd").iterdir())
    return [file.parent for file in files if file.name == "in-use" and scratch.PREFIX in str(file)]


def test_obstacles_that_only_a_trial_restore_finds_are_named_until_remedied(move_of, root):
    shutil.copy(next(bin_dir(16).parent.glob("lib/**/auto_explain.so")), root / "house_rules.so")
    move = move_of(OF_APP, old=16, settings=f"dynamic_library_path = '$libdir:{root}'")
    move.source.sql(OF_SUPERUSERS)
    move.source.sql("CREATE DATABASE closed ALLOW_CONNECTIONS false")

    stored_ids = in_shop("the default of public.outbox.older", "public.outbox.tx")
    assert move.check()["error"] == {"transaction_ids": stored_ids}
    found = move.check(ignore=("transaction_ids",))

    assert found["error"] == {
        "column_order": in_shop("table public.supplier"),
        "superusers": in_shop("function public.lend()", "view public.invoice_count"),
        "built_in": in_shop("text search dictionary pg_catalog.english_stem"),
        "refresh": in_shop('materialized view "public"."summary"'),
        "rows": in_shop("a row of public.checked"),
        "logins": in_shop("role app"),
        "reverse": in_shop("event trigger log_ddl"),
    }
    assert found["warning"]["databases"] == ['database "closed"']
    move.source.sql("""ALTER FUNCTION entries SET search_path = public; ALTER ROLE app RESET ALL;
        GRANT SET ON PARAMETER session_replication_role TO mover""")
    move.target.sql("CREATE ROLE dba SUPERUSER", database="postgres")
    move.copy(ignore=("column_order", "built_in", "transaction_ids"))
    move.succeed("switch", "back", "verify")


def test_hash_partitioning_by_an_enum_and_a_name_that_is_not_utf8_are_refused(move_of):
    move = move_of("""CREATE TYPE kind AS ENUM ('a'); CREATE DOMAIN kinds AS kind[];
        CREATE TABLE job (k kind) PARTITION BY HASH (k); CREATE TABLE jobs (k kinds) PARTITION BY HASH (k);
        CREATE TABLE listed (k kind) PARTITION BY LIST (k)""")
    move.source.sql("CREATE DATABASE old OWNER app TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'")
    move.source.sql(r"DO $$ BEGIN EXECUTE E'CREATE TABLE f\374r ()'; END $$", user="app", database="old")

    errors = move.check(reverse=False)["error"]

    assert sorted(errors.pop("partitions")) == in_shop("public.job", "public.jobs")
    assert errors == {"locale": [r'f\xfcr in "old"']}


@pytest.mark.parametrize(("old", "new"), [(12, 18), (13, 14)])
def test_every_kind_of_object_moves_without_a_false_alarm(move_of, old, new):
    move = move_of(old=old, new=new)
    move.source.sql(f"CREATE ROLE other; ALTER SCHEMA public OWNER TO app; {EVERY_KIND}")
    assert "built_in" not in move.check()["warning"]
    move.copy()
    move.succeed("switch", "back", "switch", "finish")


def test_a_killed_check_leaves_no_server_and_no_file(move_of):
    move = move_of()
    check = multiprocessing.get_context("fork").Process(target=move.check)
    check.start()
    (directory,) = until(lambda: scratch_of(check))
    until((directory / "data/postmaster.opts").exists)
    postmaster = (directory / "data/postmaster.pid").read_text().split()[0]

    check.kill()
    check.join()

    until(lambda: not directory.exists(), "no directory")
    command = Path(f"/proc/{postmaster}/cmdline")
    until(lambda: not (command.exists() and command.read_bytes()), "no server")


def test_a_full_root_volume_moves_the_rehearsal_to_the_data_volume(move_of, monkeypatch):
    move = move_of()
    monkeypatch.setattr(scratch, "RESERVE_BYTES", 2**60)
    check = multiprocessing.get_context("fork").Process(target=move.check)

    check.start()
    (directory,) = until(lambda: scratch_of(check))
    check.join()

    assert (directory.parent, check.exitcode) == (move.target.data.parent, 0)
    assert not directory.exists()

    monkeypatch.setattr(scratch, "DATA_RESERVE_BYTES", 2**60)
    with pytest.raises(MigrationFailed) as refused:
        move.check()
    assert refused.value.name == "RehearsalFailed"


def test_a_generation_is_rehearsed_on_its_own_and_then_copied_with_its_superusers(move_of):
    move = move_of(old=17, new=18)
    move.source.sql("""ALTER ROLE mover SUPERUSER; CREATE ROLE dba SUPERUSER; CREATE ROLE rewinder;
        ALTER ROLE ALL SET work_mem = '7MB'; GRANT SELECT ON ledger TO rewinder;
        ALTER FUNCTION pg_sleep(float8) COST 7""")
    move.target.sql("CREATE ROLE rewinder", database="postgres")
    found = findings_of(Move(move.source, move.source).node, Options(generation=True))
    assert [one["check"] for one in found if one["severity"] == "error"] == ["built_in"]
    move.source.sql("ALTER FUNCTION pg_sleep(float8) COST 1")

    move.copy(generation=True)

    arrived = "SELECT rolsuper, current_setting('work_mem') FROM pg_roles WHERE rolname = 'dba'"
    assert move.target.sql(arrived, database="postgres") == [(True, "7MB")]
    move.succeed("abort")
