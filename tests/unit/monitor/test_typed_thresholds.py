"""Thresholds of alerts, as people type them."""

import pytest

from primacy.node.monitor.alerts import thresholds
from primacy.node.monitor.alerts.table import ALERTS

MIB = 1 << 20


@pytest.mark.parametrize(
    ("name", "typed", "value"),
    [
        ("replay-lag", 90, 90),
        ("replay_lag", "5min", 300),
        ("backup-overdue", "2 days", 48),
        ("certificate-expiring", "14d", 14),
        ("slot-stale", "1.5GB", 1536 * MIB),
        ("disk-space-low", "20%", 20),
        ("transaction-id-age", "5e8", 5e8),
    ],
)
def test_a_threshold_may_have_a_unit(name: str, typed: object, value: float) -> None:
    assert thresholds.parse({name: typed}) == {name.replace("_", "-"): value}


@pytest.mark.parametrize(
    ("name", "typed"),
    [
        ("replay-lags", 1),
        ("no-primary", 1),
        ("disk-space-low", 101),
        *(("replay-lag", bad) for bad in (-1, True, None, "", "1GB", "soon", float("nan"), float("inf"))),
    ],
)
def test_a_threshold_that_cannot_work_is_refused_by_name(name: str, typed: object) -> None:
    with pytest.raises(ValueError, match=name):
        thresholds.parse({name: typed})


def test_every_default_can_be_typed_as_the_reference_shows_it() -> None:
    defaults = {name: alert.threshold for name, alert in ALERTS.items() if alert.threshold is not None}

    assert thresholds.parse({name: thresholds.shown(ALERTS[name]) for name in defaults}) == defaults
