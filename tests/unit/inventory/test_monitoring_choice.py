"""primacy_monitoring is read as people type it, and the playbooks read it as the check does."""

from pathlib import Path

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from primacy_base.inventory import Refused, monitoring

DERIVED = yaml.safe_load((Path(__file__).parents[3] / "roles/primacy/defaults/main/derived.yml").read_text())


@pytest.mark.parametrize(
    ("typed", "prometheus", "cloudwatch"),
    [
        ([], False, False),
        (None, False, False),
        (False, False, False),
        ("none", False, False),
        ("prometheus", True, False),
        (["CloudWatch"], False, True),
        ("Prometheus, cloudwatch", True, True),
        ("[prometheus,cloudwatch]", True, True),
    ],
)
def test_a_list_or_plain_text_chooses_the_systems(typed, prometheus, cloudwatch):
    monitoring.check({"primacy_monitoring": typed})
    variables = {name: trust_as_template(text) for name, text in DERIVED.items() if isinstance(text, str)}
    templar = Templar(DataLoader(), variables | {"primacy_monitoring": typed})

    assert templar.template(variables["primacy_has_prometheus"]) is prometheus
    assert templar.template(variables["primacy_has_cloudwatch"]) is cloudwatch


@pytest.mark.parametrize(
    ("name", "typed", "remedy"),
    [
        ("primacy_monitoring", ["promethues"], "write prometheus"),
        ("primacy_monitoring", True, "[prometheus]"),
        ("primacy_monitoring", {"prometheus": False}, "[prometheus]"),
        ("primacy_prometheus_cidrs", ["10.0.5.7"], "10.0.5.7/32"),
        ("primacy_prometheus_cidrs", ["prometheus.example.com"], "IPv4"),
    ],
)
def test_an_unknown_value_is_refused_with_what_to_write(name, typed, remedy):
    with pytest.raises(Refused) as refused:
        monitoring.check({name: typed})

    assert name in str(refused.value)
    assert remedy in str(refused.value)
