"""The witness's DynamoDB table. Each cluster tags it, and the last one that leaves deletes it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.controller.lease_table import once_idle, table_tags
from primacy.controller.ownership.guard import is_foreign, refuse_foreign
from primacy_base.common.ownership import RELEASED_USER, USER, Owner, Resource, Tags, tag_list

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import WaiterConfigTypeDef

EACH_SECOND: WaiterConfigTypeDef = {"Delay": 1, "MaxAttempts": 120}


def table_name(cluster: str, partner: str) -> str:
    """As `primacy_witness` in roles/primacy/defaults/main/derived.yml."""
    return "primacy-witness-" + ".".join(sorted((cluster, partner)))


def find(
    dynamodb: DynamoDBClient, owner: Owner, partner: Owner, *, is_new_pair: bool = False
) -> Resource | None:
    """Only the pair may share it: a pair of the same names in other regions would share its term (X1).

    A release recorded no regions, so its table is foreign to a new pair.
    """
    name = table_name(owner.cluster, partner.cluster)
    arn, tags = table_tags(dynamodb, name)
    users = {key: value for key, value in tags.items() if key.startswith(USER)}
    is_of_pair = all(owner.uses({key: users[key]}) or partner.uses({key: users[key]}) for key in users)
    is_unproven = is_new_pair and set(users.values()) == {RELEASED_USER}

    def add_tags(missing: Tags) -> None:
        once_idle(dynamodb.tag_resource, ResourceArn=arn, Tags=tag_list(missing))

    remedy = "choose another primacy_witness_region, or another name for one of the two clusters."
    may_be_shared = is_of_pair and not is_unproven
    return Resource("DynamoDB table", name, tags, add_tags, remedy, may_be_shared) if arn else None


def use(dynamodb: DynamoDBClient, owner: Owner, partner: Owner) -> list[str]:
    """Create the table if it is missing, and tag it. Returns its name if it changed. Raises Taken."""
    name = table_name(owner.cluster, partner.cluster)
    table = find(dynamodb, owner, partner)
    refuse_foreign(owner, table)

    if table:
        wanted = {**owner.custom_tags, **table.tags, **owner.user_tag()}
        if wanted == table.tags:
            return []
        table.add_tags({key: value for key, value in wanted.items() if table.tags.get(key) != value})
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
            Tags=tag_list(owner.shared_tags()),
        )
    dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig=EACH_SECOND)
    return [name]


def leave(dynamodb: DynamoDBClient, owner: Owner, partner: Owner) -> list[str]:
    """Delete the table, unless the partner may still need it for its write permission (X1)."""
    table = find(dynamodb, owner, partner)
    if table is None or is_foreign(table, owner) or not owner.uses(table.tags):
        return []

    if owner.other_users(table.tags):
        arn, _ = table_tags(dynamodb, table.name)
        once_idle(dynamodb.untag_resource, ResourceArn=arn, TagKeys=list(owner.user_tag()))
    else:
        dynamodb.update_table(TableName=table.name, DeletionProtectionEnabled=False)
        dynamodb.get_waiter("table_exists").wait(TableName=table.name, WaiterConfig=EACH_SECOND)
        dynamodb.delete_table(TableName=table.name)
    return [table.name]
