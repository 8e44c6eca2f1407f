"""A partner's nodes may read the logins of rotated roles, and no others."""

from __future__ import annotations

from fnmatch import fnmatchcase
from pathlib import Path

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

TEMPLATE = Path(__file__).parents[3] / "roles/provision/templates/partner-policy.yml.j2"
SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:primacy/far/roles/{}-AbC123"


@pytest.mark.parametrize("count", [1, 10, 11, 25])
def test_only_the_secrets_of_rotated_roles_can_be_read(count: int) -> None:
    rotated = [f"app{number}" for number in range(count)]
    variables = {
        "primacy_witness": {},
        "primacy_partner_backup": {},
        "primacy_pair": {"region": "eu-west-1", "cluster": "far"},
        "primacy_rotated_roles": [{"name": name} for name in rotated],
    }
    text = Templar(DataLoader(), variables).template(trust_as_template(TEMPLATE.read_text()))

    read, decrypt = yaml.safe_load(text)["Statement"]
    needed = (read["Resource"], decrypt["Condition"]["StringLike"]["kms:EncryptionContext:SecretARN"])
    readable = [
        role
        for role in (*rotated, "admin", "app0-admin", "my-app0")
        if all(any(fnmatchcase(SECRET.format(role), arn) for arn in arns) for arns in needed)
    ]
    assert readable == rotated
    assert sum(len(arn) for arns in needed for arn in arns) < 1000
