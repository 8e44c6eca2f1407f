"""Inspects EC2 and DynamoDB for `failoverctl doctor`, without changing anything.

Write permissions are verified harmlessly: on EC2 with a DryRun that requests the current state, on DynamoDB
with a write whose condition cannot hold. Every call raises the error that it encounters.
"""

from __future__ import annotations

import functools
import ipaddress
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.adapters.aws.lease_item import PARTITION_KEY, SORT_KEY
from failover_agent.adapters.aws.route_tables import existing_tables, route_to
from failover_agent.core.monitoring.diagnostics import TableSeen
from failover_agent.errors import ApiRefused

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_dynamodb.type_defs import PutItemInputTypeDef
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import RouteTableTypeDef

_WOULD_SUCCEED = "DryRunOperation"


class Ec2Inspector:
    """Read-only EC2 checks. `client` is created on first use, because EC2's model is slow to load."""

    def __init__(self, client: Callable[[], EC2Client]) -> None:
        self._client = functools.cache(client)

    def source_dest_check(self, interface_id: str) -> bool:
        """True if the source/destination check is enabled. Raises AgentError."""
        with _calling("ec2:DescribeNetworkInterfaces", f"interface {interface_id}"):
            answer = self._client().describe_network_interfaces(NetworkInterfaceIds=[interface_id])
        return bool(answer["NetworkInterfaces"][0]["SourceDestCheck"])

    def tables(self, ids: Sequence[str]) -> tuple[TableSeen, ...]:
        """Return the route tables among `ids` that exist. Raises AgentError."""
        if not ids:
            return ()
        with _calling("ec2:DescribeRouteTables", "the route tables"):
            found = existing_tables(self._client(), ids)
        return tuple(map(_table, found))

    def prove_may_route(self, table: TableSeen, vip: str, interface_id: str) -> None:
        """Verify that routes of `table` may be changed. Raises RightMissing, or another AgentError."""
        destination = str(ipaddress.ip_network(vip))
        route = route_to(table.id, vip, table.targets.get(destination) or interface_id)
        calls: dict[str, Callable[[], object]] = {
            "ReplaceRoute": lambda: self._client().replace_route(**route, DryRun=True),
            "CreateRoute": lambda: self._client().create_route(**route, DryRun=True),
        }
        for action, call in calls.items():
            with _calling(f"ec2:{action}", table.id, expected=_WOULD_SUCCEED):
                call()
                raise ApiRefused.about(
                    f"DryRun of ec2:{action}",
                    value="the response says that it was carried out",
                    expected=_WOULD_SUCCEED,
                    hint="This is not EC2's API: correct `ec2.endpoint_url` in agent.yml.",
                )


def prove_may_write(client: DynamoDBClient, table: str, cluster: str) -> None:
    """Verify the permission to write the lease, with a write that cannot succeed. Raises AgentError."""
    request: PutItemInputTypeDef = {
        "TableName": table,
        "Item": {PARTITION_KEY: {"S": cluster}, SORT_KEY: {"S": "doctor"}},
        "ConditionExpression": "attribute_exists(#cluster) AND attribute_not_exists(#cluster)",
        "ExpressionAttributeNames": {"#cluster": PARTITION_KEY},
    }
    with _calling("dynamodb:PutItem", f"table {table}", expected="ConditionalCheckFailedException"):
        client.put_item(**request)
        raise AssertionError("DynamoDB accepted a contradictory condition")


@contextmanager
def _calling(action: str, about: str, expected: str | None = None) -> Iterator[None]:
    """Turn a call's error into an AgentError, unless it has the `expected` code, which ends the block."""
    try:
        yield
    except (ClientError, BotoCoreError, OSError) as error:
        if not (isinstance(error, ClientError) and aws.code_of(error) == expected):
            raise aws.fault(error, about=about, action=action) from error


def _table(found: RouteTableTypeDef) -> TableSeen:
    routes = {
        str(route.get("DestinationCidrBlock") or route.get("DestinationIpv6CidrBlock")): route
        for route in found.get("Routes", ())
        if route.get("DestinationCidrBlock") or route.get("DestinationIpv6CidrBlock")
    }
    return TableSeen(
        id=str(found["RouteTableId"]),
        vpc_cidrs=tuple(to for to, route in routes.items() if route.get("GatewayId") == "local"),
        targets={to: str(route.get("NetworkInterfaceId") or "") for to, route in routes.items()},
        blackholes=frozenset(to for to, route in routes.items() if route.get("State") == "blackhole"),
    )
