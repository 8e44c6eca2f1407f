"""The witness's DynamoDB table. Each cluster tags it, and the last one that leaves deletes it."""

from __future__ import annotations

from typing import Any

USER = "primacy:used-by:"
EACH_SECOND = {"Delay": 1, "MaxAttempts": 120}


def table_name(cluster: str, partner: str) -> str:
    """As `primacy_witness` in roles/primacy/defaults/main/derived.yml."""
    return "primacy-witness-" + ".".join(sorted((cluster, partner)))


def _users(dynamodb: Any, name: str) -> tuple[str, set[str]]:
    """Return the table's ARN, which is empty if it does not exist, and the clusters that use it."""
    try:
        arn = dynamodb.describe_table(TableName=name)["Table"]["TableArn"]
    except dynamodb.exceptions.ResourceNotFoundException:
        return "", set()
    keys = (tag["Key"] for tag in dynamodb.list_tags_of_resource(ResourceArn=arn)["Tags"])
    return arn, {key.removeprefix(USER) for key in keys if key.startswith(USER)}


def use(dynamodb: Any, cluster: str, partner: str) -> list[str]:
    """Create the table if it is missing, and tag it for this cluster. Returns its name if it changed."""
    name, tags = table_name(cluster, partner), [{"Key": USER + cluster, "Value": "true"}]
    arn, users = _users(dynamodb, name)
    if cluster in users:
        return []
    if arn:
        dynamodb.tag_resource(ResourceArn=arn, Tags=tags)
    else:
        dynamodb.create_table(
            TableName=name,
            BillingMode="PAY_PER_REQUEST",
            DeletionProtectionEnabled=True,
            AttributeDefinitions=[
                {"AttributeName": key, "AttributeType": "S"} for key in ("cluster", "item")
            ],
            KeySchema=[
                {"AttributeName": "cluster", "KeyType": "HASH"},
                {"AttributeName": "item", "KeyType": "RANGE"},
            ],
            Tags=tags,
        )
    dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig=EACH_SECOND)
    return [name]


def leave(dynamodb: Any, cluster: str, partner: str) -> list[str]:
    """Delete the table, unless the partner may still need it for its write permission (X1)."""
    name = table_name(cluster, partner)
    arn, users = _users(dynamodb, name)
    if not arn or users == {partner}:
        return []
    if partner in users:
        dynamodb.untag_resource(ResourceArn=arn, TagKeys=[USER + cluster])
    else:
        dynamodb.update_table(TableName=name, DeletionProtectionEnabled=False)
        dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig=EACH_SECOND)
        dynamodb.delete_table(TableName=name)
    return [name]
