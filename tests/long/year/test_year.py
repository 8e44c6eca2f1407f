"""A cluster with every feature on lives through every operation. `./run test year` runs one seed."""

import pytest

from tests.lab.labs import LAB, removed_afterwards

from .life import live

pytestmark = [pytest.mark.long, pytest.mark.timeout(8 * 3600)]


@pytest.mark.parametrize(("seed", "pair"), [(1, False), (417805, True)])
def test_no_operation_loses_a_commit_revives_a_login_or_leaves_an_alert(seed, pair):
    with removed_afterwards(f"{LAB}-year") as lab:
        assert live(lab.name, seed, pair).notes.findings == []
