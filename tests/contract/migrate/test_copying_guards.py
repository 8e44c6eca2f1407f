"""The copy replaces nothing that the migration has not created, and a comparison finds what it lacks."""

from __future__ import annotations

import fcntl
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from primacy.node.migrate import commands, copying, replication, role_copy, scratch
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import Subscription
from primacy.node.rotation.settings import COMMENT

from .stepped import EXTENSIONS_TABLE, FOREIGN_SLOTS, databases, refusal_of, slots

pytestmark = [pytest.mark.needs("root"), pytest.mark.guard]

ONLY_SHOP = {"databases": ("shop",)}
WOULD_BE_LOST = """
CREATE TABLE with_json (doc json); SELECT lo_create(0);
CREATE TABLE secret (id int PRIMARY KEY);
ALTER TABLE secret ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TRIGGER always BEFORE UPDATE ON ledger FOR EACH ROW
  EXECUTE FUNCTION suppress_redundant_updates_trigger();
ALTER TABLE ledger ENABLE ALWAYS TRIGGER always;
CREATE SCHEMA primacy_migration;
"""
GENERATED = "UPDATE pg_attribute SET attgenerated = '{}' WHERE attrelid = 'doubled'::regclass AND attnum = 2"
ROLES = """SELECT rolname, rolsuper, rolcreatedb, rolpassword FROM pg_authid
            WHERE rolname IN ('billing', 'auditor', 'boss') ORDER BY 1"""


def test_no_migration_starts_that_would_lose_or_overwrite_data(unstarted):
    move = unstarted
    move.source.sql(WOULD_BE_LOST, user="app")
    move.source.sql("CREATE TABLE of_another (id int PRIMARY KEY); CREATE ROLE heir LOGIN IN ROLE mover")
    move.target.sql("CREATE TABLE precious ()")

    with move.source.connect("postgres"), pytest.raises(MigrationFailed) as refused:
        commands.start(move.node, move.options(**ONLY_SHOP))

    answer = refused.value.answer
    errors = {(one["check"], one["object"]) for one in answer["findings"] if one["severity"] == "error"}
    assert errors == {
        ("keys", 'public.with_json in "shop"'),
        ("large_objects", 'pg_largeobject in "shop"'),
        ("row_security", 'public.secret in "shop"'),
        ("triggers", 'public.ledger in "shop"'),
        ("leftovers", 'schema primacy_migration in "shop"'),
        ("privileges", 'public.of_another in "shop"'),
        ("privileges", "role mover"),
        ("sessions", "role postgres"),
        ("target", 'database "shop"'),
    }
    assert (refused.value.name, move.state) == ("CheckFailed", None)

    move.target.sql(f"DROP TABLE precious; {EXTENSIONS_TABLE} UPDATE jobs SET id = 1")
    assert "target" in move.check(**ONLY_SHOP)["error"]
    for options in ({"ignore": ("target",)}, {"ignore": ("large_objects",)}, {"generation": True}):
        assert refusal_of(commands.start, move.node, move.options(**ONLY_SHOP, **options)) == "Refused"


def test_a_generation_is_not_replaced_while_a_database_would_stay_behind(unstarted):
    unstarted.source.sql("ALTER ROLE mover SUPERUSER; SELECT lo_create(0)")  # which spares the rehearsal
    unstarted.source.sql("CREATE DATABASE closed ALLOW_CONNECTIONS false")

    assert unstarted.check(generation=True)["error"]["databases"] == ['database "closed"']


def test_a_database_that_gets_objects_after_the_check_is_neither_replaced_nor_dropped(unstarted):
    move = unstarted
    move.begin()
    move.target.sql("CREATE TABLE own AS SELECT 1 AS n")

    assert move.problem() == "TargetNotEmpty"
    assert move.refusal("switch") == "NotReady"

    assert move.do("abort", waive=True)["ok"]
    assert move.target.sql("TABLE own") == [(1,)]


