"""The year of `test_year.py`, in another order and with a standby cluster in a second region."""

import pytest

from .test_year import assert_no_findings

pytestmark = [pytest.mark.long, pytest.mark.timeout(8 * 3600)]


def test_no_operation_loses_a_commit_revives_a_login_or_leaves_an_alert():
    assert_no_findings(seed=417805, pair=True)
