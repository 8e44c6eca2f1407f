"""`primacy iam-policy` lets the controller delete no backup, and names the settings that have no effect."""

import json
from unittest.mock import Mock

import pytest
from botocore.exceptions import ClientError
from click.testing import CliRunner

from ec2_lab.api.policies import Decision, Request, decide
from primacy.cli.main import main
from primacy.controller.backup_catch_up import PROBE, TRACES, CatchUp, Target
from primacy.controller.preflight import controller_policy

BUCKET = "arn:aws:s3:::primacy-shop-123456789012-eu-central-1"


@pytest.mark.guard
@pytest.mark.parametrize("copy_region", ["", "eu-west-1"])  # a former copy leaves its traces too
@pytest.mark.parametrize("action", ["s3:DeleteObject", "s3:DeleteObjectVersion"])
def test_the_controller_may_delete_its_test_object_and_receipt_but_no_backup(action, copy_region):
    settings = {"primacy_cluster": "shop", "primacy_region": "eu-central-1", "primacy_backup": True}
    settings["primacy_backup_copy_region"] = copy_region
    statements = controller_policy.build(controller_policy.Settings(settings))["Statement"]

    def may_delete(key):
        return decide(statements, Request(action, f"{BUCKET}/{key}", {})) is Decision.ALLOWED

    keys = (*TRACES, "primacy/backup/shop/backup.info", f"{PROBE}/x")
    assert tuple(filter(may_delete, keys)) == TRACES


@pytest.mark.parametrize(("written", "has_bucket"), [({}, True), ({"primacy_backup": False}, False)])
def test_the_policy_covers_backups_unless_the_inventory_turns_them_off(written, has_bucket):
    settings = controller_policy.Settings(
        {"primacy_cluster": "shop", "primacy_region": "eu-central-1"} | written
    )

    decision = decide(controller_policy.build(settings)["Statement"], Request("s3:CreateBucket", BUCKET, {}))

    assert (decision is Decision.ALLOWED) == has_bucket


def test_a_controller_that_may_not_delete_the_test_object_warns_and_continues(monkeypatch):
    s3, warn = Mock(), Mock()
    s3.head_object.return_value = {"ReplicationStatus": "COMPLETED"}
    s3.delete_object.side_effect = ClientError({"Error": {"Code": "AccessDenied"}}, "DeleteObject")
    monkeypatch.setattr("primacy.controller.program.warn", warn)

    CatchUp(s3, "own", Mock(), Target("copy"))._await_replication()

    assert f"may not delete {PROBE}" in str(warn.call_args.args[0])


@pytest.mark.playbook
def test_a_misspelt_setting_is_reported_on_standard_error(tmp_path):
    settings = {"primacy_cluster": "shop", "primacy_region": "eu-central-1", "primacy_bakup": True}
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars/all.yml").write_text(json.dumps(settings | {"my_own": 1}))

    done = CliRunner().invoke(main, ["-i", str(tmp_path), "iam-policy", "--part", "1"])

    assert (done.exit_code, "Statement" in json.loads(done.stdout)) == (0, True)
    assert done.stderr.splitlines() == [
        f"primacy: {tmp_path}/group_vars/all.yml:1: Nothing reads the variable primacy_bakup. HINT: did you"
        " mean primacy_backup?"
    ]
