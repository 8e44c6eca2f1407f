"""The cluster's own key is made once; what its policy says later is its owner's."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from tests.unit.roles.region import empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]


def test_an_edited_key_policy_is_kept(tmp_path: Path) -> None:
    with empty_region(tmp_path) as region:
        region.play("provision", "before", "services")
        kms = region.lab.client("kms")
        key = kms.describe_key(KeyId="alias/primacy-primacy")["KeyMetadata"]["KeyId"]
        policy = json.loads(kms.get_key_policy(KeyId=key, PolicyName="default")["Policy"])
        policy["Statement"][0]["Principal"]["AWS"] = ["arn:aws:iam::210987654321:root"]
        kms.put_key_policy(KeyId=key, PolicyName="default", Policy=json.dumps(policy))

        changed = region.play("provision", "before", "services")

        assert changed == 0
        assert json.loads(kms.get_key_policy(KeyId=key, PolicyName="default")["Policy"]) == policy
