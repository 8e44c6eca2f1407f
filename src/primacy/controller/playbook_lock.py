"""The item in the lease table that lets one playbook at a time change a cluster.

It has a partition of its own, `CLUSTER#playbook`, which no agent reads and `forget_cluster` deletes.
Its times are DynamoDB's, from the header Date, so the controllers' clocks need not agree.
"""

from __future__ import annotations

import time
from dataclasses import asdict, dataclass, fields
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING

from primacy.controller.aws import unless
from primacy_base.common import processes

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef, DeleteItemInputTypeDef

TTL_S = 60


@dataclass(frozen=True, slots=True)
class Run:
    """One ansible-playbook process."""

    user: str
    host: str
    playbook: str
    scope: str  # processes.scope
    process: str  # processes.name


@dataclass(frozen=True, slots=True)
class Seen:
    """The lock at DynamoDB's time `now`, in seconds since 1970."""

    now: int
    holder: Run | None = None
    since: int = 0
    expires: int = 0

    def excludes(self, run: Run) -> bool:
        """On the holder's own controller its process decides, and elsewhere the expiry."""
        if self.holder is None or self.holder == run:
            return False
        if self.holder.scope == run.scope:
            return processes.is_running(self.holder.process)
        return self.now < self.expires


@dataclass(frozen=True, slots=True)
class Lock:
    """Every method raises ClientError or BotoCoreError if DynamoDB refuses or does not answer."""

    dynamodb: DynamoDBClient
    table: str
    cluster: str
    run: Run

    def take(self) -> Seen | None:
        """Take the lock and return None, or return the lock of the run that has it."""
        while not (seen := self.read()).excludes(self.run):
            if self._replace(seen):
                return None
        return seen

    def renew(self) -> Seen | None:
        """Extend the lock and return None, or return what has replaced it.

        An expired lock that is still this run's is extended, because no other run has begun meanwhile.
        """
        while (seen := self.read()).holder == self.run:
            if self._replace(seen):
                return None
        return seen

    def release(self) -> None:
        """Delete the lock if it is this run's."""
        self._if_unchanged({"scope": self.run.scope, "process": self.run.process}, {})

    def read(self) -> Seen:
        answer = self.dynamodb.get_item(TableName=self.table, Key=lock_key(self.cluster), ConsistentRead=True)
        date = answer["ResponseMetadata"]["HTTPHeaders"].get("date", "")
        now = int(parsedate_to_datetime(date).timestamp() if date else time.time())
        if "Item" not in answer:
            return Seen(now)
        item = {name: value.get("S", "") for name, value in answer["Item"].items()}
        holder = Run(*(item[field.name] for field in fields(Run)))
        return Seen(now, holder, int(item["since"]), int(item["expires"]))

    def _replace(self, seen: Seen) -> bool:
        since = seen.since if seen.holder == self.run else seen.now
        new = {**asdict(self.run), "since": str(since), "expires": str(seen.now + TTL_S)}
        old = seen.holder and {"process": seen.holder.process, "expires": str(seen.expires)}
        # Unlike PutItem, UpdateItem fails in a table that has only a part of our key.
        return self._if_unchanged(old or {}, new)

    def _if_unchanged(self, old: dict[str, str], new: dict[str, str]) -> bool:
        """Write the values `new`, or without any, delete the item. It must have `old`, or not exist."""
        values = {f":old_{name}": text for name, text in old.items()}
        values |= {f":{name}": text for name, text in new.items()}
        request: DeleteItemInputTypeDef = {
            "TableName": self.table,
            "Key": lock_key(self.cluster),
            "ConditionExpression": " AND ".join(f"#{name} = :old_{name}" for name in old)
            or "attribute_not_exists(#expires)",
            "ExpressionAttributeNames": {f"#{name}": name for name in old | new},
            "ExpressionAttributeValues": {name: {"S": text} for name, text in values.items()},
        }

        def write() -> object:
            if not new:
                return self.dynamodb.delete_item(**request)
            assignments = ", ".join(f"#{name} = :{name}" for name in new)
            return self.dynamodb.update_item(**request, UpdateExpression=f"SET {assignments}")

        return unless(write, "ConditionalCheckFailedException") is not None


def lock_key(cluster: str) -> dict[str, AttributeValueTypeDef]:
    return {"cluster": {"S": f"{cluster}#playbook"}, "item": {"S": "lock"}}
