"""The playbooks build, move, delete and rebuild a cluster's secrets with the documented permissions."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.roles.region import ROOT, PlayFailed, Region
from tests.unit.roles.test_permissions import checked, documented, grant, with_the_example

from primacy.controller.secret_store import directory

pytestmark = pytest.mark.playbook
PROVISION, MOVE, TEARDOWN = (
    ROOT / f"playbooks/{name}.yml" for name in ("provision", "move_secrets", "teardown")
)


def test_two_controllers_share_the_secrets_and_a_rebuild_after_teardown_gets_new_ones(
    lab: Lab, tmp_path: Path
) -> None:
    region = with_the_example(Region(lab, tmp_path))
    stored: dict[str, Any] = {"primacy_secrets": "secrets-manager", "primacy_secrets_parameters": ["app"]}
    stored["primacy_backup"] = False  # this region has no S3
    first, second = ({"primacy_secrets_dir": str(tmp_path / name)} for name in ("first", "second"))
    allowed = checked() | documented()["reading"] | documented()["teardown.yml"]

    grant(region, allowed - {"secretsmanager:PutSecretValue"})
    with pytest.raises(PlayFailed, match=r"(?s)RightMissing.*secretsmanager:PutSecretValue"):
        region.run(PROVISION, **stored, **first)
    assert region.asked("CreateKey", "CreateSecret") == []

    grant(region, allowed)
    region.run(PROVISION, **stored, **first)
    calls = [call["action"] for call in region.asked("CreateSecret", "ImportKeyPair")]
    assert calls[0] == "CreateSecret"
    region.run(MOVE, **stored, **second)
    before = directory.read(tmp_path / "first")
    assert directory.read(tmp_path / "second") == before
    with pytest.raises(PlayFailed, match="SecretsMoved"):
        region.run(PROVISION, **second)

    tagged = [
        {"Name": "attachment.device", "Values": ["/dev/sdf"]},
        {"Name": "tag:primacy:role", "Values": ["db"]},
    ]
    volumes = [one["VolumeId"] for one in region.ec2.describe_volumes(Filters=tagged)["Volumes"]]
    gone = {"teardown_confirm": "primacy", "teardown_final_snapshot": False, "teardown_data_volumes": volumes}
    region.run(TEARDOWN, **stored, **second, **gone, teardown_secrets=True)
    assert lab.client("secretsmanager").list_secrets()["SecretList"] == []

    region.run(PROVISION, **stored, **second)
    assert directory.read(tmp_path / "second")["ca.key"] != before["ca.key"]
    assert len(lab.client("secretsmanager").list_secrets()["SecretList"]) == 1
    assert [call["action"] for call in lab.api.region.history(10_000) if "Denied" in str(call["code"])] == []