def test_a_database_that_takes_the_name_of_the_copy_is_neither_replaced_nor_dropped(unstarted):
    move = unstarted
    move.begin()
    move.crash_at("aside-before-copy")
    move.crash_at("slot-before-subscription")
    assert move.writable() == ["source"]
    for statement in ("DROP DATABASE shop WITH (FORCE)", "CREATE DATABASE shop"):
        move.target.sql(statement, database="postgres")
    move.target.sql("CREATE TABLE own AS SELECT 1 AS n")

    assert move.problem() == "TargetNotEmpty"

    assert move.do("abort", waive=True)["ok"]
    assert (move.target.sql("TABLE own"), slots(move.source)) == ([(1,)], FOREIGN_SLOTS)


def test_a_row_that_differs_stops_the_switch_and_only_its_tables_copy_is_replaced(verified):
    move = verified
    move.target.sql("UPDATE items SET price = 7 WHERE id = 1")
    move.target.sql(f"{GENERATED.format('')}; UPDATE doubled SET n = 3; {GENERATED.format('s')}")
    versions = "SELECT xmin FROM amounts"
    untouched = move.target.sql(versions)

    assert move.differences() == ["table public.doubled", "table public.items"]
    assert (move.refusal("switch"), move.writable()) == ("Differs", ["source"])

    move.succeed("again")
    assert move.state.comparison is None
    move.wait_until_replicating()

    assert move.source.sql("TABLE items") == move.target.sql("TABLE items") == [(1, 5), (2, 6)]
    assert move.target.sql(versions) == untouched


def test_the_comparison_names_all_that_is_not_replicated(verified):
    move = verified
    move.change_options(databases=())
    move.source.sql("SELECT lo_create(0); CREATE ROLE newcomer; ALTER DATABASE shop CONNECTION LIMIT 99")
    move.source.sql("ALTER PUBLICATION primacy_migration DROP TABLE items; CREATE VIEW late AS SELECT 1")

    answer = move.do("verify", waive=True)

    assert answer["code"] == "Differs"
    assert {(one["database"], one["object"], one["repair"]) for one in answer["differences"]} == {
        ("", "role newcomer", "roles"),
        ("postgres", "the database", "database"),
        ("shop", "the database", "database"),
        ("shop", "large objects", "manual"),
        ("shop", "table public.items", "table"),
        ("shop", "view public.late", "database"),
    }


def test_after_the_loss_of_its_slot_only_the_copy_is_replaced(verified):
    move = verified
    before = databases(move.target)
    with move.work() as work:
        Subscription(work.target.session("shop")).disable()
        replication.drop_slots(work.source.session("shop"), work.state.databases[0].slot)
    move.source.sql("INSERT INTO items VALUES (3, 7)")
    assert move.refusal("switch") == "MustCopyAgain"

    move.succeed("again")
    move.wait_until_replicating()

    assert [name for oid, name in before.items() if oid not in databases(move.target)] == ["shop"]
    assert (move.target.value("SELECT count(*) FROM items"), move.writable()) == (3, ["source"])
    assert move.target.sql("SELECT FROM pg_class WHERE relname = 'ledger_side_idx'")
    move.source.sql("UPDATE amounts SET n = 2", user="app")  # which needs a replica identity


def test_nothing_is_copied_over_the_side_that_has_the_clients(switched):
    with switched.work() as work:
        assert refusal_of(copying.again, work) == "Refused"


def test_a_running_migration_and_its_request_are_not_replaced(unstarted):
    move = unstarted
    move.begin()
    move.request("switch")

    assert refusal_of(commands.start, move.node, move.options(reverse=False)) == "Busy"
    assert refusal_of(move.request, "finish") == "Busy"
    assert move.request("abort")


