"""A cluster with every feature on lives through every operation. `./run test year` runs one seed."""

import pytest

from tests.lab.labs import LAB, removed_afterwards
from tests.support.unsafe import Unsafe

from .judge import LOST
from .life import live

pytestmark = [pytest.mark.long, pytest.mark.timeout(8 * 3600)]


def assert_no_findings(seed, pair):
    with removed_afterwards(f"{LAB}-year") as lab:
        findings = live(lab.name, seed, pair).notes.findings
        if any(LOST in finding for finding in findings):
            raise Unsafe(findings)
        assert findings == []


def test_no_operation_loses_a_commit_revives_a_login_or_leaves_an_alert():
    assert_no_findings(seed=1, pair=False)
