"""A real agent and PostgreSQL as a replica (S11): db2 is powered off, and returns through the archive."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
import yaml

from failover_agent.core.facts.peers import CONNECT_S
from tests.contract.backup.test_agents_archive import archive_of
from tests.contract.backup.test_archive_gaps import archived, write
from tests.contract.backup.test_archiving import behind
from tests.contract.failover.test_agents import World, _writable, world
from tests.contract.postgres_nodes import all_received, until

__all__ = ["world"]

pytestmark = [pytest.mark.lab, pytest.mark.slow]

SLOTS = "SELECT slot_name, active FROM pg_replication_slots"
FETCH_S = 1  # for each segment, so that the replay outlasts CONNECT_S


def park_db2(world: World) -> Path:
    """Run db2 as a replica, power it off, and wait until its slot is gone. Returns the archive."""
    archive = archive_of(world)
    for name, node in world.nodes.items():
        fetch = f"test -e {archive}/%f && sleep {FETCH_S} && cp {archive}/%f %p"
        command = behind("restore", world.place, fetch, node.plan.socket_dir / ".failover-agent")
        with node.plan.config_file.open("a") as config:
            config.write(f"restore_command={command}\nwal_keep_size=0\nshared_buffers=128MB\n")
        settings = yaml.safe_load(world.configs[name].read_text())
        settings["members"][1]["replica"] = True
        world.configs[name].write_text(yaml.safe_dump(settings))
    db1, db2 = world.nodes.values()
    world.start("db1")
    until(lambda: _writable(db1) and world.route() == "db1")  # without waiting for the replica
    world.start("db2")
    until(lambda: db1.sql(SLOTS) == [("primacy_db2", True)])
    db1.sql("CREATE TABLE t AS SELECT 1 AS i")
    all_received(db2, db1)
    assert db2.sql(SLOTS) == []
    world.lose_power("db2")
    until(lambda: db1.sql(SLOTS) == [])
    return archive


def write_and_recycle(world: World, archive: Path) -> list[str]:
    """Write segments that only the archive keeps."""
    db1 = world.nodes["db1"]
    written = write(db1, int(CONNECT_S / FETCH_S) + 4)
    until(lambda: archived(archive) >= set(written))
    db1.sql("INSERT INTO t VALUES (2)")
    db1.sql("CHECKPOINT")
    assert not (db1.plan.wal_dir / written[-2]).exists()
    return written


def rules_on_return(world: World) -> set[str]:
    """Start db2, wait until it streams through its slot, and return the rules that its agent applied."""
    db1, db2 = world.nodes.values()
    log = world.place / "db2.log"
    log.write_text("")
    world.start("db2")
    until(lambda: world.settled("db1", "db2") and db2.sql("SELECT sum(i) FROM t") == [(3,)])
    until(lambda: db1.sql(SLOTS) == [("primacy_db2", True)])
    return {word.removeprefix("rule=") for word in log.read_text().split() if word.startswith("rule=")}


def test_a_replica_replays_the_archive_across_a_new_timeline_without_a_new_copy(world: World) -> None:
    archive = park_db2(world)
    db1 = world.nodes["db1"]
    write(db1, 2)
    world.lose_power("db1")
    world.start("db1")
    until(lambda: _writable(db1) and world.status("db1")["epoch"] == 2)
    write_and_recycle(world, archive)

    assert rules_on_return(world) <= {"hold", "return", "busy", "connecting", "use-slot", "following"}


def test_a_replica_is_cloned_if_the_archive_no_longer_has_its_wal(world: World) -> None:
    archive = park_db2(world)
    written = write_and_recycle(world, archive)
    shutil.move(archive / written[1], world.place / "expired")

    assert "clone-wal-gone" in rules_on_return(world)
