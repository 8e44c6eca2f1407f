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
    wait_for("the partner's slot to go", lambda: writing.ask(writing.primary(), slots) == "0", SETTLE_S)
    pair.fault("peering", "down")
    pair.fault("witness", "down")
    for cluster in pair.both:
        writers.wait_for_write(cluster, time.time() + PERMISSION_S if cluster == pair.first else 0.0)
        assert not set(writers.lost(cluster)) & {ack for ack in writers.acks(cluster) if cluster == writing}
    assert standby.ask(standby.primary(), "select count(*) from rehearsal where via = 'test'", "app") == "1"
