"""The health check on which load balancer and autoscaler rely; `test_switching_on.py` has the rest."""

import pytest

from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.reads import why_not

pytestmark = pytest.mark.lab


def test_only_standbys_that_are_not_drained_take_readers(cluster):
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    one, other = cluster.nodes().keys() - {primary}

    def await_readers(*nodes):
        wait_for(
            "the readers", lambda: {n for n in cluster.nodes() if not why_not(cluster, n)} == {*nodes}, 90
        )

    await_readers(one, other)
    cluster.order(one, "drain")
    await_readers(other)
    cluster.order(one, "undrain")
    await_readers(one, other)
