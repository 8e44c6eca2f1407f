"""A repeated `primacy stop` checks a pair again, unless it has already powered a primary off."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from primacy.cli.commands.power import command as power
from primacy.controller.power import Stop

pytestmark = pytest.mark.guard

QUIESCED = Stop(0, "db1", False, {"i-2": ["db2", "db"], "i-1": ["db1", "db"]}, [], is_quiet=True)


@pytest.mark.parametrize(
    ("in_writer", "in_partner", "unchecked"),
    [
        (["i-1", "i-2"], ["i-1"], []),
        (["i-2"], ["i-1", "i-2"], ["writer", "partner"]),
        (["i-1", "i-2"], [], ["writer", "partner"]),
    ],
)
def test_one_primary_that_is_off_exempts_both_clusters_from_the_checks(in_writer, in_partner, unchecked):
    powers = {
        name: Mock(recorded=Mock(return_value=QUIESCED), running=Mock(return_value=running))
        for name, running in {"writer": in_writer, "partner": in_partner}.items()
    }

    assert [side.cluster for side in power._left_half_stopped(powers)] == unchecked
