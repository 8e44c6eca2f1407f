"""CloudFormation change sets, as Ansible's check mode requests them."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab

TEMPLATE = (Path(__file__).parents[3] / "roles/provision/files/store.yml").read_text()


def change_set(lab: Lab, table: str) -> dict[str, Any]:
    """A change set without a type, for the stack `store` that created the table `primacy`."""
    client = lab.client("cloudformation")
    asked = {"StackName": "store", "TemplateBody": TEMPLATE}
    client.create_stack(**asked, Parameters=[{"ParameterKey": "TableName", "ParameterValue": "primacy"}])
    made = client.create_change_set(
        **asked, ChangeSetName="check", Parameters=[{"ParameterKey": "TableName", "ParameterValue": table}]
    )
    told: dict[str, Any] = client.describe_change_set(ChangeSetName=made["Id"])
    assert [stack["StackStatus"] for stack in client.describe_stacks()["Stacks"]] == ["CREATE_COMPLETE"]
    return told


@pytest.mark.parametrize(("table", "status"), [("primacy", "FAILED"), ("another", "CREATE_COMPLETE")])
def test_a_change_set_fails_when_it_would_change_nothing(lab: Lab, table: str, status: str) -> None:
    told = change_set(lab, table)

    assert told["Status"] == status
    assert ("didn't contain changes" in told.get("StatusReason", "")) == (status == "FAILED")


def test_a_changed_template_protects_the_table_in_place(lab: Lab) -> None:
    stacks, tables = lab.client("cloudformation"), lab.client("dynamodb")
    asked = {"StackName": "store", "Parameters": [{"ParameterKey": "TableName", "ParameterValue": "primacy"}]}
    guards = [line for line in TEMPLATE.splitlines(True) if "Protection" in line or "PointInTime" in line]
    bare = "".join(line for line in TEMPLATE.splitlines(True) if line not in guards)
    assert len(guards) == 2
    stacks.create_stack(**asked, TemplateBody=bare)
    lease = {"cluster": {"S": "primacy"}, "item": {"S": "lease"}}
    tables.put_item(TableName="primacy", Item=lease)

    stacks.update_stack(**asked, TemplateBody=TEMPLATE)

    assert tables.get_item(TableName="primacy", Key=lease)["Item"] == lease
    assert tables.describe_table(TableName="primacy")["Table"]["DeletionProtectionEnabled"] is True
    backups = tables.describe_continuous_backups(TableName="primacy")["ContinuousBackupsDescription"]
    assert backups["PointInTimeRecoveryDescription"]["PointInTimeRecoveryStatus"] == "ENABLED"
