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
    - add_host: {{name: launched_later, ansible_connection: local}}
- hosts: launched_later
  gather_facts: false
  roles: [primacy]
  vars_files: [{ROOT}/roles/postgresql/defaults/main.yml, {ROOT}/roles/postgresql/vars/main.yml]
  tasks:
    - assert:
        that: (postgresql__all_roles | primacy.primacy.roles_declared)[0].logins == ['app_a', 'app_b']
"""


def test_rotate_days_that_is_removed_counts_as_zero(lab: Lab, first: Controller, tmp_path: Path) -> None:
    first.write({"system-identifier": "1\n"})
    first.step("store")
    first.step("publish", ROTATING)
    rotate(first, "app_a")
    region, role = Region(lab, tmp_path), {"name": "app", "password_file": "app"}
    (play := tmp_path / "play.yml").write_text(PLAYS)
    settings: dict[str, Any] = {"primacy_cluster": "main", "primacy_secrets": "secrets-manager"}
    settings |= {"primacy_secrets_dir": str(first.root)}

    assert "RotationEnding" in region.run(play, **settings, postgresql_roles=[role])
    assert "RotationEnding" not in region.run(play, **settings, postgresql_roles=[role | {"rotate_days": 0}])
    with pytest.raises(PlayFailed, match="LoginInUse"):
        region.run(play, **settings, postgresql_roles=[role | {"attributes": "NOLOGIN"}])
