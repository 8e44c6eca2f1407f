"""A rewind on a nearly full volume gets the space that it has checked (N5)."""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.probes.disk import BALLAST
from failover_agent.errors import RewindNotBegun
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, look, two_nodes, until
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, quiet

from .test_probes import LIMITS, Watch, fill, mount

pytestmark = pytest.mark.lab

Pair = tuple[Node, Node]
MIB = space.MIB


def write_wal(node: Node, segments: int) -> None:
    for _ in range(segments):
        node.sql("SELECT pg_current_xact_id(), pg_switch_wal()")


def wal_bytes(node: Node) -> int:
    return sum(path.stat().st_size for path in node.plan.wal_dir.iterdir())


def leave_free(node: Node, free_bytes: int) -> None:
    volume = node.plan.data_dir.parent
    with (volume / "filler").open("ab") as filler:
        os.posix_fallocate(filler.fileno(), 0, filler.tell() + space.free_bytes(volume) - free_bytes)


@pytest.fixture
def diverged() -> Iterator[Pair]:
    """db1 is stopped on a small volume, with three segments that its successor db2 lacks."""
    with contextlib.ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="full-rewind-")))
        place.chmod(0o755)
        db1, db2 = stack.enter_context(two_nodes(place))
        volume = db1.plan.data_dir.parent
        mount(place / "disk.img", volume)
        stack.callback(subprocess.run, ("umount", str(volume)), check=True)
        stack.callback(db1.unit.kill, 5)

        bootstrap(db1)
        clone(db1, db2)
        write_wal(db1, 6)
        db1.sql("CREATE TABLE kept AS SELECT 1")
        until(lambda: caught_up(db2, db1))
        db2.postgres.promote(30, SystemClock().now() + 600, above=1)
        write_wal(db1, 3)
        db1.postgres.stop(20)
        write_wal(db2, 8)
        db2.postgres.checkpoint_for_rewind()
        yield db1, db2


def test_the_ballast_and_the_alarm_wait_for_the_rewind(diverged: Pair) -> None:
    """pg_rewind empties the files that it will fetch, which frees enough for the ballast."""
    db1, db2 = diverged
    volume = db1.plan.data_dir.parent
    with Watch(db1) as watch:
        until(lambda: watch.health.ballast)
        fill(volume / "filler")
        until(lambda: watch.health.full and not (volume / BALLAST).exists())
        watch.is_busy = True
        (volume / "filler").unlink()
        needs_bytes = wal_bytes(db2) - wal_bytes(db1) + 5 * 16 * MIB  # with the WAL that is kept
        leave_free(db1, needs_bytes + LIMITS.ballast_bytes // 4)
        free_before = space.free_bytes(volume)
        assert free_before >= 2 * LIMITS.ballast_bytes, "the ballast would fit"
        until(lambda: watch.health.free_bytes == free_before)

        with entered(db1.namespace):
            db1.postgres.rewind("db2", quiet)

        assert (watch.health.full, (volume / BALLAST).exists()) == (True, False)
        watch.is_busy = False
        (volume / "filler").unlink()
        until(lambda: watch.health.ballast and not watch.health.full)

    db1.postgres.start_standby("db2")
    until(lambda: look(db1).streaming and db1.sql("TABLE kept") == [(1,)])


def test_a_rewind_does_not_begin_if_the_kept_wal_takes_the_space_that_it_needs(diverged: Pair) -> None:
    db1, db2 = diverged
    leave_free(db1, wal_bytes(db2) - wal_bytes(db1) + 24 * MIB)

    with entered(db1.namespace):
        with pytest.raises(RewindNotBegun) as refusal:
            db1.postgres.rewind("db2", quiet)
        assert refusal.value.object.startswith("free space")

        (db1.plan.data_dir.parent / "filler").unlink()
        db1.postgres.rewind("db2", quiet)