def test_the_clusters_own_roles_stay_as_they_are_and_none_becomes_a_superuser(unstarted):
    move = unstarted
    move.source.sql("""ALTER ROLE mover SUPERUSER; CREATE ROLE boss SUPERUSER;
        ALTER ROLE billing CREATEDB PASSWORD 'another'; GRANT pg_read_all_data TO billing;
        GRANT billing TO clerk; CREATE ROLE leaver""")
    auditor, billing = move.target.sql(ROLES)
    move.begin()

    with move.work() as work:
        refused = [one.object for one in role_copy.findings(work) if one.severity == "error"]
        role_copy.copy(work, ())
        move.source.sql("DROP ROLE leaver")
        role_copy.copy(work, ())

    assert sorted(refused) == ["role billing", "role billing", "role clerk"]
    assert move.target.sql(ROLES) == [auditor, billing, ("boss", False, False, None)]
    assert not move.target.value("SELECT pg_has_role('billing', 'pg_read_all_data', 'MEMBER')")
    assert move.target.value("SHOW work_mem", user="billing", database="postgres") == "4MB"
    assert move.target.value("SELECT to_regrole('leaver')") is None


def test_a_privilege_of_all_roles_does_not_reach_the_clusters_other_databases(unstarted):
    if unstarted.source.version < 15:
        pytest.skip("parameters have privileges from PostgreSQL 15 on")
    unstarted.source.sql("GRANT SET ON PARAMETER log_statement TO PUBLIC, billing, clerk")
    unstarted.begin()

    with unstarted.work() as work:
        role_copy.copy(work, ())

    query = "SELECT rolname FROM pg_roles WHERE has_parameter_privilege(oid, 'log_statement', 'SET')"
    assert set(unstarted.target.sql(query)) == {("postgres",), ("clerk",)}


def test_only_a_generation_overwrites_the_passwords_that_primacy_rotates(unstarted):
    move = unstarted
    move.source.sql(
        "ALTER ROLE mover SUPERUSER; ALTER ROLE billing PASSWORD 'new'; ALTER ROLE app PASSWORD 'new'"
    )
    for server in (move.source, move.target):
        server.sql(f"COMMENT ON ROLE billing IS '{COMMENT}'")
    move.begin()

    for is_generation in (False, True):
        move.change_options(generation=is_generation)
        with move.work() as work:
            role_copy.pass_rotated_passwords(work)
        assert (move.target.admits("billing"), move.target.admits("app")) == (not is_generation, True)


def test_no_log_status_or_command_line_shows_a_password(unstarted, monkeypatch):
    move = unstarted
    move.password = "hunter2"
    move.source.sql("ALTER ROLE mover SUPERUSER PASSWORD 'hunter2'; DROP TABLE trapped")
    verifier = move.source.value("SELECT rolpassword FROM pg_authid WHERE rolname = 'mover'")
    for server in (move.source, move.target):
        server.sql("ALTER SYSTEM SET log_statement = 'all'")
        server.control("reload")
    command_lines = []
    popen = subprocess.Popen

    def recorded(argv, **options):
        command_lines.append(argv)
        return popen(argv, **options)

    monkeypatch.setattr("subprocess.Popen", recorded)

    move.begin()
    move.wait_until_replicating()

    logs = [(server.data / "log").read_text() for server in (move.source, move.target)]
    shown = str([logs, command_lines, commands.status(move.node)])
    assert ("CREATE PUBLICATION" in shown, "pg_dump" in shown) == (True, True)
    assert [secret for secret in ("hunter2", verifier, move.state.password) if secret in shown] == []


def test_only_scratch_directories_that_a_dead_check_has_left_are_removed(root, monkeypatch):
    parent = Path(tempfile.mkdtemp(dir=root))
    monkeypatch.setenv("TMPDIR", str(parent))
    names = {key: f"{scratch.PREFIX}{key}" for key in ("abandoned", "running", "of-root")} | {"other": "main"}
    for key, name in names.items():
        (parent / name).mkdir()
        (parent / name / "in-use").touch()
        shutil.chown(parent / name, "root" if key == "of-root" else "postgres")

    with (parent / names["running"] / "in-use").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        scratch.choose_place(parent / "main", 0)

    assert {path.name for path in parent.iterdir()} == set(names.values()) - {names["abandoned"]}
    assert refusal_of(scratch.choose_place, parent / "main", 2**60) == "RehearsalFailed"
