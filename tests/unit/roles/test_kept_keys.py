"""A teardown keeps the cluster's KMS keys, and says so."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from tests.unit.roles.region import ROOT, empty_region

from primacy.controller.ownership import keys
from primacy_base.common.ownership import Owner

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

PLAY = """
- hosts: localhost
  gather_facts: false
  module_defaults: {group/aws: {region: "{{ primacy_region }}"}}
  roles: [teardown]
"""


def test_teardown_names_the_key_that_it_keeps(tmp_path: Path) -> None:
    settings = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text())
    settings |= {"primacy_kms_key": "create", "primacy_secrets_dir": str(tmp_path), "primacy_cluster": "shop"}
    (tmp_path / "play.yml").write_text(PLAY)
    with empty_region(tmp_path) as region:
        kms, key = region.lab.client("kms"), keys.for_volumes("shop")
        keys.create(kms, Owner("shop", "eu-central-1"), key, '{"Statement": []}')

        output = region.run(tmp_path / "play.yml", **settings, teardown_confirm="shop")

        assert f"The KMS key {key.alias}." in " ".join(output.partition("These remain of shop")[2].split())
        assert kms.describe_key(KeyId=key.alias)["KeyMetadata"]["KeyState"] == "Enabled"
