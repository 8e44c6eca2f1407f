"""Every playbook refuses an inventory that would lock out the login in a secret."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.roles.region import ROOT, PlayFailed, Region
from tests.unit.secrets.controllers import Controller
from tests.unit.secrets.test_applications import ROTATING, rotate

pytestmark = pytest.mark.playbook
PLAYS = f"""
- import_playbook: {ROOT}/playbooks/internal/fetch_secrets.yml
- hosts: localhost
  gather_facts: false
  tasks:
    - assert: {{that: cluster_secrets__checked.result.ends_a_rotation}}
"""


def test_rotate_days_can_be_set_to_zero_but_not_removed(lab: Lab, first: Controller, tmp_path: Path) -> None:
    first.write({"system-identifier": "1\n"})
    first.step("store")
    first.step("publish", ROTATING)
    rotate(first, "app_a")
    region, role = Region(lab, tmp_path), {"name": "app", "password_file": "app"}
    (play := tmp_path / "play.yml").write_text(PLAYS)
    settings: dict[str, Any] = {"primacy_cluster": "main", "primacy_secrets": "secrets-manager"}
    settings |= {"primacy_secrets_dir": str(first.root)}

    with pytest.raises(PlayFailed, match="LoginInUse"):
        region.run(play, **settings, postgresql_roles=[role])
    region.run(play, **settings, postgresql_roles=[role | {"rotate_days": 0}])
