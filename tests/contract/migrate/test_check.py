"""`check` against a source on which each obstacle is planted."""

from __future__ import annotations

import pytest

from primacy.node.migrate import check, commands
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.state import Options

pytestmark = [pytest.mark.lab, pytest.mark.slow]

OBSTACLES = """
CREATE TABLE keyless (n int); CREATE TABLE deferred (n int PRIMARY KEY DEFERRABLE);
CREATE TABLE with_json (doc json[]); CREATE TABLE keyed_json (id int PRIMARY KEY, doc json);
CREATE TABLE computed (n int, twice int GENERATED ALWAYS AS (n * 2) STORED);
CREATE TABLE secret (id int PRIMARY KEY);
ALTER TABLE secret ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE owners_see_all (id int PRIMARY KEY); ALTER TABLE owners_see_all ENABLE ROW LEVEL SECURITY;
CREATE UNLOGGED TABLE cache (n int); CREATE MATERIALIZED VIEW totals AS SELECT 1; SELECT lo_create(0);
CREATE TRIGGER always BEFORE UPDATE ON ledger FOR EACH ROW
  EXECUTE FUNCTION suppress_redundant_updates_trigger();
ALTER TABLE ledger ENABLE ALWAYS TRIGGER always;
CREATE TABLE frozen (id int PRIMARY KEY); REVOKE INSERT ON frozen FROM app;
ALTER TABLE keyless ADD CONSTRAINT positive CHECK (n > 0) NOT VALID;
ALTER DATABASE shop SET force_parallel_mode = off;
CREATE TABLE parts (ledger bigint REFERENCES ledger) PARTITION BY LIST (ledger);
"""
AS_SUPERUSER = """
CREATE TABLE of_another (id int PRIMARY KEY); CREATE EXTENSION adminpack;
CREATE PUBLICATION feed FOR ALL TABLES;
CREATE ROLE report LOGIN PASSWORD 'report'; CREATE ROLE idle LOGIN; DROP SCHEMA primacy_subscriber CASCADE;
"""


def in_shop(*names):
    return [f'{name} in "shop"' for name in names]


def test_every_obstacle_is_named_and_nothing_is_written(move_of):
    move = move_of(OBSTACLES, new=18, settings="max_slot_wal_keep_size = 32MB\nautovacuum = off")
    move.source.sql(AS_SUPERUSER)
    next_transaction = "SELECT txid_snapshot_xmax(txid_current_snapshot())"
    move.target.sql("CREATE DATABASE shop", database="postgres")
    move.target.sql("CREATE TABLE precious ()")
    before = move.source.value(next_transaction)
    with move.source.connect("report"), move.source.connect("postgres"):
        found = move.check()
        with pytest.raises(MigrationFailed, match="CheckFailed"):
            commands.start(move.node, move.options())
    assert found["error"] == {
        "keys": in_shop("public.computed", "public.with_json"),
        "row_security": in_shop("public.secret"),
        "large_objects": in_shop("pg_largeobject"),
        "privileges": in_shop("public.of_another", "public.frozen"),
        "triggers": in_shop("public.ledger"),
        "constraints": in_shop("constraint positive of public.keyless"),
        "settings": ['force_parallel_mode of role ALL IN DATABASE "shop"'],
        "publications": in_shop("publication feed"),
        "extensions": in_shop("extension adminpack"),
        "wal_kept": ["max_slot_wal_keep_size on the source"],
        "reverse": ["role mover"],
        "passwords": ["role report"],
        "sessions": ["role postgres"],
        "target": ['database "shop"'],
    }
    assert found["warning"]["keys"] == in_shop("public.deferred", "public.keyless")
    assert {"unlogged", "materialized_views", "failover", "passwords", "truncate"} <= found["warning"].keys()
    assert (move.source.value(next_transaction), move.status()) == (before, {"phase": "none"})


def test_settings_and_privileges_are_refused_until_they_suffice(move_of):
    move = move_of(settings="wal_level = replica")
    move.source.sql(
        "REVOKE pg_signal_backend FROM mover; GRANT mover TO postgres; CREATE ROLE heir LOGIN IN ROLE mover"
    )
    errors = move.check(freeze_schema=True)["error"]
    assert (errors["wal_level"], errors["privileges"]) == (["wal_level on the source"], ["role mover"] * 3)
    assert move.check(databases=("shop", "shpo"))["error"] == {"database": ['database "shpo"']}


def test_the_servers_settings_that_differ_and_its_logins_to_itself_are_listed(move_of):
    move = move_of(settings="log_statement = ddl\narchive_cleanup_command = 'marked-secret'")
    move.source.sql("CREATE EXTENSION postgres_fdw; CREATE SERVER loop FOREIGN DATA WRAPPER postgres_fdw")
    move.source.sql("CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'other.invalid')")
    move.source.sql("GRANT pg_read_all_settings TO mover")

    _, findings = check.check(move.node, move.options())

    by_check = {one.check: one for one in findings}
    assert "log_statement: ddl -> none" in by_check["server_settings"].value
    assert (
        [one.object for one in findings if one.check == "loopback"],
        "marked-secret" in str(findings),
    ) == (
        in_shop("server loop"),
        False,
    )


def test_only_estimates_can_be_ignored(move_of):
    move = move_of(settings="max_slot_wal_keep_size = 32MB")
    assert (list(move.check()["error"]), move.check(ignore=("wal_kept",))["error"]) == (["wal_kept"], {})
    with pytest.raises(MigrationFailed) as refused:
        move.check(ignore=("large_objects",))
    assert refused.value.name == "Refused"
    with pytest.raises(MigrationFailed) as refused:
        commands.check(move.node, Options("hunter2"))
    assert "hunter2" not in str(refused.value.fields())


def test_a_newer_source_is_refused(move_of):
    assert list(move_of(old=18, new=17).check()["error"]) == ["version"]


def test_a_definer_function_that_would_gain_a_superuser_is_refused(move_of):
    move = move_of()
    move.source.sql("CREATE FUNCTION lend() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 1'")
    assert move.check()["error"] == {}
    move.source.sql("ALTER ROLE postgres NOSUPERUSER")  # as on RDS
    assert move.check()["error"] == {"definers": in_shop("function public.lend()")}


def test_what_version_19_no_longer_accepts_is_named(move_of):
    move = move_of(old=17, new=19, settings="max_locks_per_transaction = 100")
    move.source.sql("ALTER ROLE app SET escape_string_warning = off")
    move.source.sql("ALTER DATABASE shop SET standard_conforming_strings = off")

    found = move.check()

    assert found["warning"]["settings"] == ["max_locks_per_transaction on the target"]
    assert sorted(one.split()[0] for one in found["error"]["settings"]) == [
        "escape_string_warning",
        "standard_conforming_strings",
    ]
