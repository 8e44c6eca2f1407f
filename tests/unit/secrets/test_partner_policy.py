"""A partner's nodes may read the logins of rotated roles, and no others while their names fit."""

from __future__ import annotations

from fnmatch import fnmatchcase
from pathlib import Path

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

TEMPLATE = Path(__file__).parents[3] / "roles/provision/templates/partner-policy.yml.j2"
SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:primacy/far/roles/{}-AbC123"


@pytest.mark.parametrize(
    ("count", "buckets", "is_named"), [(1, 0, True), (15, 0, True), (16, 0, False), (8, 8, False)]
)
def test_the_policy_names_the_rotated_roles_while_they_fit(count: int, buckets: int, is_named: bool) -> None:
    rotated, others = [f"app{number}" for number in range(count)], ["admin", "app0-admin", "my-app0"]
    variables = {
        "primacy_witness": {},
        "primacy_partner_backup": {},
        "primacy_pair": {"region": "eu-west-1", "cluster": "far"},
        "primacy_rotated_roles": [{"name": name} for name in rotated],
        "primacy_s3_import_buckets": [f"bucket{number}" for number in range(buckets)],
        "primacy_s3_export_buckets": [],
    }
    text = Templar(DataLoader(), variables).template(trust_as_template(TEMPLATE.read_text()))

    arns = yaml.safe_load(text)["Statement"][0]["Resource"]
    readable = [role for role in rotated + others if any(fnmatchcase(SECRET.format(role), a) for a in arns)]
    assert readable == rotated + ([] if is_named else others)
