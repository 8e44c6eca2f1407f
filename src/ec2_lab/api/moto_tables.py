"""DynamoDB table properties that moto's CloudFormation ignores.

Simulated:
- [documented] a stack sets a table's point-in-time recovery and deletion protection, and changes both in
  place <CloudFormation template reference: AWS::DynamoDB::Table>
"""

from __future__ import annotations

from typing import Any

from moto.dynamodb.models import dynamodb_backends
from moto.dynamodb.models.table import Table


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
