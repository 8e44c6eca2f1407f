"""A rewind changes only this server's part of a tablespace's location, wherever it is interrupted."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent import killpoints
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.errors import PostgresFailed, RewindNotBegun
from tests.contract.postgres_nodes import all_received
from tests.contract.replication.test_tablespaces import (
    Pair,
    contents,
    folder,
    primary_with_tablespace,
)

pytestmark = [pytest.mark.lab, pytest.mark.slow]

KILLED = 9


def plant(location: Path, node: str) -> None:
    """Add another server's tablespace, a kept copy, and a file of the operator's."""
    for name in ("PG_9.6_201608131", f"primacy-kept-{node}"):
        folder(location / name)
        (location / name / "1").write_text(node)
    (location / "README").write_text(node)
    for path in location.rglob("*"):
        shutil.chown(path, "postgres")


def others(pair: Pair) -> dict[Path, bytes]:
    """Return the files in db2's locations, other than its tablespaces and what clones have kept of them."""
    ours = f"/PG_{pair.db2.plan.version}_"
    return {path: content for path, content in contents(pair.of_db2).items() if ours not in str(path)}


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    with primary_with_tablespace() as made:
        plant(made.spaces / "fast", "db1")
        plant(made.of_db2 / "fast", "db2")
        made.copy()
        made.start()
        yield made


def diverge(pair: Pair) -> None:
    pair.db1.sql("CHECKPOINT")
    all_received(pair.db2, pair.db1)
    pair.db2.postgres.promote(60, SystemClock().now() + 60, above=1)
    pair.db2.sql("DELETE FROM far")
    pair.db2.postgres.stop(60)


def rewind(pair: Pair) -> None:
    pair.db2.postgres.rewind("db1", lambda _line: None)


def test_tablespaces_are_created_dropped_and_rewound_among_other_files(pair: Pair) -> None:
    for name in ("dropped", "again", "new"):
        folder(pair.spaces / name)
        plant(pair.spaces / name, "db1")
    for name in ("dropped", "again"):
        folder(pair.of_db2 / name)
        plant(pair.of_db2 / name, "db2")
        pair.db1.sql(f"CREATE TABLESPACE {name} LOCATION '{pair.spaces / name}'")
    diverge(pair)
    for name in ("dropped", "again"):
        pair.db1.sql(f"DROP TABLESPACE {name}")
    for name in ("again", "new"):
        pair.db1.sql(f"CREATE TABLESPACE {name} LOCATION '{pair.spaces / name}'")
        pair.db1.sql(f"CREATE TABLE {name} TABLESPACE {name} AS SELECT 1 n")
    with pytest.raises(RewindNotBegun, match="spaces/new"):
        pair.on_db2(lambda: rewind(pair))
    folder(pair.of_db2 / "new")
    plant(pair.of_db2 / "new", "db2")
    before = others(pair)

    pair.on_db2(lambda: rewind(pair))

    assert others(pair) == before
    assert not list(pair.of_db2.glob("*/primacy-rewind-*"))
    pair.start()
    all_received(pair.db2, pair.db1)
    assert pair.rows() == [(1000,)]
    assert pair.db2.sql("SELECT * FROM again, public.new") == [(1, 1)]


def test_a_start_hides_the_tablespace_of_this_nodes_old_version_only(pair: Pair) -> None:
    plan, location = pair.db2.plan, pair.of_db2 / "fast"
    old = plan.data_dir.with_name("old")
    (old / "pg_tblspc").mkdir(parents=True)
    (old / "PG_VERSION").write_text("13\n")
    (old / "pg_tblspc/1").symlink_to(pair.spaces / "fast")
    folder(location / "PG_13_1")
    (plan.state_dir / "upgrade").mkdir()
    (plan.state_dir / "upgrade/old.json").write_text(json.dumps({str(old): 13, str(plan.data_dir): 12}))
    pair.db2.postgres.stop(60)

    pair.start()

    assert (location / "pgsql_tmp.primacy-13/PG_13_1").exists()
    assert (location / "PG_9.6_201608131").exists()
    assert pair.rows() == [(1000,)]


@pytest.mark.parametrize(
    "point",
    ["tablespace-link-before-isolated", "tablespace-aside-before-place", "tablespace-placed-before-link"],
)
def test_an_interrupted_rewind_leads_to_a_clone_that_keeps_the_tablespace(pair: Pair, point: str) -> None:
    def killed() -> int:
        if not (child := os.fork()):
            try:
                killpoints.arm(point, lambda: os._exit(KILLED))
                rewind(pair)
            finally:
                os._exit(0)
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

    table = Path(*Path(pair.db1.sql("SELECT pg_relation_filepath('far')")[0][0]).parts[2:])
    diverge(pair)
    before, kept = others(pair), set(pair.of_db2.glob(f"fast/primacy-kept-*/{table}"))

    assert pair.on_db2(killed) == KILLED

    with pytest.raises(PostgresFailed, match="rewind"):
        pair.start()
    pair.copy()
    pair.start()
    assert pair.rows() == [(1000,)]
    assert others(pair) == before
    assert len(set(pair.of_db2.glob(f"fast/primacy-kept-*/{table}")) - kept) == 1
    assert not list(pair.of_db2.glob("*/primacy-rewind-*"))
