"""`primacy_replicas` as people type it."""

import pytest

from primacy.node.monitor.replicas.model import Policy
from primacy_base.inventory import Refused, replicas


@pytest.mark.parametrize(
    ("declared", "expected"),
    [
        (None, Policy(cpu_percent=60)),
        ({"max": "3"}, Policy(max=3, cpu_percent=60)),
        ({"min": 1, "max": 2.0, "cpu_percent": "70 %"}, Policy(min=1, max=2, cpu_percent=70)),
        ({"max": 2, "sessions": 50, "drain_timeout_s": 0}, Policy(max=2, sessions=50, drain_timeout_s=0)),
    ],
)
def test_the_monitor_gets_numbers_and_a_target(declared, expected):
    assert Policy(**replicas.policy(declared)) == expected


@pytest.mark.parametrize(
    ("values", "named"),
    [
        ({"primacy_replicas": {"min": 1}}, "max"),
        ({"primacy_replicas": {"min": 3, "max": 2}}, "min: 3"),
        ({"primacy_replicas": {"maximum": 2}}, "use max"),
        ({"primacy_replicas": {"max": 2, "cpu": 60}}, "use cpu_percent"),
        ({"primacy_replicas": {"max": 2, "cpu_percent": 0.6}}, "0.6"),
        ({"primacy_replicas": {"max": 2, "scale_in_after_s": "15min"}}, "15min"),
        ({"primacy_replicas": {"max": True}}, "True"),
        ({"primacy_replicas": {"max": 14}, "primacy_node_count": "3"}, "max: 13"),
    ],
)
def test_invalid_settings_are_refused_with_their_value_or_remedy(values, named):
    with pytest.raises(Refused, match=named):
        replicas.check(values)
