"""Delete one cluster's items from the lease table, and table and stack if no other cluster uses them."""

from __future__ import annotations

from typing import Any

from primacy.common.ownership import Owner
from primacy.controller import aws, lease_table, program
from primacy.controller.aws import DENIED, Client, search, unless
from primacy.controller.ownership.guard import is_foreign


def forget(client: Client, name: str, owner: Owner) -> dict[str, object]:
    """A cluster uses the table while it has its tag or any item in it; releases wrote no tags."""
    dynamodb, (table, stack), items = client("dynamodb"), lease_table.find(client, name), []
    if is_foreign(table, owner):
        return {"changed": False, "items": 0, "table": "kept", "why": "Primacy did not create it"}
    if table:
        items = _keys_of(dynamodb, name, owner.cluster)
        for key in items:
            dynamodb.delete_item(TableName=name, Key=key)
        others = dynamodb.scan(TableName=name, Limit=1, ConsistentRead=True)
        if (users := owner.other_users(table.tags)) or others["Items"] or "LastEvaluatedKey" in others:
            changed = owner.uses(table.tags) and _untag(dynamodb, name, owner)
            why = f"it is still used by {', '.join(users) or 'other clusters'}"
            return {"changed": changed or bool(items), "items": len(items), "table": "kept", "why": why}
        dynamodb.update_table(TableName=name, DeletionProtectionEnabled=False)
        dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig={"Delay": 1})
        dynamodb.delete_table(TableName=name)
        dynamodb.get_waiter("table_not_exists").wait(TableName=name, WaiterConfig={"Delay": 1})
    if has_stack := stack is not None and not is_foreign(stack, owner):
        lease_table.delete_stack(client("cloudformation"), name)
    return {"changed": bool(table) or has_stack, "items": len(items), "table": "gone"}


def _untag(dynamodb: Any, name: str, owner: Owner) -> bool:
    """A released controller's policy does not allow this; the tag then only keeps an empty table."""
    tag = {"ResourceArn": lease_table.table_tags(dynamodb, name)[0], "TagKeys": list(owner.user_tag())}
    return unless(lambda: lease_table.once_idle(dynamodb.untag_resource, **tag), *DENIED) is not None


def _keys_of(dynamodb: Any, table: str, cluster: str) -> list[dict[str, Any]]:
    """Return the keys in the cluster's partition, and in those of its later generations and its lock."""

    def keys(operation: str, partition: str, **condition: str) -> list[dict[str, Any]]:
        return search(
            dynamodb,
            operation,
            "Items",
            TableName=table,
            ConsistentRead=True,
            ExpressionAttributeNames={"#c": "cluster", "#i": "item"},
            ExpressionAttributeValues={":c": {"S": partition}},
            ProjectionExpression="#c, #i",
            **condition,
        )

    first = keys("query", cluster, KeyConditionExpression="#c = :c")
    return first + keys("scan", f"{cluster}#", FilterExpression="begins_with(#c, :c)")


def main(region: str, table: str, cluster: str) -> dict[str, object]:
    return forget(aws.clients(aws.session(region)), table, Owner(cluster, region))


if __name__ == "__main__":
    program.run(main)
