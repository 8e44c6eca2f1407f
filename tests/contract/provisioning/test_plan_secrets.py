"""`primacy plan` neither prints nor logs a value from Vault, also if it fails at the first check."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

from tests.contract.provisioning.newcomer import Newcomer
from tests.unit.ec2_lab.s3_lab import fresh_s3

pytestmark = pytest.mark.playbook


def write_vault(inventory: Path, **values: object) -> str:
    """Encrypt these variables, and return the password's file."""
    vault = VaultLib([("default", VaultSecret(b"open"))])
    (inventory / "group_vars/all/vault.yml").write_bytes(vault.encrypt(json.dumps(values)))
    password = inventory.with_name("password")
    password.write_text("open")
    return str(password)


def test_neither_a_resource_nor_a_refusal_shows_a_value_from_vault(tmp_path: Path) -> None:
    with fresh_s3(tmp_path) as s3:
        (tmp_path / "operator").mkdir()
        operator = Newcomer(
            s3.region, tmp_path / "operator", "--region=eu-central-1", "--alerts=a@example.com"
        )
        subscribers = ["sesame@example.com", "https://sesame.example.com/token"]
        password = write_vault(
            operator.inventory, primacy_sns_subscriptions=subscribers, vault_x="sesame's ü"
        )
        planned = operator.asks_for_a_plan("--vault-password-file", password)
        operator.edits(primacy_profile="{{ vault_x }}")
        refused = operator.asks_for_a_plan("--vault-password-file", password)

    assert (planned.returncode, refused.returncode) == (0, 1), planned.stderr
    log = Path(refused.stderr.split()[-1]).read_text()
    for text in (planned.stdout + planned.stderr, refused.stdout + refused.stderr):
        assert "(hidden)" in text
        assert "sesame" not in text
    assert "primacy_profile: '$REDACTED$'" in log  # Ansible's own word
    assert "sesame" not in log
