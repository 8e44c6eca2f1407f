"""Delete a cluster's lease so that no agent can claim it, and record which node keeps the data.

In the result, `removed` is the node that continues as a standalone server; `exists` and `holder` are of the
lease.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.controller import aws, program
from primacy_base.common.errors import Failure

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef

LEASE = "lease"
REMOVED = "removed"


def read(client: DynamoDBClient, table: str, cluster: str) -> dict[str, object]:
    """Return the current state, using consistent reads."""
    lease = _item(client, table, cluster, LEASE)
    removed = _item(client, table, cluster, REMOVED)
    return {
        "changed": False,
        "removed": removed.get("node", {}).get("S", ""),
        "exists": bool(lease),
        "holder": lease.get("holder_name", {}).get("S", ""),
    }


def retire(client: DynamoDBClient, table: str, cluster: str, node: str) -> dict[str, object]:
    """Delete the lease, if unchanged since it was read, and record the node, atomically. Raises Failure."""
    lease = _item(client, table, cluster, LEASE)
    state = read(client, table, cluster)
    if not lease and state["removed"] == node:
        return state

    if not lease:
        last = state["removed"] or "not recorded"
        raise Failure("LeaseMovedOn", f"{cluster} has no lease; its last primary is {last}, not {node}")
    if state["holder"] != node:
        raise Failure(
            "LeaseMovedOn", f"the lease of {cluster} is held by {state['holder'] or 'no node'}, not by {node}"
        )

    record: dict[str, AttributeValueTypeDef] = {
        "node": {"S": node},
        "system_identifier": lease["system_identifier"],
        "epoch": lease["epoch"],
    }
    client.transact_write_items(
        TransactItems=[
            {
                "Delete": {
                    "TableName": table,
                    "Key": _key(cluster, LEASE),
                    "ConditionExpression": "#t = :t",
                    "ExpressionAttributeNames": {"#t": "token"},
                    "ExpressionAttributeValues": {":t": lease["token"]},
                }
            },
            {"Put": {"TableName": table, "Item": {**_key(cluster, REMOVED), **record}}},
        ]
    )
    return {**read(client, table, cluster), "changed": True}


def _key(cluster: str, item: str) -> dict[str, AttributeValueTypeDef]:
    return {"cluster": {"S": cluster}, "item": {"S": item}}


def _item(client: DynamoDBClient, table: str, cluster: str, item: str) -> dict[str, AttributeValueTypeDef]:
    answer = client.get_item(TableName=table, Key=_key(cluster, item), ConsistentRead=True)
    return dict(answer.get("Item", {}))


def main(region: str, table: str, cluster: str, node: str = "") -> dict[str, object]:
    """Without a node, only read."""
    dynamodb = aws.client("dynamodb", region)
    try:
        return retire(dynamodb, table, cluster, node) if node else read(dynamodb, table, cluster)
    except dynamodb.exceptions.TransactionCanceledException as error:
        raise Failure("LeaseMovedOn", str(error)) from error


if __name__ == "__main__":
    program.run(main)
