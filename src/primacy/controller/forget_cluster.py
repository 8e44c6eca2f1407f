"""Delete one cluster's items from the lease table, and table and stack if no other cluster uses them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.controller import aws, lease_table, program
from primacy.controller.aws import DENIED, Client, items, unless
from primacy.controller.ownership.guard import is_foreign
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef, UntagResourceInputTypeDef


def forget(client: Client, name: str, owner: Owner) -> dict[str, object]:
    """Delete the cluster's items first, so that whatever is left in the table shows another user."""
    dynamodb = client("dynamodb")
    table, stack = lease_table.find(client, name)
    if is_foreign(table, owner):
        return {"changed": False, "items": 0, "table": "kept", "why": "Primacy did not create it"}

    deleted_items = 0
    if table:
        deleted_items = _delete_items(dynamodb, name, owner.cluster)

        # Releases wrote no tags, so an item counts as a use too.
        has_items = _has_items(dynamodb, name)
        users = owner.other_users(table.tags)
        if users or has_items:
            is_untagged = owner.uses(table.tags) and _untag(dynamodb, name, owner)
            changed = is_untagged or deleted_items > 0
            why = f"it is still used by {', '.join(users) or 'other clusters'}"
            return {"changed": changed, "items": deleted_items, "table": "kept", "why": why}

        _delete_table(dynamodb, name)

    has_stack = stack is not None and not is_foreign(stack, owner)
    if has_stack:
        lease_table.delete_stack(client("cloudformation"), name)
    return {"changed": bool(table) or has_stack, "items": deleted_items, "table": "gone"}


def _delete_items(dynamodb: DynamoDBClient, table: str, cluster: str) -> int:
    keys = _keys_of(dynamodb, table, cluster)
    for key in keys:
        dynamodb.delete_item(TableName=table, Key=key)
    return len(keys)


def _has_items(dynamodb: DynamoDBClient, table: str) -> bool:
    page = dynamodb.scan(TableName=table, Limit=1, ConsistentRead=True)
    return bool(page["Items"]) or "LastEvaluatedKey" in page


def _delete_table(dynamodb: DynamoDBClient, table: str) -> None:
    dynamodb.update_table(TableName=table, DeletionProtectionEnabled=False)
    dynamodb.get_waiter("table_exists").wait(TableName=table, WaiterConfig={"Delay": 1})
    dynamodb.delete_table(TableName=table)
    dynamodb.get_waiter("table_not_exists").wait(TableName=table, WaiterConfig={"Delay": 1})


def _untag(dynamodb: DynamoDBClient, name: str, owner: Owner) -> bool:
    """Remove the cluster's tag. False if a released policy forbids that; it only keeps an empty table."""
    tag: UntagResourceInputTypeDef = {
        "ResourceArn": lease_table.table_tags(dynamodb, name)[0],
        "TagKeys": list(owner.user_tag()),
    }
    return unless(lambda: lease_table.once_idle(dynamodb.untag_resource, **tag), *DENIED) is not None


def _keys_of(dynamodb: DynamoDBClient, table: str, cluster: str) -> list[dict[str, AttributeValueTypeDef]]:
    """Return the keys in the cluster's partition, and in those of its later generations and its lock."""
    names = {"#c": "cluster", "#i": "item"}
    own_pages = dynamodb.get_paginator("query").paginate(
        TableName=table,
        ConsistentRead=True,
        KeyConditionExpression="#c = :c",
        ExpressionAttributeNames=names,
        ExpressionAttributeValues={":c": {"S": cluster}},
        ProjectionExpression="#c, #i",
    )

    # No cluster's name has a `#`, so `shop#` matches nothing of shop-eu.
    suffixed_pages = dynamodb.get_paginator("scan").paginate(
        TableName=table,
        ConsistentRead=True,
        FilterExpression="begins_with(#c, :c)",
        ExpressionAttributeNames=names,
        ExpressionAttributeValues={":c": {"S": f"{cluster}#"}},
        ProjectionExpression="#c, #i",
    )

    own_keys = items(own_pages, lambda page: page.get("Items"))
    suffixed_keys = items(suffixed_pages, lambda page: page.get("Items"))
    return own_keys + suffixed_keys


def main(region: str, table: str, cluster: str) -> dict[str, object]:
    return forget(aws.clients(aws.session(region)), table, Owner(cluster, region))


if __name__ == "__main__":
    program.run(main)
