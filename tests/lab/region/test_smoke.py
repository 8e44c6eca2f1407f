"""The commands of a pair on the shared cluster, which has no partner."""

import pytest

from rehearsal.errors import BuildFailed
from rehearsal.pair import region
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab


def test_a_cluster_without_a_partner_refuses_a_takeover_and_keeps_no_slot_for_one(cluster):
    before = cluster.wait_until_healthy(SPEC.nodes)

    with pytest.raises(BuildFailed, match="partner"):
        region(cluster, "takeover", "--accept-loss", "--yes")

    assert before["partner"] is None
    assert cluster.primary() == before["holder"]
    slots = cluster.query(before["holder"], "select slot_name from pg_replication_slots").split()
    assert slots
    assert "primacy_partner" not in slots
