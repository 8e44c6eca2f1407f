"""Delete one cluster's items from the lease table, and table and stack if no other cluster uses them.

Usage: forget_cluster.py REGION TABLE CLUSTER. Prints {"changed", "items", "table": "kept" | "gone"}, and
`why` a table is kept.
"""

from __future__ import annotations

import json
import sys
from typing import Any

from primacy.common.ownership import Owner
from primacy.controller import lease_table
from primacy.controller.ownership.guard import DENIED, Client, clients, is_foreign, unless


def forget(client: Client, name: str, owner: Owner) -> dict[str, object]:
    """A cluster uses the table while it has its tag or any item in it; releases wrote no tags."""
    dynamodb, (table, stack), items = client("dynamodb"), lease_table.find(client, name), []
    if is_foreign(table, owner):
        return {"changed": False, "items": 0, "table": "kept", "why": "Primacy did not create it"}
    if table:
        items = _keys_of(dynamodb, name, owner.cluster)
        items += _keys_of_later_generations(dynamodb, name, owner.cluster)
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


def _keys_of(client: Any, table: str, cluster: str) -> list[dict[str, Any]]:
    pages = client.get_paginator("query").paginate(
        TableName=table,
        ConsistentRead=True,
        KeyConditionExpression="#c = :c",
        ExpressionAttributeNames={"#c": "cluster", "#i": "item"},
        ExpressionAttributeValues={":c": {"S": cluster}},
        ProjectionExpression="#c, #i",
    )
    return [item for page in pages for item in page["Items"]]


def _keys_of_later_generations(client: Any, table: str, cluster: str) -> list[dict[str, Any]]:
    pages = client.get_paginator("scan").paginate(
        TableName=table,
        ConsistentRead=True,
        FilterExpression="begins_with(#c, :c)",
        ExpressionAttributeNames={"#c": "cluster", "#i": "item"},
        ExpressionAttributeValues={":c": {"S": f"{cluster}#"}},
        ProjectionExpression="#c, #i",
    )
    return [item for page in pages for item in page["Items"]]


if __name__ == "__main__":
    region, table_name, cluster_name = sys.argv[1:]
    leaving = Owner(cluster_name, region)
    print(json.dumps(forget(clients(leaving), table_name, leaving)))
