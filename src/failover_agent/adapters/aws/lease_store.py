"""Stores the lease in DynamoDB, with compare-and-set on one item (L1, L2).

The partition key is `cluster`; the sort key `item` is `lease`, or an auxiliary item such as `member#db1`.
Only a failed condition means "no". Any other failure is `Unknown`, and such a write may still take effect.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, cast

from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.adapters.aws.dynamodb_calls import DynamoCalls
from failover_agent.adapters.aws.lease_item import (
    LEASE_KEY,
    PARTITION_KEY,
    SORT_KEY,
    Attributes,
    NotReadable,
    OfNewerSchema,
    from_attributes,
    to_attributes,
)
from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.core.lease.store_delay import StoreDelay
from failover_agent.core.model import (
    LEASE_SCHEMA_VERSION,
    Absent,
    LeaseItem,
    Refused,
    TooNew,
    Unknown,
    Version,
    WriteAccepted,
    WriteOutcome,
)
from failover_agent.errors import LeaseMoved, LeaseTooNew, LeaseUnreadable

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import AttributeValueTypeDef, PutItemInputTypeDef, QueryInputTypeDef

T = TypeVar("T")


def open_store(
    cluster: str,
    *,
    table: str,
    region: str,
    endpoint_url: str,
    timeout_s: float,
    credentials: aws.CredentialsAhead | None = None,
) -> DynamoLeaseStore:
    """Return a cluster's store, with a client of its own."""
    credentials = credentials or aws.CredentialsAhead()
    dynamodb = aws.client(
        "dynamodb", region=region, endpoint_url=endpoint_url, timeout_s=timeout_s, credentials=credentials
    )
    return DynamoLeaseStore(dynamodb, table=table, cluster=cluster, request_timeout_s=timeout_s)


