"""The work after an upgrade, on servers that pg_upgrade has really upgraded."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest

from failover_agent.adapters.postgres.upgrade import prepare
from failover_agent.errors import BackupElsewhere, BackupFailed
from primacy.node import databases
from primacy.node.upgrade import extensions, target
from primacy.node.upgrade.finish import Finish
from rehearsal.waiting import wait_for
from tests.contract.upgrade.linked_nodes import Node, clone, create, node
from tests.contract.upgrade.test_checks import check, refusals, target_of, value
from tests.support.node_jobs import PRIMACY_NODE
from tests.unit.test_config import GOOD

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FULL = Path(__file__).parents[2] / "long/databases/full.sql"
SHOP = "My Shop 50% off"
FILE = "SELECT pg_relation_filenode('{}')"
OLD_HSTORE = "CREATE EXTENSION hstore SCHEMA public VERSION '1.4'"
HSTORE = "SELECT extversion FROM pg_extension WHERE extname = 'hstore'"
BLOCKED = "SELECT FROM pg_locks WHERE NOT granted"


def upgrade(primary: Node) -> Node:
    prepare(primary.plan, primary.prepared)
    primary.ctl("stop")
    primary.port.upgrade(lambda _step: None)
    primary.port.switch()
    primary.upgraded.ctl("start")
    primary.upgraded.ctl("promote")
    return primary.upgraded


@pytest.mark.parametrize(("old", "new"), [(15, 17), (17, 18), pytest.param(17, 19, marks=pytest.mark.slow)])
def test_the_full_cluster_passes_the_checks_and_is_finished(old: int, new: int) -> None:
    with node(old, new) as primary:
        create(primary, "--encoding=UTF8")
        (fast := primary.place / "fast").mkdir()
        shutil.chown(fast, "postgres")
        primary.sql(FULL.read_text().replace("/srv/postgresql/fast", str(fast)))
        primary.sql(OLD_HSTORE, "template1")
        primary.sql("CREATE STATISTICS public.both ON word, twin FROM public.words", "warehouse")
        primary.sql("INSERT INTO public.words SELECT n, n FROM generate_series(1, 99) n", "warehouse")
        trigrams = primary.sql(FILE.format("public.words_word_idx"), SHOP)

        report = check(primary, allow_reindex=True)
        assert refusals(report) == []
        assert report["expected_downtime_s"] > report["measured"]["dump_s"] + report["measured"]["restore_s"]
        assert [path.name[:5] for path in fast.iterdir()] == [f"PG_{old}"]
        upgraded = upgrade(primary)
        finished = Finish(upgraded.plan, target_of(primary, allow_reindex=True), lambda: None).run()

        assert (finished["pending"], finished["error"]) == ([], "")
        assert upgraded.sql(HSTORE, "template1") != "1.4"
        assert upgraded.sql("SELECT count(*) > 0 FROM pg_stats WHERE tablename = 'orders'", SHOP) == "t"
        assert upgraded.sql("SELECT count(*) FROM pg_statistic_ext_data", "warehouse") == "1"
        assert upgraded.sql(FILE.format("public.words_word_idx"), SHOP) != trigrams
        assert "mismatch" not in upgraded.attempt("psql", "-d", SHOP, "-c", "SELECT").err
        assert "primacy.upgrade" not in upgraded.run("pg_dumpall", "--schema-only")


def test_the_next_primary_runs_only_the_remaining_steps() -> None:
    """One table fails REINDEX and ANALYZE on the first primary. Its standby waits, and is promoted."""
    schema = """
    CREATE EXTENSION pg_trgm;
    CREATE TABLE t AS SELECT 'word' AS word;
    CREATE FUNCTION same(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
    CREATE INDEX good ON t USING gin (word gin_trgm_ops);
    CREATE INDEX stuck ON t USING gin (same(word) gin_trgm_ops);
    CREATE INDEX unaffected ON t (word);
    CREATE TABLE larger WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 1000);
    VACUUM larger;
    """
    same = "CREATE OR REPLACE FUNCTION same(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN {}; END'"
    files = "SELECT string_agg(relfilenode::text, ' ' ORDER BY relname) FROM pg_index, pg_class c"
    files += " WHERE c.oid = indexrelid AND indrelid = 't'::regclass"
    not_yet = [BackupElsewhere("not serving yet", hint="")]

    def fail() -> None:
        raise BackupFailed("no bucket", hint="")

    def back_up() -> None:
        if not_yet:
            raise not_yet.pop()

    with node(17, 18) as old, node(17, 18) as other:
        create(old, "--encoding=UTF8", "--locale-provider=builtin", "--builtin-locale=C.UTF-8")
        old.sql(schema)
        assert value(check(old), "text_search").endswith(": public.good, public.stuck")
        primary, standby = upgrade(old), other.upgraded
        primary.sql(same.format("RAISE division_by_zero"))
        before = primary.sql(files).split()

        first = Finish(primary.plan, target_of(old), fail).run()
        assert primary.sql("SELECT count(*) FROM pg_stats WHERE tablename = 'larger'") == "1"
        between = primary.sql(files).split()
        primary.sql(same.format("RETURN $1"))
        clone(standby, primary)
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(Finish(standby.plan, target_of(old), back_up).run)
            primary.ctl("stop", "-m", "immediate")
            standby.ctl("promote")
            second = waiting.result(timeout=120)
        after = standby.sql(files).split()

    assert first["pending"] == ["indexes", "statistics", "backup"]
    assert "public.stuck" in str(first["error"])
    assert "no bucket" in str(first["error"])
    assert [a != b for a, b in zip(before, between, strict=True)] == [True, False, False]
    assert [a != b for a, b in zip(between, after, strict=True)] == [True, True, False]
    assert second["ok"]
    assert not not_yet


def test_an_analyze_is_ended_unless_it_or_the_session_that_blocks_it_works(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(databases, "STALLED_S", 2.0)
    compute = "DO 'BEGIN WHILE clock_timestamp() < statement_timestamp() + ''4 s'' LOOP END LOOP; END'"
    analyzed = "SELECT string_agg(tablename, ' ' ORDER BY 1) FROM pg_stats WHERE schemaname = 'public'"
    with node(17, 18) as primary, ThreadPoolExecutor(1) as pool:
        create(primary)
        primary.sql("CREATE TABLE locked WITH (autovacuum_enabled = off) AS SELECT 1 AS n")
        primary.sql("CREATE TABLE larger WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 1000)")
        primary.sql("VACUUM larger")
        finish = Finish(primary.plan, target_of(primary), lambda: None)

        with databases.connect(primary.plan) as other, other.transaction():
            other.execute("LOCK public.locked IN SHARE MODE")
            behind_idle = pool.submit(finish.run).result(timeout=40)
        analyzed_at_first = primary.sql(analyzed)

        with databases.connect(primary.plan) as other, other.transaction():
            other.execute("LOCK public.locked IN SHARE MODE")
            behind_busy = pool.submit(finish.run)
            wait_for("a blocked ANALYZE", lambda: other.execute(BLOCKED).rowcount, 40)
            other.execute(compute)

        assert (behind_idle["pending"], analyzed_at_first) == (["statistics"], "larger")
        assert "public.locked" in str(behind_idle["error"])
        assert behind_busy.result(timeout=40)["ok"]


def test_an_extension_that_cannot_be_updated_does_not_hold_up_the_others() -> None:
    with node(17, 18) as primary:
        create(primary)
        primary.sql(OLD_HSTORE, "template1")
        primary.sql(f"{OLD_HSTORE}; CREATE FUNCTION hstore_hash_extended(hstore, int8) RETURNS int8 RETURN 1")

        listed = extensions.outdated(primary.plan)
        assert primary.sql(HSTORE, "template1") == "1.4"
        updated = extensions.update(primary.plan)

        assert [(one.database, one.installed) for one in listed] == [
            ("postgres", "1.4"),
            ("template1", "1.4"),
        ]
        assert [bool(one.error) for one in updated] == [True, False]
        assert extensions.outdated(primary.plan) == listed[:1]


def test_a_declared_version_of_an_extension_is_left_alone() -> None:
    pinned = [{"name": "hstore", "database": "postgres", "version": "1.4"}]
    with node(17, 18) as primary:
        create(primary)
        for database in ("postgres", "template1"):
            primary.sql(OLD_HSTORE, database)
        plan = asdict(primary.prepared) | {"to_version": 17, "pinned_extensions": pinned}
        (primary.plan.state_dir / "upgrade/plan.json").write_text(json.dumps(plan, default=str))

        assert Finish(primary.plan, target.load(primary.plan), lambda: None).run()["ok"]

        assert primary.sql(HSTORE) == "1.4" != primary.sql(HSTORE, "template1")
        assert command(primary, "extensions", "--pinned", json.dumps(pinned))[1]["extensions"] == []
        assert primary.sql(HSTORE) == "1.4"


def test_foreign_tables_are_analyzed_and_a_broken_one_fails_nothing(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with node(15, 17) as old:
        create(old)
        old.sql("""
        CREATE EXTENSION file_fdw;
        CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
        CREATE FOREIGN TABLE broken (n int) SERVER files OPTIONS (filename 'missing');
        CREATE FOREIGN TABLE far (n int) SERVER files OPTIONS (filename 'PG_VERSION');
        """)
        new = upgrade(old)

        assert Finish(new.plan, target_of(old), lambda: None).run()["ok"]

        assert new.sql("SELECT count(*) FROM pg_stats WHERE tablename = 'far'") == "1"
        assert "public.broken" in capsys.readouterr().err


def command(server: Node, *args: str) -> tuple[int, dict[str, Any]]:
    """Run the command as the playbook does, with this server in the agent's settings."""
    paths = ("bin_dir", "data_dir", "config_file", "agent_config_file", "socket_dir")
    postgres = {"version": server.plan.version, **{name: str(getattr(server.plan, name)) for name in paths}}
    config = server.place / "agent.yml"
    config.write_text(json.dumps(GOOD | {"postgres": postgres, "state_dir": str(server.plan.state_dir)}))
    argv = (PRIMACY_NODE, "upgrade", *args, f"--config={config}")
    systemctl = server.place / "systemctl"  # the unit that finishes is not at work
    systemctl.write_text("#!/bin/sh\necho auto-restart\n")
    systemctl.chmod(0o755)
    env = os.environ | {"PATH": f"{server.place}:{os.environ['PATH']}"}
    done = subprocess.run(argv, stdout=subprocess.PIPE, env=env, check=False)
    return done.returncode, json.loads(done.stdout)


