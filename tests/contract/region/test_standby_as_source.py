"""A standby leader as the source of a rewind, and the timelines of a pair, on real servers (X3, X4)."""

from __future__ import annotations

from dataclasses import replace

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.data_dir import on_disk, timelines
from failover_agent.core.replication import lsn
from failover_agent.errors import RewindNotBegun, RewindPostponed
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import MEMBERS, Node, look, until
from tests.contract.replication.test_timelines import follows, pair

__all__ = ["pair"]
pytestmark = pytest.mark.lab

FAR = "far.db2"


def with_partner(node: Node, parity: int) -> LocalPostgres:
    plan = replace(node.plan, partners={FAR: MEMBERS["db2"]}, timeline_parity=parity)
    return LocalPostgres(plan, node.unit, SystemClock())


@pytest.mark.parametrize(("parity", "timeline"), [(0, 4), (1, 3)])
def test_a_history_file_of_the_partner_does_not_change_the_parity(pair, parity: int, timeline: int) -> None:
    db1, db2 = pair
    db1.postgres.stop(10)
    timelines.pass_over(db2.plan, 1, 2)  # as if fetched from the partner

    assert with_partner(db2, parity).promote(60, SystemClock().now() + 60, above=1) == timeline


def test_a_node_is_rewound_to_a_standby_and_keeps_only_what_it_lost(pair) -> None:
    db1, db2 = pair
    db2.postgres.follow("")
    until(lambda: not look(db2).streaming)
    db1.sql("CREATE TABLE lost AS SELECT 1 AS i")
    db1.postgres.stop(10)
    db2.postgres.promote(60, SystemClock().now() + 60, above=1)
    db2.sql("CREATE TABLE kept AS SELECT 1 AS i")
    db2.postgres.stop(10)
    db2.postgres.start_standby("")
    segment = on_disk.written_segments(db2.plan.wal_dir, 16 << 20)[-1].path
    segment.with_name(f"00000003{segment.name[8:]}").touch()  # as its own rewind leaves them behind

    with entered(db1.namespace):
        note = with_partner(db1, 1).rewind("db2", lambda _: None)
    db1.postgres.start_standby("db2")

    until(lambda: follows(db1, db2))
    assert note["fork"] == lsn.show(look(db2).history[0].lsn)
    assert db1.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == [("kept",)]


def diverge_over_two_timelines(db1: Node, db2: Node) -> None:
    """db1 fails over locally to timeline 3, while db2 takes over on timeline 2."""
    db1.sql("CREATE TABLE t (i int)")
    until(lambda: follows(db2, db1))
    db2.postgres.follow("")
    until(lambda: not look(db2).streaming)
    db1.sql("INSERT INTO t VALUES (1)")
    db1.postgres.stop(10)
    with db1.plan.config_file.open("a") as config:  # so that the promotion renames a segment to .partial
        config.write("archive_mode = on\narchive_command = 'false'\n")
    db1.postgres.start_standby("")
    db1.postgres.promote(60, SystemClock().now() + 60, above=2)
    db1.sql("INSERT INTO t VALUES (2), (3)")
    db1.postgres.stop(10, archives=False)
    db2.postgres.promote(60, SystemClock().now() + 60, above=1)
    db2.postgres.checkpoint()


def test_the_loss_is_counted_across_a_local_failover(pair) -> None:
    db1, db2 = pair
    diverge_over_two_timelines(db1, db2)

    with entered(db1.namespace):
        note = with_partner(db1, 1).rewind(FAR, lambda _: None)

    assert note["fork"] == lsn.show(look(db2).history[0].lsn)
    assert (note["lost"]["transactions"], note["lost"]["tables"]) == (
        2,
        [{"table": "postgres.public.t", "rows": 3}],
    )


def test_counting_the_loss_recycles_no_wal_that_the_rewind_needs(pair) -> None:
    db1, db2 = pair
    diverge_over_two_timelines(db1, db2)
    for status in (db1.plan.wal_dir / "archive_status").glob("*.ready"):
        status.rename(status.with_suffix(".done"))
    with db1.plan.config_file.open("a") as config:
        config.write("wal_keep_size = 0\n")

    with entered(db1.namespace):
        note = with_partner(db1, 1).rewind(FAR, lambda _: None)

    assert note["lost"]["tables"] == [{"table": "postgres.public.t", "rows": 3}]


def test_nothing_is_overwritten_unless_the_source_answers_and_the_wal_after_the_fork_exists(pair) -> None:
    db1, db2 = pair
    diverge_over_two_timelines(db1, db2)
    (first,) = (s.path for s in on_disk.written_segments(db2.plan.wal_dir, 16 << 20) if s.timeline == 2)
    db2.sql("SELECT pg_switch_wal()")
    db2.postgres.checkpoint()
    archived = first.rename(db2.plan.socket_dir / first.name)

    with entered(db1.namespace):
        with pytest.raises(RewindNotBegun, match=first.name) as gone:
            with_partner(db1, 1).rewind(FAR, lambda _: None)
        db2.postgres.stop(10)
        with pytest.raises(RewindPostponed):
            with_partner(db1, 1).rewind(FAR, lambda _: None)
        db2.postgres.start_primary()
        with db1.plan.config_file.open("a") as config:
            config.write(f"restore_command = 'cp {archived.parent}/%f %p'\n")
        with_partner(db1, 1).rewind(FAR, lambda _: None)
    db1.postgres.start_standby("db2")

    assert not isinstance(gone.value, RewindPostponed)
    until(lambda: follows(db1, db2))


def test_a_removed_slot_is_gone_after_the_next_start(pair) -> None:
    _, db2 = pair
    db2.sql("SELECT pg_create_physical_replication_slot(name) FROM unnest('{gone,kept}'::name[]) name")
    db2.postgres.stop(10)

    db2.postgres.remove_slots(["gone", "never_there"])
    db2.postgres.start_standby("db1")

    assert db2.sql("SELECT slot_name FROM pg_replication_slots") == [("kept",)]
