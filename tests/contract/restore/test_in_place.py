"""A real cluster goes back to an earlier moment with pgBackRest, and forward again (B1)."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from failover_agent import killpoints
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.model import ServerState
from failover_agent.errors import PostgresFailed, RestoreRefused
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import in_place, planner, targets, times
from primacy.node.backup.restore.plan import Refusal
from primacy.node.backup.settings import Settings
from tests.contract.archived_server import as_postgres
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, look, two_nodes, until

pytestmark = pytest.mark.lab


@dataclass
class Cluster:
    db1: Node
    db2: Node
    settings: Settings

    def pgbackrest(self, *args: str) -> None:
        argv = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "pgbackrest")
        where = (f"--config={self.settings.config}", f"--stanza={self.settings.stanza}")
        done = subprocess.run((*argv, *where, *args), cwd="/", text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def catalog(self):
        return Repository(self.settings).catalog(all_wal=True, named=True)

    def order(self, typed, *standbys) -> Restoring:
        """As `failoverctl restore` makes it. Raises RestoreRefused."""
        catalog, settings = self.catalog(), self.settings
        target = targets.parse(typed, times.from_seconds(time.time()), targets.OPTIONS)
        plan = planner.plan(catalog, target, Repository(settings).reader(catalog), standbys)
        if isinstance(plan, Refusal):
            raise plan.error(targets.OPTIONS)
        fields = {"backup": "", **plan.fields()}
        return Restoring(
            settings.stanza, settings.config, highest_timeline=catalog.highest_timeline, **fields
        )

    def go_back(self, order: Restoring) -> int:
        """The new timeline."""
        self.db1.postgres.stop(20)
        self.db1.postgres.restore(order, 1, lambda _: None)
        self.db1.postgres.replay(order, lambda _: None)
        return self.db1.postgres.promote(60, SystemClock().now() + 60, above=order.highest_timeline)

    def now(self) -> dict[str, str]:
        return {"time": self.db1.sql("SELECT clock_timestamp()::text")[0][0]}

    def follow(self) -> None:
        """db2, as a new node."""
        with entered(self.db2.namespace):
            self.db2.postgres.clone("db1", lambda _: None)
        self.db2.postgres.start_standby("db1")
        until(lambda: look(self.db2).streaming)

    def rows(self) -> list[str]:
        return [row[0] for row in self.db1.sql("SELECT what FROM rows ORDER BY what")]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with in_place_cluster() as cluster:
        yield cluster


@contextmanager
def in_place_cluster() -> Iterator[Cluster]:
    """db1 is primary and has a backup; db2 follows. A repository of files takes the place of S3."""
    with tempfile.TemporaryDirectory(prefix="pg-back-") as name:
        place = Path(name)
        place.chmod(0o755)
        with two_nodes(place) as (db1, db2):
            for part in ("repository", "locks"):
                (place / part).mkdir()
                shutil.chown(place / part, USER, USER)
            config = place / "pgbackrest.conf"
            config.write_text(
                f"[global]\nrepo1-path={place}/repository\nlock-path={place}/locks\nlog-level-file=off\n"
                "compress-type=zst\njob-retry=0\nrepo1-bundle=y\n"
                f"start-fast=y\nrepo1-retention-full=9\n[c]\npg1-path={db1.plan.data_dir}\n"
                f"pg1-socket-path={db1.plan.socket_dir}\npg1-port={db1.plan.port}\n"
            )
            push = f"pgbackrest --config={config} --stanza=c archive-push %p"
            for node in (db1, db2):
                with node.plan.config_file.open("a") as file:
                    file.write(f"archive_mode=on\narchive_command='{push}'\n")
            cluster = Cluster(db1, db2, Settings("c", 7, config=str(config), user=USER))
            db1.postgres.init(lambda _: None)
            db1.postgres.start_primary()
            cluster.pgbackrest("stanza-create")
            db1.sql("CREATE TABLE rows (what text)")
            db1.sql("INSERT INTO rows VALUES ('1 in the backup')")
            cluster.pgbackrest("--type=full", "backup")
            yield cluster


def test_back_to_a_time_and_forward_again_with_a_tablespace_that_is_younger_than_the_backup(cluster):
    db1, location = cluster.db1, cluster.db1.plan.data_dir.with_name("space")
    as_postgres("mkdir", location)
    db1.sql(f"CREATE TABLESPACE younger LOCATION '{location}'")
    db1.sql("CREATE TABLE there TABLESPACE younger AS SELECT generate_series(1, 1000)")
    db1.sql("INSERT INTO rows VALUES ('2 kept')")
    target = cluster.now()
    db1.sql("INSERT INTO there SELECT generate_series(1, 19000)")
    db1.sql("INSERT INTO rows VALUES ('3 thrown away')")
    db1.sql("ALTER SYSTEM SET work_mem = '7MB'")
    cluster.pgbackrest("--type=incr", "backup")  # which the way forward begins with
    with pytest.raises(RestoreRefused, match="before the end of the first backup"):
        cluster.order({"time": "2 days ago"})

    left, _ = db1.postgres.archive_all(60)
    assert cluster.go_back(cluster.order(target)) == 2
    assert cluster.rows() == ["1 in the backup", "2 kept"]
    assert db1.sql("SELECT count(*), current_setting('work_mem') FROM there") == [(1000, "7MB")]

    db1.sql("INSERT INTO rows VALUES ('4 after the restore')")
    again, _ = db1.postgres.archive_all(60)
    with pytest.raises(RestoreRefused, match="--timeline 1"):
        cluster.order({"time": left})
    assert cluster.go_back(cluster.order({"time": left, "timeline": 1})) == 3
    assert cluster.rows() == ["1 in the backup", "2 kept", "3 thrown away"]
    db1.postgres.archive_all(60)
    assert cluster.go_back(cluster.order({"time": again, "timeline": 2})) == 4
    assert cluster.rows() == ["1 in the backup", "2 kept", "4 after the restore"]
    db1.postgres.archive_all(60)  # no timeline ID was given twice: the archive takes all
    assert cluster.catalog().gaps_in_wal() == []


def test_losses_besides_commits_are_named_and_a_file_owned_by_root_is_refused(cluster):
    db1, settings = cluster.db1, replace(cluster.settings, postgres_socket=str(cluster.db1.plan.socket_dir))
    assert in_place.warnings(settings) == []
    in_place.refuse_foreign_files(db1.plan.data_dir, USER)

    db1.sql("CREATE UNLOGGED TABLE cache AS SELECT 1 AS n; CREATE UNLOGGED TABLE unused (n int)")
    db1.sql("CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION news WITH (connect = false)")
    (db1.plan.data_dir / "notes.txt").touch()

    assert [line.rpartition(": ")[2] for line in in_place.warnings(settings)] == [
        "postgres.public.cache",
        "feed",
    ]
    with pytest.raises(RestoreRefused, match=r"notes\.txt"):
        in_place.refuse_foreign_files(db1.plan.data_dir, USER)


def test_recovery_continues_over_every_raise_of_max_connections(cluster):
    db1, settings = cluster.db1, cluster.db1.plan.config_file.read_text()
    for value in (31, 32):
        db1.postgres.stop(20)
        db1.plan.config_file.write_text(settings.replace("max_connections=30", f"max_connections={value}"))
        db1.postgres.start_primary()
    db1.sql("INSERT INTO rows VALUES ('2 kept')")
    target = cluster.now()
    db1.postgres.archive_all(60)
    db1.plan.config_file.write_text(settings)

    cluster.go_back(cluster.order(target))

    assert cluster.rows() == ["1 in the backup", "2 kept"]


def test_a_standby_rewinds_with_wal_from_the_archive_or_makes_room_for_a_clone(cluster):
    db1, db2 = cluster.db1, cluster.db2
    if db2.plan.version < 15:
        pytest.skip("pg_rewind cannot find restore_command outside of the data directory before 15")
    get = f"pgbackrest --config={cluster.settings.config} --stanza=c archive-get %f %p"
    guarded = f'{Path(sys.executable).with_name("failover-restore")} /no/agent %f "{get}"'
    with db2.plan.config_file.open("a") as file:
        file.write(f"restore_command='{guarded}'\n")
    cluster.follow()
    target = cluster.now()
    db1.sql("INSERT INTO rows VALUES ('3 thrown away')")
    for _ in range(2):
        db1.sql("SELECT pg_current_xact_id(), pg_switch_wal()")
    db1.sql("CHECKPOINT")
    _, end = db1.postgres.archive_all(60)
    until(lambda: look(db2).replayed_lsn >= end)
    db2.postgres.stop(20)
    for recycled in sorted(db2.plan.wal_dir.glob("00000001*"))[:2]:
        recycled.unlink()
    with entered(db2.namespace):
        db2.postgres.discard_abandoned("db1", half_restored=False)
    assert db2.plan.data_dir.exists(), "there was no restore"
    old = shutil.copytree(db2.plan.data_dir, db2.plan.data_dir.with_name("old"))
    cluster.go_back(cluster.order(target))
    db1.postgres.checkpoint()

    steps = []
    with entered(db2.namespace):
        kept = db2.postgres.rewind("db1", steps.append)
    assert recycled.name not in kept["segments"], "what came from the archive is not kept"
    assert "rewind: reading the archive" in steps
    db2.postgres.start_standby("db1")
    until(lambda: look(db2).streaming)
    assert db2.sql("SELECT what FROM rows") == [("1 in the backup",)]

    db2.postgres.stop(20)
    shutil.rmtree(db2.plan.data_dir)
    old.rename(db2.plan.data_dir)
    killpoints.arm("abandoned-before-removal", sys.exit)
    with entered(db2.namespace):
        with pytest.raises(SystemExit):
            db2.postgres.discard_abandoned("db1", half_restored=False)
        db2.postgres.discard_abandoned("db1", half_restored=False)
    (kept,) = db2.plan.data_dir.parent.glob("main.abandoned-*")
    assert (any(kept.glob("pg_wal/0*")), (kept / "base").exists()) == (True, False)
    cluster.follow()


def test_a_restore_that_ends_early_never_starts_and_one_that_release_0_1_1_ordered_is_finished(cluster):
    db1, target = cluster.db1, cluster.now()
    db1.sql("INSERT INTO rows VALUES ('3 thrown away')")
    db1.postgres.archive_all(60)
    settings, until_then = cluster.settings, times.show(times.parse(target["time"], 0))
    order = Restoring(settings.stanza, settings.config, cluster.catalog().backups[0].label, until_then, 1)
    db1.postgres.kill()
    assert (db1.plan.data_dir / "postmaster.pid").exists(), "as a lost host leaves it"

    def stop_listening(_: str) -> None:
        raise PostgresFailed("failover was resumed", hint="It is a test.")

    with pytest.raises(PostgresFailed, match="resumed"):
        db1.postgres.restore(order, 1, stop_listening)
    assert look(db1).state is ServerState.STOPPED
    with pytest.raises(PostgresFailed, match="inconsistent"):
        db1.postgres.start_standby("")
    with pytest.raises(PostgresFailed, match="inconsistent"):
        db1.postgres.start_primary()

    assert cluster.go_back(order) == 2
    assert cluster.rows() == ["1 in the backup"]