def test_the_commands_answer_with_json_and_an_exit_status() -> None:
    with node(17, 18) as old:
        create(old)
        (old.plan.state_dir / "upgrade/plan.json").write_text(json.dumps(asdict(old.prepared), default=str))

        assert command(old, "prepare") == (0, {"changed": True})
        assert command(old, "check")[0] == 0
        assert command(old, "finish")[0] == 1, "the node has not been upgraded"
        new = upgrade(old)
        status, report = command(new, "await-finish")
        assert (status, report["error"]) == (1, "UpgradeUnfinished")
        assert command(new, "finish")[0] == 0
        assert command(new, "await-finish")[0] == 0
        assert command(new, "extensions", "--check") == (0, {"extensions": []})


AUDIT = """
CREATE TABLE history (command text);
CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO history VALUES (tg_tag); END';
CREATE EVENT TRIGGER noted ON ddl_command_end EXECUTE FUNCTION note();
"""


def test_event_triggers_that_need_the_clients_search_path_fail_no_step() -> None:
    with node(17, 18) as old:
        create(old)
        old.sql("CREATE DATABASE audited")
        old.sql(f"{OLD_HSTORE}; CREATE TABLE t (s text); {AUDIT}", "audited")
        old.sql("CREATE INDEX ON t (to_tsvector('english', s))", "audited")
        old.sql("CREATE EVENT TRIGGER seen ON login EXECUTE FUNCTION note()", "audited")

        report, new = check(old), upgrade(old)
        finished = Finish(new.plan, target_of(old), lambda: None).run()

        assert (refusals(report), value(report, "extension_updates"), finished["error"]) == ([], "", "")
        assert new.sql(HSTORE, "audited") != "1.4"


def test_an_event_trigger_fails_no_extension_update_before_17() -> None:
    with node(15, 17) as primary:
        create(primary)
        primary.sql(f"{OLD_HSTORE}; {AUDIT}")

        assert [one.error for one in extensions.update(primary.plan)] == [""]
