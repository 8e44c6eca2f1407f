"""A rewind counts what its WAL has committed, and the runbook brings those rows back from diverged/."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from unittest import mock

import psycopg
import pytest

from failover_agent.adapters.linux.clock import SystemClock
from primacy.node.backup import settings as backup_settings
from primacy.node.backup.extract import archive, files
from primacy.node.backup.extract import main as program
from primacy.node.backup.extract.diverged import steps
from primacy.node.backup.settings import Settings
from primacy_base.common.errors import Failure
from tests.contract.archived_server import as_postgres
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, empty_nodes, until
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, quiet

pytestmark = pytest.mark.lab

RUNBOOK = Path(__file__).parents[3] / "docs/how-to/runbook.md"
SHARED = """
CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, total int);
INSERT INTO orders (total) SELECT generate_series(1, 10);
CREATE TABLE copied (n int); CREATE TABLE undone (n int); CREATE TABLE nested (n int);
CREATE TABLE early (n int); CREATE TABLE prepared (n int); CREATE TABLE emptied AS SELECT 1 n;
CREATE TABLE "Größe" (n int PRIMARY KEY, body text); ALTER TABLE "Größe" ALTER body SET STORAGE EXTERNAL;
CREATE TABLE dropped (n int); CREATE TABLE altered (n int);
CREATE FUNCTION gone() RETURNS int AS 'SELECT 1' LANGUAGE sql
"""
LOST = (
    "INSERT INTO orders (total) SELECT generate_series(101, 150)",
    "UPDATE orders SET total = -id WHERE id IN (1, 2)",
    "DELETE FROM orders WHERE id IN (3, 4)",
    "INSERT INTO nested VALUES (1); SAVEPOINT a; INSERT INTO nested VALUES (2), (3); RELEASE a;"
    " SAVEPOINT b; INSERT INTO nested VALUES (4); ROLLBACK TO b",
    """INSERT INTO "Größe" VALUES (1, repeat('x', 100000)), (1, ''), (2, '') ON CONFLICT DO NOTHING""",
    "TRUNCATE emptied",
    "DROP TABLE dropped",
    "DROP FUNCTION gone",
    "ALTER TABLE altered ADD m int",
    "CREATE TABLE newer AS SELECT 1 n",
)
ARCHIVED = "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"
OTHER_COMMITS = 4  # a COPY, a transaction that began before the fork, a prepared one, and the last order


@dataclass
class Failover:
    old: Node
    new: Node
    kept: Path
    settings: Settings

    def lost(self):
        return json.loads((self.kept / "diverged.json").read_text())["lost"]


def session(node: Node) -> psycopg.Connection:
    return psycopg.connect(host=str(node.plan.socket_dir), user=USER, client_encoding="utf8")


def back_up(node: Node) -> Settings:
    """Archive while the file `archives` exists, and take a backup."""
    place = node.plan.data_dir.parent
    config = place / "pgbackrest.conf"
    config.write_text(
        f"[global]\nrepo1-path={place}/repo\nlock-path={place}/lock\nlog-level-file=off\nstart-fast=y\n"
        f"compress-type=zst\nrepo1-bundle=y\n"
        f"[shop]\npg1-path={node.plan.data_dir}\npg1-socket-path={node.plan.socket_dir}\n"
    )
    (place / "archives").touch()
    pgbackrest = f"pgbackrest --config={config} --stanza=shop"
    with node.plan.config_file.open("a") as file:
        print(
            f"archive_mode=on\narchive_command='test -e {place}/archives && {pgbackrest} archive-push %p'",
            file=file,
        )
    node.postgres.stop(60)
    node.postgres.start_primary()
    for command in ("stanza-create", "backup"):
        as_postgres(*pgbackrest.split(), command)
    return Settings("shop", 7, config=str(config), postgres_socket=str(node.plan.socket_dir))


def write_what_is_lost(node: Node) -> None:
    with session(node) as one:
        for statements in LOST:
            one.execute(statements)
            one.commit()
        with one.cursor().copy("COPY copied FROM STDIN") as copy:
            copy.write("1\n" * 5000)
        one.commit()
        one.execute("INSERT INTO undone SELECT generate_series(1, 700)")
        one.rollback()

    node.sql("COMMIT PREPARED 'kept'")
    node.sql("BEGIN; INSERT INTO undone VALUES (1); PREPARE TRANSACTION 'undone'")
    node.sql("ROLLBACK PREPARED 'undone'")
    node.sql("ANALYZE copied")
    node.sql("SELECT pg_current_xact_id()")
    node.sql("SELECT pg_switch_wal()")


@pytest.fixture(scope="module", params=["within a segment", "after a segment"])
def failover(request: pytest.FixtureRequest) -> Iterator[Failover]:
    """db1 wrote on after db2's promotion. Its backup is of timeline 1, and its archive ends early."""
    with empty_nodes() as (db1, db2):
        for node in (db1, db2):
            with node.plan.config_file.open("a") as file:
                print("max_prepared_transactions=2\nautovacuum=off", file=file)
        bootstrap(db1)
        db1.sql(SHARED)
        settings = back_up(db1)
        clone(db1, db2)
        db1.postgres.stop(60)
        db1.postgres.start_standby("")
        db1.postgres.promote(60, SystemClock().now() + 60, above=1)
        db1.postgres.checkpoint()
        until(lambda: db1.sql(ARCHIVED) == [(True,)])

        with session(db1) as early, session(db1) as unfinished:
            early.execute("INSERT INTO early SELECT generate_series(1, 30)")
            db1.sql("BEGIN; INSERT INTO prepared VALUES (1), (2); PREPARE TRANSACTION 'kept'")
            (db1.plan.data_dir.parent / "archives").unlink()
            db1.sql("SELECT pg_switch_wal()")
            db1.sql("UPDATE orders SET total = 1000 WHERE id = 10")
            if request.param == "after a segment":  # as when the new primary has replayed the archive
                db1.sql("SELECT pg_switch_wal()")
            until(lambda: caught_up(db2, db1))
            db2.postgres.promote(60, SystemClock().now() + 60, above=2)
            db2.postgres.checkpoint()

            early.execute("INSERT INTO early VALUES (31)")
            early.commit()
            write_what_is_lost(db1)
            unfinished.execute("INSERT INTO undone VALUES (1)")
            db1.sql("INSERT INTO orders (total) VALUES (151)")  # in the last, partial segment
            db1.unit.kill(5)
            unfinished.close()

        with entered(db1.namespace):
            kept = Path(str(db1.postgres.rewind("db2", quiet)["kept"]))
        yield Failover(db1, db2, kept, settings)


