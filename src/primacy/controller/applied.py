"""Record which inventory and release site.yml has last applied, to tell later whether it would change more.

The record also lists the inventories that any run has written, so that an outdated one can be told from a new
one. It has digests only. Its partition is `CLUSTER#applied`, which `forget_cluster` deletes.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, program
from primacy_base.common.errors import Failure
from primacy_base.inventory import definitions
from primacy_base.receipts import inputs

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef

COLLECTION = Path(__file__).resolve().parents[3]  # a playbook runs the collection's copy of this module
KEPT_INVENTORIES = 500
# The starts of the names that say when and where to replace a host, and how to reach one.
IGNORED = (
    "ansible_",
    "primacy_auto_replace",
    "primacy_avoid_azs",
    "primacy_maintenance_window",
    "primacy_secrets_dir",
    "primacy_ssh_cidrs",
    "primacy_ssh_jump_args",
)


def record(
    dynamodb: DynamoDBClient, table: str, cluster: str, sources: Sequence[str], *, is_complete: bool = True
) -> None:
    """Record a run, under the playbook lock. One that is not complete only supersedes other inventories."""
    attributes = _attributes(_read(dynamodb, table, cluster), sources, is_complete=is_complete)
    dynamodb.update_item(
        TableName=table,
        Key=_key(cluster),
        UpdateExpression="SET " + ", ".join(f"{name} = :{name}" for name in attributes),
        ExpressionAttributeValues={f":{name}": {"S": json.dumps(one)} for name, one in attributes.items()},
    )


def is_recorded(
    dynamodb: DynamoDBClient, table: str, cluster: str, sources: Sequence[str], *, is_complete: bool
) -> bool:
    """True if `record` would change nothing."""
    recorded = _read(dynamodb, table, cluster)
    return recorded | _attributes(recorded, sources, is_complete=is_complete) == recorded


def _attributes(
    recorded: Mapping[str, Any], sources: Sequence[str], *, is_complete: bool
) -> dict[str, object]:
    inventory = inventory_digest(sources)
    earlier = [one for one in _inventories(recorded) if one != inventory]
    attributes: dict[str, object] = {"inventories_json": [*earlier, inventory][-KEPT_INVENTORIES:]}
    if is_complete:
        attributes["digests_json"] = _digests(sources, COLLECTION)
    return attributes


def is_superseded(dynamodb: DynamoDBClient, table: str, cluster: str, sources: Sequence[str]) -> bool:
    """True if this inventory was applied once, and another one since."""
    return inventory_digest(sources) in _inventories(_read(dynamodb, table, cluster))[:-1]


def last_inventory(dynamodb: DynamoDBClient, table: str, cluster: str) -> str:
    """Return the digest of the inventory that was applied last, wholly or in part; "" if none is recorded."""
    return "".join(_inventories(_read(dynamodb, table, cluster))[-1:])


def pending(
    dynamodb: DynamoDBClient, table: str, cluster: str, sources: Sequence[str], collection: Path
) -> list[str]:
    """Return which of `inventory` and `release` are not known to be applied."""
    recorded = _read(dynamodb, table, cluster).get("digests_json", {})
    return [name for name, digest in _digests(sources, collection).items() if recorded.get(name) != digest]


def _read(dynamodb: DynamoDBClient, table: str, cluster: str) -> dict[str, Any]:
    item = dynamodb.get_item(TableName=table, Key=_key(cluster), ConsistentRead=True).get("Item", {})
    return {name: json.loads(value["S"]) for name, value in item.items() if name.endswith("_json")}


def _inventories(recorded: Mapping[str, Any]) -> list[str]:
    """Return the digests in the order of their last use. Releases up to 0.3.0 kept only one."""
    if "inventories_json" in recorded:
        return list(recorded["inventories_json"])
    return [recorded["digests_json"]["inventory"]] if "digests_json" in recorded else []


def _key(cluster: str) -> dict[str, AttributeValueTypeDef]:
    return {"cluster": {"S": f"{cluster}#applied"}, "item": {"S": "applied"}}


def _digests(sources: Sequence[str], collection: Path) -> dict[str, str]:
    """Return digests that are the same on every controller."""
    return {"inventory": inventory_digest(sources), "release": inputs.release(collection)}


def inventory_digest(sources: Sequence[str]) -> str:
    return _digest(text.encode() for text in sorted(_variables(sources)))


def _digest(parts: Iterable[bytes]) -> str:
    return hashlib.sha256(b"\0".join(parts)).hexdigest()


def _variables(sources: Sequence[str]) -> Iterator[str]:
    """Yield each variable without its layout and comments, and each encrypted file whole."""
    for file in definitions.plain_files(sources):
        if file.path.is_file() and file.path.read_bytes().startswith(b"$ANSIBLE_VAULT"):
            yield file.path.read_text()
        for name, value in file.values.items():
            if not name.startswith(IGNORED):
                yield json.dumps([file.entity, name, value], sort_keys=True)


def main(
    region: str,
    table: str,
    cluster: str,
    sources: Sequence[str],
    *,
    is_needed: bool,
    is_complete: bool,
    dry: bool = False,
) -> dict[str, object]:
    """A run that has made its changes succeeds, also if it cannot record them.

    The record is no change of the cluster. With `dry`, the answer has `is_due` if it is outdated.
    """
    if dry:
        dynamodb = aws.client("dynamodb", region, aws.BRIEF)
        is_due = not is_recorded(dynamodb, table, cluster, sources, is_complete=is_complete)
        return {"changed": False, "is_due": True} if is_due else {"changed": False}
    try:
        record(aws.client("dynamodb", region, aws.BRIEF), table, cluster, sources, is_complete=is_complete)
    except aws.ERRORS as error:
        if is_needed:
            hint = "repeat the command, or `primacy maintain` may replace hosts only in its window."
            program.warn(Failure("AwsCallFailed", f"this run was not recorded in {table}: {error}.", hint))
    return {"changed": False}


if __name__ == "__main__":
    program.run(main)
