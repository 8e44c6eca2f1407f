"""`failoverctl region detach` makes a standby cluster a cluster of its own."""

import time

import pytest

from rehearsal.pair import SETTLE_S, partner, region
from rehearsal.waiting import wait_for

from .promises import NODES, PERMISSION_S, assert_replicates

pytestmark = pytest.mark.lab


def test_both_clusters_write_on_their_own_and_need_neither_peering_nor_witness(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    assert_replicates(writing, standby)

    region(standby, "detach", "--yes")

    for cluster in pair.both:
        wait_for("a detached cluster", lambda c=cluster: partner(c).get("state") == "detached", SETTLE_S)
        cluster.wait_until_healthy(NODES)
    slots = "select count(*) from pg_replication_slots where slot_name = 'primacy_partner'"
    wait_for("the partner's slot to go", lambda: writing.try_query(writing.primary(), slots) == "0", SETTLE_S)
    pair.fault("peering", "down")
    pair.fault("witness", "down")
    cut_at = time.time()
    for cluster in pair.both:
        writers.wait_for_write(cluster, cut_at + PERMISSION_S)
    assert not set(writers.lost(writing)) & set(writers.acks(writing))
    replicated = "select max(id) from rehearsal where via = 'test'"
    assert (
        standby.query(standby.primary(), replicated, "app")
        == writing.query(writing.primary(), replicated, "app")
        != ""
    )
