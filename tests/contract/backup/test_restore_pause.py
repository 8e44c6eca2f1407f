"""A standby does not ask the archive while it can be expected to stream, and asks again if it cannot."""

from __future__ import annotations

from pathlib import Path

import pytest

from failover_agent.core.replication import lsn
from failover_agent.core.replication.copying import MissingWal
from failover_agent.errors import ArchiveUnavailable
from tests.contract.backup.test_archive_gaps import (  # noqa: F401  # fixtures
    archive,
    archived,
    pair,
    promote,
    write,
)
from tests.contract.postgres_nodes import Node, look, until

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture
def asked(pair, archive: Path) -> Path:  # noqa: F811
    """The file in which db2, which streams and is not paused, lists its questions."""
    _db1, db2 = pair
    until(lambda: look(db2).streaming)
    guard, file = f"test ! -e {db2.plan.nothing_to_restore}", archive / "asked"
    with db2.plan.config_file.open("a") as config:
        config.write(f"restore_command='{guard} && echo %f >>{file} && cp {archive}/%f %p'\n")
    db2.sql("SELECT pg_reload_conf()")
    until(lambda: db2.sql("SHOW restore_command") != [("",)])
    return file


def pause(standby: Node) -> None:
    until(
        lambda: (
            standby.postgres.update_restore_pause(is_streaming=True)
            or standby.plan.nothing_to_restore.exists()
        )
    )


def test_nothing_is_asked_during_a_promotion(pair, asked: Path) -> None:  # noqa: F811
    _db1, db2 = pair

    assert promote(db2, "", above=1) == 2

    assert not asked.exists()
    assert not db2.plan.nothing_to_restore.exists()


@pytest.mark.parametrize("is_paused", [False, True])
def test_a_start_asks_unless_it_is_paused(pair, asked: Path, is_paused) -> None:  # noqa: F811
    _db1, db2 = pair
    db2.postgres.stop(10)
    if is_paused:
        db2.postgres.pause_restores()

    db2.postgres.start_standby("db1")

    assert asked.exists() is not is_paused


def test_a_standby_that_has_lost_its_upstream_asks_only_after_the_pause(pair, asked: Path) -> None:  # noqa: F811
    db1, db2 = pair
    pause(db2)

    db1.postgres.kill()
    until(lambda: not look(db2).streaming)
    assert not asked.exists()

    until(lambda: db2.postgres.update_restore_pause(is_streaming=False) or asked.exists())


def test_a_pause_does_not_make_archived_wal_look_lost(pair, archive: Path, asked: Path) -> None:  # noqa: F811
    db1, db2 = pair
    start = lsn.parse(str(db1.sql("SELECT pg_current_wal_insert_lsn()")[0][0]))
    written = write(db1, 1)
    until(lambda: archived(archive) >= set(written))
    pause(db2)

    with pytest.raises(ArchiveUnavailable):
        db2.postgres.confirm_wal_lost("db1", MissingWal(start, start + 1, 1, ()))

    assert asked.read_text().split() == written
