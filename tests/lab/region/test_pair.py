"""A pair at rest: how it was built, what the standby cluster serves, and failovers within a region."""

import json
import time

import pytest

from rehearsal.errors import BuildFailed
from rehearsal.pair import SETTLE_S, holder, name_of, partner
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for

from .promises import (
    NODES,
    assert_kept,
    assert_replicates,
    copied_at,
    failed_over,
    joining_file,
)

pytestmark = pytest.mark.lab


def test_a_running_cluster_got_its_partner_without_a_restart_of_postgresql(pair):
    seen = json.loads(joining_file(pair).read_text())

    assert all(seen["started_before"].values())
    assert seen["started_after"] == seen["started_before"]
    assert (seen["primaries"], seen["lost"]) == (1, 0)


def test_both_clusters_say_who_writes(pair):
    writing, standby = pair.wait_until_healthy(NODES)

    ours, theirs = partner(writing), partner(standby)

    assert ours["writer"] == theirs["writer"] == name_of(writing)
    assert ours["term"] == theirs["term"] > 0
    assert ours["holder"] == f"{name_of(standby)}.{holder(standby)}"
    assert ours["permission_s"] > 0
    assert theirs["permission_s"] is None


def test_the_standby_cluster_serves_reads_and_acknowledges_no_write(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)

    assert_replicates(writing, standby)

    with pytest.raises(BuildFailed, match="read-only transaction"):
        standby.lab.execute(standby.app, "psql", "service=reader", "-Xc", "delete from rehearsal")
    assert writers.acks(standby) == []


def test_a_client_that_lists_all_nodes_finds_the_writer_in_the_other_region(pair):
    writing, standby = pair.wait_until_healthy(NODES)
    addresses = ",".join([*standby.nodes().values(), *writing.nodes().values()])

    asked = ("psql", f"service=writer host={addresses}", "-XAtc", "select inet_server_addr()")

    assert standby.lab.execute(standby.app, *asked).strip() == writing.nodes()[writing.primary()]


def test_a_node_of_the_partner_never_confirms_a_commit(pair, writers):
    """X5: in mode `strict` commits wait for the only local standby, although the partner has them."""
    writing, standby = pair.wait_until_healthy(NODES)
    writing.switch_mode("strict")
    pair.wait_until_healthy(NODES)
    primary, local = writing.primary(), writing.successor()
    writing.lab.fault("crash", local)
    lost_at = time.time()
    try:
        waiting = (
            "select pg_current_wal_flush_lsn() from pg_stat_activity where wait_event = 'SyncRep' limit 1"
        )
        lsn = wait_for("a commit that waits", lambda: writing.try_query(primary, waiting), SETTLE_S)
        confirmed = f"select application_name from pg_stat_replication where replay_lsn >= '{lsn}'"  # noqa: S608
        far = f"{name_of(standby)}.{holder(standby)}"
        wait_for(
            "the partner to have it", lambda: far in (writing.try_query(primary, confirmed) or ""), SETTLE_S
        )

        assert writing.query(primary, waiting)
        assert [ack for ack in writers.acks() if ack.sent > lost_at] == []
    finally:
        give_power_back(writing.lab, local)
    writers.wait_for_write(writing)
    writing.switch_mode("quorum")
    assert_kept(writers, writing)


def test_the_standby_cluster_replaces_its_leader_and_serves_reads_again(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    primary = writing.primary()

    with failed_over(standby):
        assert_replicates(writing, standby)

    pair.wait_until_healthy(NODES, writing)
    assert writing.primary() == primary
    assert writers.acks(standby) == []
    assert_kept(writers, writing)


def test_the_standby_cluster_follows_a_failover_of_the_writer(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    before = copied_at(standby)

    with failed_over(writing):
        writers.wait_for_write(writing)
        assert_replicates(writing, standby)

    pair.wait_until_healthy(NODES, writing)
    assert copied_at(standby) == before
    assert_kept(writers, writing)


@pytest.fixture
def in_async_mode(pair):
    writing, _ = pair.wait_until_healthy(NODES)
    writing.switch_mode("async")
    yield
    writing.switch_mode("quorum")


@pytest.mark.usefixtures("in_async_mode")
def test_a_standby_cluster_that_is_ahead_of_the_new_primary_rewinds(pair, writers):
    """Patroni's issue 1522: the partner received WAL that the writer's own standby did not."""
    writing, standby = pair.wait_until_healthy(NODES)
    before, behind = copied_at(standby), writing.successor()
    receiver = writing.query(behind, "select pid from pg_stat_wal_receiver")
    writing.lab.execute(behind, "kill", "-STOP", receiver)
    assert_replicates(writing, standby)
    count = "select count(*) from rehearsal where via = 'test'"
    ahead = int(standby.query(holder(standby), count, "app"))

    victim = writing.primary()
    writing.lab.fault("crash", victim)
    writing.lab.execute(behind, "kill", "-KILL", receiver)  # or it would still read its socket
    writers.wait_for_write(writing)
    give_power_back(writing.lab, victim)

    def is_rewound():
        return {standby.try_query(node, count, "app") for node in standby.nodes()} == {str(ahead - 1)}

    wait_for("the row to be gone from the whole standby cluster", is_rewound, SETTLE_S, every_s=1)
    pair.wait_until_healthy(NODES, writing)
    assert writing.primary() == behind
    assert copied_at(standby) == before
