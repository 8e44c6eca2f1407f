"""Faults that users have reported of other standby clusters do not occur in a pair."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from rehearsal.pair import SETTLE_S, holder, region
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.backups import back_up_what_is_due
from tests.lab.regions import switch_over_losing_slots

from .promises import NODES, assert_replicates, copied_at, rewound_since

pytestmark = pytest.mark.lab

NO_STREAM = (
    "table inet no_stream { chain output { type filter hook output priority -300;"
    " tcp dport 5433 reject with tcp reset; }; }"
)


def follower(cluster):
    return (cluster.nodes().keys() - {holder(cluster)}).pop()


def test_no_logical_slot_stays_behind_in_the_former_writer(pair):
    """CloudNativePG's issue 4802: a slot that nothing advances retains WAL and holds back vacuum."""
    old, new = pair.wait_until_healthy(NODES)
    old.change("select pg_create_logical_replication_slot('left', 'pgoutput', failover => true)")
    count, copy = "select count(*) from pg_replication_slots where slot_name = 'left'", follower(old)
    wait_for("the slot's copy", lambda: old.try_query(copy, count) == "1", SETTLE_S)

    assert region(new, "switchover", "--yes", check=False)["error"] == "LogicalSlotsLost"
    told = switch_over_losing_slots(new)

    assert told["lost_logical_slots"] == ["left"]
    for node in old.nodes():
        wait_for(f"{node} to drop the slot", lambda: old.try_query(node, count) == "0", SETTLE_S)  # noqa: B023
    pair.wait_until_healthy(NODES, new)


def test_a_reader_whose_lock_blocks_replay_does_not_delay_a_switchover(pair):
    """CloudNativePG's issue 11110. Replay would wait 30 s, and then cancel the query as a conflict."""
    old, new = pair.wait_until_healthy(NODES)
    back_up_what_is_due(old)  # it switches WAL segments, and a switchover waits for a backlog of that size
    old.lab.execute(old.app, "psql", "service=writer", "-Xqc", "create table report ()")
    leader, exists = holder(new), "select count(*) from report"
    wait_for("the table", lambda: new.try_query(leader, exists, "app"), SETTLE_S)
    conflicts = "select sum(confl_lock) from pg_stat_database_conflicts"
    before, dsn = new.query(leader, conflicts), f"service=reader host={new.nodes()[leader]}"
    query = ("psql", dsn, "-Xc", f"{exists}; select pg_sleep({SETTLE_S})")

    with ThreadPoolExecutor() as pool:
        pool.submit(new.lab.execute, new.app, *query, check=False, timeout_s=SETTLE_S)
        sleeps = "select pid from pg_stat_activity where wait_event = 'PgSleep'"
        wait_for("the reader's lock", lambda: new.try_query(leader, sleeps), SETTLE_S)
        old.lab.execute(old.app, "psql", "service=writer", "-Xqc", "drop table report")
        waits = "select pid from pg_stat_activity where backend_type = 'startup' and wait_event_type = 'Lock'"
        wait_for("replay to wait", lambda: new.try_query(leader, waits), SETTLE_S)
        pair.switch_over(new)

    assert (new.primary(), new.query(leader, conflicts)) == (leader, before)


def test_nodes_that_miss_two_switchovers_follow_without_a_rewind(pair, writers):
    """repmgr's issue 703: a cascading standby stayed on its old timeline."""
    writing, standby = pair.wait_until_healthy(NODES)
    began, before = time.time(), [copied_at(cluster) for cluster in pair.both]
    absent = {cluster: follower(cluster) for cluster in pair.both}
    for cluster, node in absent.items():
        cluster.lab.fault("crash", node)

    for cluster in (standby, writing):
        pair.switch_over(cluster)
        writers.wait_for_write(cluster)
    for cluster, node in absent.items():
        give_power_back(cluster.lab, node)

    pair.wait_until_healthy(NODES, writing)
    assert_replicates(writing, standby)
    assert [rewound_since(cluster, began) for cluster in pair.both] == [[], []]
    assert [copied_at(cluster) for cluster in pair.both] == before


def restart_while_it_cannot_stream(cluster, node):
    """Restart PostgreSQL once the node has given up streaming, and reads the archives."""

    def prefers_streaming():
        return "can be streamed" in cluster.journal(node, time.time() - 5, "primacy-postgresql")

    cluster.lab.execute(node, "nft", NO_STREAM)
    started = "select pg_postmaster_start_time()"
    try:
        before = cluster.query(node, started)
        wait_for("the stream to end", prefers_streaming, SETTLE_S, every_s=1)
        wait_for("the archive's turn", lambda: not prefers_streaming(), SETTLE_S, every_s=1)
        cluster.lab.execute(node, "systemctl", "stop", "primacy-postgresql", timeout_s=SETTLE_S)
        wait_for("the restart", lambda: cluster.try_query(node, started) not in (None, before), SETTLE_S)
    finally:
        cluster.lab.execute(node, "nft", "delete table inet no_stream")


@pytest.mark.parametrize("skips_archive", [True, False])
def test_a_timeline_that_the_old_writer_passed_over_keeps_the_partners_history(pair, skips_archive):
    """Patroni's issue 1747 is about history files, too. Here the archive has another one of that name."""
    old, new = pair.wait_until_healthy(NODES)
    before = [copied_at(cluster) for cluster in pair.both]
    pair.fault("peering", "down")
    old.change("create table lost (i int); insert into lost values (1)")
    old.switch_over(old.successor())
    primary = old.primary()
    old.change("insert into lost values (2)")
    old.change("select pg_switch_wal()")  # by itself, or the commit would be in the next segment
    ready = "select count(*) from pg_ls_archive_statusdir() where name ~ 'ready'"
    wait_for("the archiver", lambda: old.try_query(primary, ready) == "0", SETTLE_S)
    region(new, "takeover", "--accept-loss", "--yes", *["--skip-archive"] * skips_archive)
    pair.fault("peering", "up")
    pair.wait_until_healthy(NODES, new)
    newest = "cat $(ls -d $0/../diverged/*/diverged.json | tail -n 1)"
    kept = json.loads(old.lab.execute(primary, "sh", "-c", newest, old.query(primary, "show data_directory")))

    restart_while_it_cannot_stream(old, holder(old))
    pair.wait_until_healthy(NODES, new)
    pair.switch_over(old)

    pair.wait_until_healthy(NODES, old)
    assert [copied_at(cluster) for cluster in pair.both] == before
    if skips_archive:
        assert {"table": "postgres.public.lost", "rows": 2} in kept["lost"].get("tables", ()), kept
    else:
        assert old.query(old.primary(), "select count(*) from public.lost") == "2"
        old.change("drop table public.lost")
