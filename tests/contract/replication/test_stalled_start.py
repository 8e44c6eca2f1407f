"""A rewound standby that lacks a segment does not stay `starting`: it shows which, and is then cloned."""

from __future__ import annotations

import pytest

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.server import control
from failover_agent.core.model import ServerState
from failover_agent.errors import PostgresFailed
from primacy_base.common.threads import Threads
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import empty_nodes, look, until
from tests.contract.replication.test_postgres import bootstrap, clone, promote, quiet

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("titles", ["on", "off"])
def test_a_gap_behind_the_fork_shows_as_the_awaited_wal_also_after_a_stop(titles: str, monkeypatch) -> None:
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        promote(db2)
        db1.sql("INSERT INTO t VALUES (1)")
        db1.unit.kill(5)
        names = []
        for _ in range(3):
            db2.sql("INSERT INTO t VALUES (2)")
            names.append(db2.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)")[0][0])
        db2.sql("CHECKPOINT")
        gap = on_disk.segment_at(db2.plan.wal_dir / names[1], 16 << 20)
        gap.path.unlink()
        with entered(db1.namespace):
            db1.postgres.rewind("db2", quiet)
        with db1.plan.config_file.open("a") as settings:
            settings.write(f"update_process_title = {titles}\n")
        if titles == "off":  # the log is read when the start is given up
            monkeypatch.setattr(control, "START_STALL_S", 9.0)

        def start() -> None:
            with pytest.raises(PostgresFailed):
                db1.postgres.start_standby("db2")

        Threads().start("start", start)
        until(lambda: look(db1).stalled_s > 0 and look(db1).awaited_wal == gap.start)
        assert look(db1).state is (ServerState.STARTING if titles == "on" else ServerState.STOPPED)
        assert db1.postgres.wal_end() > gap.start + (16 << 20), "the end of its WAL does not show the gap"

        db1.postgres.stop(10)
        assert (look(db1).state, look(db1).awaited_wal) == (ServerState.STOPPED, gap.start)
