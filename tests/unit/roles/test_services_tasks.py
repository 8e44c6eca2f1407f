"""The tasks for the lease table, the volumes' key and the backups, from provisioning to teardown."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.roles.region import Region

from primacy_base.common.ownership import tags_from

pytestmark = pytest.mark.playbook

WISH = {
    "primacy_backup": True,
    "primacy_backup_copy_region": "eu-west-1",
    "primacy_kms_key": "create",
    "primacy_iam_prefix": "west",
    "primacy_tags": {"team": "payments"},
    "teardown_left": {"volumes": []},
}


def test_everything_is_tagged_and_teardown_keeps_only_the_key_and_the_backup_copy(tmp_path: Path) -> None:
    with fresh_s3(tmp_path) as s3:
        region, client = Region(s3.region, tmp_path), s3.region.client

        region.play("provision", "before", "services", **WISH)

        role = client("iam").get_role(RoleName="west-backup-copy")["Role"]
        assert tags_from(role["Tags"])["team"] == "payments"
        assert region.play("ownership", **WISH) == 0

        region.play("teardown", "rights", "backup", "store", **WISH)

        assert [one["Name"].rpartition("-")[2] for one in client("s3").list_buckets()["Buckets"]] == ["copy"]
        assert (client("iam").list_roles()["Roles"], client("dynamodb").list_tables()["TableNames"]) == (
            [],
            [],
        )
