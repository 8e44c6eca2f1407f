"""X1: any two of the three regions keep the writer writing, and one alone does not."""

import time

import pytest

from rehearsal.pair import SETTLE_S, WITNESS_REGION, partner
from rehearsal.scenarios.phases import read_phases
from rehearsal.waiting import wait_for

from .promises import (
    NODES,
    PERMISSION_S,
    assert_kept,
    assert_replicates,
    copied_at,
    failed_over,
)

pytestmark = pytest.mark.lab

# Stands in for gigabytes of writes: the slot no longer keeps the WAL, and a new segment begins.
SKIP_THE_SLOT = """
    select pg_terminate_backend(active_pid, 5000) from pg_replication_slots
    where slot_name = 'primacy_partner';
    select pg_switch_wal(), pg_replication_slot_advance('primacy_partner', pg_current_wal_lsn())
"""
# Each fault with the words that end it, and what the writer's status then shows.
OUTAGES = {
    "the witness is unreachable": (("witness", "{}"), ("witness", "unreachable")),
    "the witness's region fails": (("region", "{}", WITNESS_REGION), ("witness", "unreachable")),
    "the peering is cut": (("peering", "{}"), ("reachable", False)),
    "the partner's region is lost": (("region", "{}", "{far}"), ("reachable", False)),
}


def set_fault(pair, standby, outage, state):
    pair.fault(*(word.format(state, far=standby.lab.region) for word in OUTAGES[outage][0]))


def assert_permitted_throughout(writing):
    until = time.time() + 1.5 * PERMISSION_S

    def has_outlasted():
        assert partner(writing).get("permission_s", PERMISSION_S) > 0
        return time.time() > until

    wait_for("a permission from before the fault to expire", has_outlasted, SETTLE_S, every_s=0.5)


@pytest.mark.parametrize("outage", OUTAGES)
def test_writes_continue_and_both_clusters_fail_over_with_one_other_region(pair, writers, outage):
    writing, standby = pair.wait_until_healthy(NODES)
    (field, shown), began = OUTAGES[outage][1], time.time()

    set_fault(pair, standby, outage, "down")

    assert_permitted_throughout(writing)
    writers.wait_for_write(writing)
    assert partner(writing)[field] == shown
    assert [
        phase for phase in read_phases(writing.lab, writing.nodes(), began) if phase.name == "opened"
    ] == []
    assert_kept(writers, writing)

    with failed_over(writing):
        writers.wait_for_write(writing)
    if standby.lab.running("db"):
        with failed_over(standby):
            assert partner(standby)["state"] == "standby"
    set_fault(pair, standby, outage, "up")

    pair.wait_until_healthy(NODES, writing)
    assert_replicates(writing, standby)
    assert writers.acks(standby) == []
    assert_kept(writers, writing)


def test_a_writer_that_reaches_neither_stops_until_one_answers(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    primary = writing.primary()  # only the lease's holder has a permission to lose
    pair.fault("peering", "down")
    pair.fault("witness", "down")
    expired_at = time.time() + PERMISSION_S

    def is_reported():
        problems = (writing.status_of(primary) or {}).get("problems", ())
        return "NoWritePermission" in str(problems) and time.time() > expired_at + 5

    wait_for("the writer to report that it may not write", is_reported, SETTLE_S)
    assert [ack for ack in writers.acks() if ack.sent > expired_at] == []

    pair.fault("witness", "up")
    writers.wait_for_write(writing)
    assert writers.acks(standby) == []
    assert_kept(writers, writing)


def test_a_region_that_outlasts_its_slot_catches_up_from_the_partners_archive(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    before, primary = copied_at(standby), writing.primary()
    needed = writing.query(primary, "select pg_walfile_name(pg_current_wal_lsn() + 1)")
    pair.fault("region", "down", standby.lab.region)

    def is_removed():
        writing.try_query(primary, SKIP_THE_SLOT)  # fails while a WAL sender still has the slot
        writing.change("checkpoint")
        return needed not in writing.query(primary, "select name from pg_ls_waldir()")

    wait_for("the writer to remove WAL that the partner needs", is_removed, SETTLE_S)
    pair.fault("region", "up", standby.lab.region)

    pair.wait_until_healthy(NODES, writing)
    assert_replicates(writing, standby)
    assert copied_at(standby) == before