def test_only_the_rows_of_committed_transactions_are_counted(failover: Failover) -> None:
    lost = failover.lost()

    rows = {table["table"].removeprefix("postgres.public."): table["rows"] for table in lost["tables"]}
    assert rows == {
        "copied": 5000,
        "orders": 55,
        "early": 31,
        "nested": 3,
        "prepared": 2,
        "Größe": 2,
        "newer": 1,
    }
    assert (lost["transactions"], lost["is_complete"]) == (len(LOST) + OTHER_COMMITS, True)


def test_truncate_and_ddl_are_named(failover: Failover) -> None:
    named = {(one["action"], one["name"]) for one in failover.lost()["ddl"]}

    assert named - {("changed", "pg_depend")} == {
        ("truncated", "public.emptied"),
        ("dropped", "public.dropped"),
        ("created or altered", "public.altered"),
        ("created or altered", "public.newer"),
        ("changed", "pg_proc"),
    }


def planned(failover: Failover, directory: Path, settings: Settings | None = None):
    names = {"database": "postgres", "tables": ["orders"], "schemas": []}
    with mock.patch.object(backup_settings, "load", return_value=settings or failover.settings):
        return program.answer("plan-diverged", {"directory": str(directory), "names": names})


def runbook_statements() -> list[str]:
    section = (
        RUNBOOK.read_text().partition("## Commits are missing after a failover")[2].partition("\n## ")[0]
    )
    commands = re.findall(r"""primacy psql app -c (?:"[^"]+"|'[^']+')""", section)
    return [shlex.split(command)[-1] for command in commands]


@pytest.mark.slow
def test_the_runbook_brings_the_lost_rows_back_although_keys_were_used_again(failover: Failover) -> None:
    new = failover.new
    new.sql("ROLLBACK PREPARED 'kept'")
    new.sql("INSERT INTO orders (total) SELECT generate_series(201, 205)")
    new.sql("UPDATE orders SET total = 500 + id WHERE id IN (2, 4, 5); DELETE FROM orders WHERE id = 6")
    assert new.sql("SELECT max(id) < 61 FROM orders") == [(True,)], "the old primary had these keys too"

    found = steps.find(failover.kept.parent.iterdir())["kept"][failover.kept.name]
    plan = planned(failover, Path(found["directory"]))
    instance = failover.kept.parent.parent / "instance"
    (instance / "diverged").mkdir(parents=True)
    shutil.chown(instance, USER)
    for name in plan["files"]:
        shutil.copy(failover.kept / name, instance / "diverged")
    request = {name: plan[name] for name in ("stanza", "target", "fork_target")} | {
        "bin_dir": str(new.plan.bin_dir),
        "directory": str(instance),
        "config": failover.settings.config,
        "diverged": str(instance / "diverged"),
        "database": "postgres",
        "tables": ["orders", "newer"],
        "as_schema": "recovered",
    }
    dumped = program.answer("dump", request)

    assert plan["major_version"] == str(new.plan.version), "the inventory may have another generation's"
    assert archive.plan(failover.settings, plan["archived_target"]), "the controller plans this one"
    assert dumped["undo"]["notes"]["copies"] == [
        "recovered.newer",
        "recovered.orders",
        "recovered_fork.orders",
    ]
    assert dumped["files"][files.SCRIPT]["bytes"] == (instance / files.SCRIPT).stat().st_size
    load = f"gunzip < {instance / files.SCRIPT} | psql -h {new.plan.socket_dir} -U postgres -Xq -f -"
    subprocess.run(("bash", "-o", "pipefail", "-c", load), check=True)
    for statements in runbook_statements():
        as_postgres("psql", "-h", new.plan.socket_dir, "-Xc", statements)

    new.sql("INSERT INTO orders (total) VALUES (300)")
    expected = [-1, 7, 8, 9, *range(101, 152), *range(201, 206), 300, 502, 504, 505, 1000]
    assert [total for (total,) in new.sql("SELECT total FROM orders ORDER BY 1")] == expected


@pytest.mark.parametrize("missing", ["backups", "the first segment", "the last segment"])
def test_what_cannot_be_restored_is_refused_with_what_is_left(
    failover: Failover, missing: str, tmp_path: Path
) -> None:
    copy = Path(shutil.copytree(failover.kept, tmp_path / failover.kept.name))
    settings = failover.settings
    if missing == "backups":
        settings = replace(settings, stanza="other")
    else:
        sorted(copy.glob("00000002" + "?" * 16))[0 if "first" in missing else -1].unlink()

    with pytest.raises(Failure) as refusal:
        planned(failover, copy, settings)

    assert refusal.value.name == "RestoreRefused"
    if missing == "backups":
        _program, *options = shlex.split(refusal.value.hint.split("`")[1])
        shown = subprocess.run((failover.old.plan.program("pg_waldump"), *options), capture_output=True)
        assert b"desc: COMMIT" in shown.stdout