class DynamoLeaseStore:
    """Implements `ports.LeaseStore`. Every call returns within `request_timeout_s` and the store's delay."""

    def __init__(
        self,
        client: DynamoDBClient,
        *,
        table: str,
        cluster: str,
        request_timeout_s: float,
        delay: StoreDelay | None = None,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        """To learn of late answers, `client` must wait for them longer than this store's callers do."""
        self._delay = delay or StoreDelay()
        self._now = now
        self._client = DynamoCalls(client)
        self._table = table
        self._cluster = cluster
        self._timeout_s = request_timeout_s
        self._bounded = TimeoutPool("store")

    def read(self) -> LeaseItem | Unknown | None:
        answer = self._ask(
            "GetItem",
            lambda: self._client.get_item(
                TableName=self._table, Key=self._key(LEASE_KEY), ConsistentRead=True
            ),
        )
        if isinstance(answer, Unknown):
            return answer
        return self._item(answer.get("Item"))

    def write(self, item: LeaseItem, *, only_if: Absent | Version) -> WriteOutcome:
        if item.cluster != self._cluster:
            raise ValueError(f"an item of cluster {item.cluster!r} for the store of {self._cluster!r}")
        request = _conditional_put(self._table, to_attributes(item), only_if)
        try:
            answer = self._ask("PutItem", lambda: self._client.put_item(**request))
        except _ConditionFailed as refused:
            current = self._item(refused.current)
            # An item exists, but this agent cannot read it: that is no basis for action.
            return current if isinstance(current, Unknown) else Refused(current)
        return answer if isinstance(answer, Unknown) else WriteAccepted()

    def put_record(self, key: str, value: Mapping[str, str]) -> Unknown | None:
        attributes = self._record_item(key, value)
        answer = self._ask("PutItem", lambda: self._client.put_item(TableName=self._table, Item=attributes))
        return answer if isinstance(answer, Unknown) else None

    def replace_record(
        self, key: str, value: Mapping[str, str], *, before: Mapping[str, str] | None
    ) -> bool | Unknown:
        request: PutItemInputTypeDef = {"TableName": self._table, "Item": self._record_item(key, value)}
        if before is None:
            request["ConditionExpression"] = "attribute_not_exists(#key)"
            request["ExpressionAttributeNames"] = {"#key": PARTITION_KEY}
        else:
            request["ConditionExpression"] = "#value = :before"
            request["ExpressionAttributeNames"] = {"#value": "value"}
            request["ExpressionAttributeValues"] = {":before": _texts(before)}
        try:
            answer = self._ask("PutItem", lambda: self._client.put_item(**request))
        except _ConditionFailed:
            return False
        return answer if isinstance(answer, Unknown) else True

    def _record_item(self, key: str, value: Mapping[str, str]) -> dict[str, AttributeValueTypeDef]:
        if key == LEASE_KEY:
            raise ValueError("the lease cannot be written as an auxiliary item")
        return {**self._key(key), "value": _texts(value)}

    def records(self, prefix: str) -> Mapping[str, Mapping[str, str]] | Unknown:
        found: dict[str, Mapping[str, str]] = {}
        request = self._records_request(prefix)
        while True:
            page = self._ask("Query", partial(self._client.query, **request))
            if isinstance(page, Unknown):
                return page
            for entry in page.get("Items", ()):
                if entry[SORT_KEY]["S"] != LEASE_KEY:
                    values = entry.get("value", {}).get("M", {})
                    found[entry[SORT_KEY]["S"]] = {name: text["S"] for name, text in values.items()}
            if "LastEvaluatedKey" not in page:
                return found
            request = {**request, "ExclusiveStartKey": page["LastEvaluatedKey"]}

    def _records_request(self, prefix: str) -> QueryInputTypeDef:
        condition = "#cluster = :cluster"
        names = {"#cluster": PARTITION_KEY}
        values: dict[str, AttributeValueTypeDef] = {":cluster": {"S": self._cluster}}
        if prefix:  # DynamoDB refuses an empty string here
            condition += " AND begins_with(#item, :prefix)"
            names["#item"] = SORT_KEY
            values[":prefix"] = {"S": prefix}
        return {
            "TableName": self._table,
            "ConsistentRead": True,
            "KeyConditionExpression": condition,
            "ExpressionAttributeNames": names,
            "ExpressionAttributeValues": values,
        }

    def _key(self, sort: str) -> dict[str, AttributeValueTypeDef]:
        return {PARTITION_KEY: {"S": self._cluster}, SORT_KEY: {"S": sort}}

    def _item(self, found: Attributes | None) -> LeaseItem | Unknown | None:
        if not found:
            return None
        try:
            return from_attributes(found)
        except OfNewerSchema as error:
            return TooNew(f"{self._where}: {error}", cause=self._unreadable(LeaseTooNew, error, _UPGRADE))
        except NotReadable as error:
            return Unknown(f"{self._where}: {error}", cause=self._unreadable(LeaseUnreadable, error, _REPAIR))

    @property
    def _where(self) -> str:
        return f"table {self._table}, cluster {self._cluster}"

    def _unreadable(self, kind: type[LeaseMoved], error: NotReadable, hint: str) -> LeaseMoved:
        return kind.about(
            f"lease item of cluster {self._cluster} in table {self._table}",
            value=str(error),
            expected=f"one of schema version {LEASE_SCHEMA_VERSION}",
            hint=hint,
        )

    def _ask(self, action: str, call: Callable[[], T]) -> T | Unknown:
        about = f"table {self._table}"
        right = f"dynamodb:{action}"
        try:
            timeout_s = self._timeout_s + self._delay.seconds(self._now())
            return self._bounded.call(partial(self._timed, call), timeout_s)
        except ClientError as error:
            if aws.code_of(error) == "ConditionalCheckFailedException":
                raise _ConditionFailed(cast("Attributes | None", error.response.get("Item"))) from error
            return aws.unknown(error, about=about, action=right)
        except (BotoCoreError, CallTimedOut, OSError) as error:
            return aws.unknown(error, about=about, action=right)

    def _timed(self, call: Callable[[], T]) -> T:
        """Make the call, and record how long its answer took, even if the caller has given up (L10)."""
        began = self._now()
        try:
            answer = call()
        except ClientError as error:
            if aws.code_of(error) == "ConditionalCheckFailedException":
                self._record_answer(began)
            raise
        self._record_answer(began)
        return answer

    def _record_answer(self, began: float) -> None:
        now = self._now()
        self._delay.record(now - began, self._timeout_s, now)


_UPGRADE = (
    "Upgrade this node's agent: on the controller, run `primacy apply` with the version that the other nodes"
    " run."
)
_REPAIR = "The item was edited manually. `primacy explain LeaseUnreadable` says how to repair it."


def _texts(value: Mapping[str, str]) -> AttributeValueTypeDef:
    return {"M": {name: {"S": text} for name, text in value.items()}}


class _ConditionFailed(Exception):
    def __init__(self, current: Attributes | None) -> None:
        super().__init__("the condition did not hold")
        self.current = current


def _conditional_put(table: str, item: Mapping[str, Any], only_if: Absent | Version) -> PutItemInputTypeDef:
    request: PutItemInputTypeDef = {
        "TableName": table,
        "Item": item,
        "ReturnValuesOnConditionCheckFailure": "ALL_OLD",
    }
    if isinstance(only_if, Absent):
        request["ConditionExpression"] = "attribute_not_exists(#cluster)"
        request["ExpressionAttributeNames"] = {"#cluster": PARTITION_KEY}
    else:
        request["ConditionExpression"] = "#epoch = :epoch AND #token = :token"
        request["ExpressionAttributeNames"] = {"#epoch": "epoch", "#token": "token"}
        request["ExpressionAttributeValues"] = {
            ":epoch": {"N": repr(only_if.epoch)},
            ":token": {"S": only_if.token},
        }
    return request
