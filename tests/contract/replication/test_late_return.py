"""An old primary that returns after a long time is rewound only if it can then catch up."""

from __future__ import annotations

import os

import pytest

from failover_agent.errors import RewindNotBegun
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import empty_nodes, look, until
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, promote, quiet

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can create the nodes' namespaces and cgroups"),
]


def test_without_the_new_primarys_first_wal_its_data_is_not_overwritten_and_a_clone_follows() -> None:
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        promote(db2)
        db1.sql("INSERT INTO t VALUES (1)")
        db1.unit.kill(5)
        first = db2.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")[0][0]
        for statement in ("ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()"):
            db2.sql(statement)

        def is_recycled() -> bool:
            for statement in ("INSERT INTO t VALUES (2)", "SELECT pg_switch_wal()", "CHECKPOINT"):
                db2.sql(statement)
            return not (db2.plan.wal_dir / first).exists()

        until(is_recycled)

        with entered(db1.namespace):
            with pytest.raises(RewindNotBegun, match=first):
                db1.postgres.rewind("db2", quiet)
            assert look(db1).timeline == 1
            db1.postgres.clone("db2", quiet)
        db1.postgres.start_standby("db2")
        until(lambda: caught_up(db1, db2))


def test_a_timelines_history_is_read_again_after_the_data_was_replaced() -> None:
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        promote(db2)
        db2.postgres.stop(10)
        assert look(db2).history

        (db2.plan.wal_dir / "00000002.history").write_text("1\t0/1000000\tof another promotion\n")

        assert [fork.lsn for fork in look(db2).history] == [0x1000000]
