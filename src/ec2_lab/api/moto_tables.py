"""DynamoDB table properties that moto and its CloudFormation ignore.

Simulated:
- [documented] a stack sets a table's point-in-time recovery and deletion protection, and changes both in
  place <CloudFormation template reference: AWS::DynamoDB::Table>
- [documented] a stack's tags are also set on its table <CloudFormation API: CreateStack>
- [documented] tagging a table replaces the value of a key that it has <DynamoDB API: TagResource>
"""

from __future__ import annotations

from typing import Any

import yaml
from moto.cloudformation.models import cloudformation_backends
from moto.dynamodb.models import DynamoDBBackend, dynamodb_backends
from moto.dynamodb.models.table import Table

from ec2_lab.api import ACCOUNT, current_region, tags
from ec2_lab.api.calls import Call


def apply() -> None:
    """Patch moto. Idempotent."""
    table: Any = Table
    if hasattr(table, "amended"):
        return
    moto_create = table.create_from_cloudformation_json

    def create(name: str, template: dict[str, Any], account: str, region: str, **more: Any) -> Any:
        return _set(moto_create(name, template, account, region, **more), template, account, region)

    table.create_from_cloudformation_json = staticmethod(create)
    table.update_from_cloudformation_json = staticmethod(_update)
    table.amended = True
    backend: Any = DynamoDBBackend
    backend.tag_resource = _tag_resource


def declared(call: Call) -> list[str]:
    """Return the names of the tables in the template of a CreateStack."""
    template = yaml.load(call.params.get("TemplateBody") or "{}", yaml.BaseLoader)  # noqa: S506 - only text
    given = {
        name: call.params.get(key.replace("ParameterKey", "ParameterValue"), "")
        for key, name in call.params.items()
        if key.endswith(".ParameterKey")
    }
    names = (
        one.get("Properties", {}).get("TableName", logical)
        for logical, one in template.get("Resources", {}).items()
        if one.get("Type") == "AWS::DynamoDB::Table"
    )
    return [
        given.get(name.get("Ref", ""), "") if isinstance(name, dict) else given.get(name, name)
        for name in names
    ]


def pass_tags_on() -> None:
    """Give each stack's tables its tags, and remove those that the stack no longer has."""
    for stack in cloudformation_backends[ACCOUNT][current_region()].stacks.values():
        table: Any
        for table in stack.resource_map._parsed_resources.values():
            before = getattr(table, "stack_tags", {})
            if isinstance(table, Table) and before != (now := tags.plain(stack.tags)):
                kept = {key: value for key, value in tags.plain(table.tags).items() if key not in before}
                vars(table).update(tags=_listed(kept | now), stack_tags=now)


def _tag_resource(self: Any, arn: str, added: Any) -> None:
    for table in self.tables.values():
        if table.table_arn == arn:
            table.tags = _listed(tags.plain(table.tags) | tags.plain(added))


def _listed(given: dict[str, str]) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in given.items()]


def _update(
    *,
    original_resource: Any,
    cloudformation_json: dict[str, Any],
    account_id: str,
    region_name: str,
    **_: Any,
) -> Any:
    return _set(original_resource, cloudformation_json, account_id, region_name)


def _set(table: Any, template: dict[str, Any], account: str, region: str) -> Any:
    wanted = template["Properties"]
    recovery = wanted.get("PointInTimeRecoverySpecification", {"PointInTimeRecoveryEnabled": False})
    dynamodb_backends[account][region].update_continuous_backups(table.name, dict(recovery))
    table.deletion_protection_enabled = wanted.get("DeletionProtectionEnabled", False)
    return table
