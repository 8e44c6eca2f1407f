"""An old primary that returns after a long time is rewound only if it can then catch up."""

from __future__ import annotations

import pytest

from failover_agent.adapters.postgres.data_dir.interrupted import is_half_rewound
from failover_agent.errors import PostgresFailed, RewindNotBegun
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import empty_nodes, look, until
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, promote, quiet

pytestmark = pytest.mark.lab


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


@pytest.mark.parametrize("is_archived", [False, True])
def test_a_rewind_succeeds_only_with_the_wal_of_the_last_common_checkpoints_redo_point(is_archived) -> None:
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        db1.sql("CHECKPOINT")
        redo = db1.sql("SELECT redo_wal_file FROM pg_control_checkpoint()")[0][0]
        for statement in ("SELECT pg_switch_wal()", "INSERT INTO t VALUES (0)"):
            db1.sql(statement)
        until(lambda: caught_up(db2, db1))
        promote(db2)
        db2.sql("CHECKPOINT")
        db1.sql("INSERT INTO t VALUES (1)")
        db1.unit.kill(5)
        (db2.plan.wal_dir / redo).rename(db1.plan.data_dir.parent / (redo if is_archived else "lost"))
        paused = db1.plan.nothing_to_restore
        paused.touch()  # as after a start that showed the divergence
        fails_once = f"test ! -e {paused} || exit 1; test -e ../tried || {{ touch ../tried; exit 2; }}"
        with db1.plan.config_file.open("a") as config:
            config.write(f"restore_command = '{fails_once}; cp ../%f %p'\n")

        def delete_while_copying(progress: str) -> None:
            """As pg_rewind does if the checkpoint's record is in a later segment."""
            if progress.endswith("%"):
                (db1.plan.wal_dir / redo).unlink(missing_ok=True)

        with entered(db1.namespace):
            if is_archived:
                db1.postgres.rewind("db2", delete_while_copying)
            else:
                with pytest.raises(PostgresFailed, match=redo):
                    db1.postgres.rewind("db2", delete_while_copying)
                assert is_half_rewound(db1.plan)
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
