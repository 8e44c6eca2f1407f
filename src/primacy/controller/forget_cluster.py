"""Delete one cluster's items from the lease table, and table and stack if no other cluster uses them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.common.ownership import Owner
from primacy.controller import aws, lease_table, program
from primacy.controller.aws import DENIED, Client, items, unless
from primacy.controller.ownership.guard import is_foreign

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef, UntagResourceInputTypeDef


def forget(client: Client, name: str, owner: Owner) -> dict[str, object]:
    """A cluster uses the table while it has its tag or any item in it; releases wrote no tags."""
    dynamodb, (table, stack), keys = client("dynamodb"), lease_table.find(client, name), []
    if is_foreign(table, owner):
        return {"changed": False, "items": 0, "table": "kept", "why": "Primacy did not create it"}
    if table:
        keys = _keys_of(dynamodb, name, owner.cluster)
        for key in keys:
            dynamodb.delete_item(TableName=name, Key=key)
        others = dynamodb.scan(TableName=name, Limit=1, ConsistentRead=True)
        if (users := owner.other_users(table.tags)) or others["Items"] or "LastEvaluatedKey" in others:
            changed = owner.uses(table.tags) and _untag(dynamodb, name, owner)
            why = f"it is still used by {', '.join(users) or 'other clusters'}"
            return {"changed": changed or bool(keys), "items": len(keys), "table": "kept", "why": why}
        dynamodb.update_table(TableName=name, DeletionProtectionEnabled=False)
        dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig={"Delay": 1})
        dynamodb.delete_table(TableName=name)
        dynamodb.get_waiter("table_not_exists").wait(TableName=name, WaiterConfig={"Delay": 1})
    if has_stack := stack is not None and not is_foreign(stack, owner):
        lease_table.delete_stack(client("cloudformation"), name)
    return {"changed": bool(table) or has_stack, "items": len(keys), "table": "gone"}


def _untag(dynamodb: DynamoDBClient, name: str, owner: Owner) -> bool:
    """A released controller's policy does not allow this; the tag then only keeps an empty table."""
    tag: UntagResourceInputTypeDef = {
        "ResourceArn": lease_table.table_tags(dynamodb, name)[0],
        "TagKeys": list(owner.user_tag()),
    }
    return unless(lambda: lease_table.once_idle(dynamodb.untag_resource, **tag), *DENIED) is not None


def _keys_of(dynamodb: DynamoDBClient, table: str, cluster: str) -> list[dict[str, AttributeValueTypeDef]]:
    """Return the keys in the cluster's partition, and in those of its later generations and its lock."""
    names = {"#c": "cluster", "#i": "item"}
    first = dynamodb.get_paginator("query").paginate(
        TableName=table,
        ConsistentRead=True,
        KeyConditionExpression="#c = :c",
        ExpressionAttributeNames=names,
        ExpressionAttributeValues={":c": {"S": cluster}},
        ProjectionExpression="#c, #i",
    )
    later = dynamodb.get_paginator("scan").paginate(
        TableName=table,
        ConsistentRead=True,
        FilterExpression="begins_with(#c, :c)",
        ExpressionAttributeNames=names,
        ExpressionAttributeValues={":c": {"S": f"{cluster}#"}},
        ProjectionExpression="#c, #i",
    )
    return items(first, lambda page: page.get("Items")) + items(later, lambda page: page.get("Items"))


def main(region: str, table: str, cluster: str) -> dict[str, object]:
    return forget(aws.clients(aws.session(region)), table, Owner(cluster, region))


if __name__ == "__main__":
    program.run(main)
