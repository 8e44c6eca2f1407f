"""A real cluster goes back to an earlier moment with pgBackRest, and forward again (B1)."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.backup import going_back
from failover_agent.backup.repository import Repository
from failover_agent.backup.settings import Settings
from failover_agent.core.model import ServerState
from failover_agent.core.restoring import Restoring
from failover_agent.errors import PostgresFailed, RestoreRefused
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, look, two_nodes, until

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


@dataclass
class Cluster:
    db1: Node
    db2: Node
    settings: Settings

    def pgbackrest(self, *words: str) -> None:
        argv = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "pgbackrest")
        where = (f"--config={self.settings.config}", f"--stanza={self.settings.stanza}")
        done = subprocess.run((*argv, *where, *words), cwd="/", text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def order(self, moment: str, timeline: int = 0) -> Restoring:
        """As `failoverctl restore` makes it."""
        at = going_back.moment(moment, time.time())
        seen = Repository(self.settings).look(whole=True, timeline=timeline)
        way = going_back.way_back(seen, at, time.time(), left=bool(timeline))
        words = (self.settings.stanza, self.settings.config, way.backup.label, going_back.show(at))
        return Restoring(*words, way.timeline)

    def go_back(self, order: Restoring, named: int) -> int:
        """The new timeline."""
        self.db1.postgres.stop(20)
        self.db1.postgres.restore(order, named, lambda _: None)
        self.db1.postgres.replay(order, lambda _: None)
        return self.db1.postgres.promote(60, SystemClock().now() + 60, above=named)

    def rows(self) -> list[str]:
        return [row[0] for row in self.db1.sql("SELECT what FROM rows ORDER BY what")]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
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
                f"start-fast=y\nrepo1-retention-full=9\n[c]\npg1-path={db1.plan.data_dir}\n"
                f"pg1-socket-path={db1.plan.socket_dir}\npg1-port={db1.plan.port}\n"
            )
            push = f"pgbackrest --config={config} --stanza=c archive-push %p"
            for node in (db1, db2):
                with node.plan.config_file.open("a") as file:
                    file.write(f"archive_mode=on\narchive_command='{push}'\n")
            made = Cluster(db1, db2, Settings("c", 7, config=str(config), user=USER))
            db1.postgres.init(lambda _: None)
            db1.postgres.start_primary()
            made.pgbackrest("stanza-create")
            db1.sql("CREATE TABLE rows (what text)")
            db1.sql("INSERT INTO rows VALUES ('1 in the backup')")
            made.pgbackrest("--type=full", "backup")
            yield made


def test_back_to_a_moment_and_forward_again(cluster: Cluster) -> None:
    db1, db2 = cluster.db1, cluster.db2
    with entered(db2.namespace):
        db2.postgres.clone("db1", lambda _: None)
    db2.postgres.start_standby("db1")
    time.sleep(1.1)
    db1.sql("INSERT INTO rows VALUES ('2 kept')")
    time.sleep(0.1)
    moment = going_back.show(time.time())
    time.sleep(0.1)
    db1.sql("INSERT INTO rows VALUES ('3 thrown away')")
    with pytest.raises(RestoreRefused, match="in the future"):
        cluster.order(going_back.show(time.time() + 60))
    with pytest.raises(RestoreRefused, match="before the first backup"):
        cluster.order("2 days ago")

    left = db1.postgres.archive_all(60)
    assert cluster.go_back(cluster.order(moment), named=1) == 2
    assert cluster.rows() == ["1 in the backup", "2 kept"]

    with entered(db2.namespace):
        db2.postgres.stop(20)
        db2.postgres.rewind("db1", lambda _: None)
    db2.postgres.start_standby("db1")
    until(lambda: look(db2).streaming)
    db1.sql("INSERT INTO rows VALUES ('4 after the way back')")
    again = db1.postgres.archive_all(60)

    assert cluster.go_back(cluster.order(left, timeline=1), named=2) == 3
    assert cluster.rows() == ["1 in the backup", "2 kept", "3 thrown away"]
    db1.postgres.archive_all(60)
    assert cluster.go_back(cluster.order(again, timeline=2), named=3) == 4
    assert cluster.rows() == ["1 in the backup", "2 kept", "4 after the way back"]
    db1.postgres.archive_all(60)  # no number was given twice: the archive takes all


def test_a_restore_that_ends_early_never_starts_and_is_done_again(cluster: Cluster) -> None:
    db1 = cluster.db1
    time.sleep(1.1)
    moment = going_back.show(time.time())
    db1.sql("INSERT INTO rows VALUES ('3 thrown away')")
    db1.postgres.archive_all(60)
    order = cluster.order(moment)
    db1.postgres.kill()
    assert (db1.plan.data_dir / "postmaster.pid").exists(), "as a lost host leaves it"

    def stop_listening(_: str) -> None:
        raise PostgresFailed("failover was resumed", hint="It is a test.")

    with pytest.raises(PostgresFailed, match="resumed"):
        db1.postgres.restore(order, 1, stop_listening)
    assert look(db1).state is ServerState.STOPPED
    with pytest.raises(PostgresFailed, match="not whole"):
        db1.postgres.start_standby("")
    with pytest.raises(PostgresFailed, match="not whole"):
        db1.postgres.start_primary()

    assert cluster.go_back(order, named=1) == 2
    assert cluster.rows() == ["1 in the backup"]
