"""Each file starts its own copy of a cluster that `primacy init` wrote: the production one, or its CLUSTER.

PRIMACY_SHOP_LAB names a lab that already has one.
"""

import os

import pytest

from rehearsal.lab import Lab
from tests.lab.clusters import INIT_PRODUCTION
from tests.lab.labs import copy_of
from tests.lab.replace.shop import Shop, from_init, inputs_of


@pytest.fixture(scope="module")
def shop(request):
    running = os.environ.get("PRIMACY_SHOP_LAB")
    if running:
        yield Shop(Lab(running))
        return

    spec = getattr(request.module, "CLUSTER", INIT_PRODUCTION)
    with copy_of(spec, build=from_init, inputs=inputs_of(spec)) as copy:
        yield Shop(copy.lab)
