"""The connections from `failoverctl` to the agent of this node and to DynamoDB."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent import config
from failover_agent.adapters.http.control_client import ControlClient

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

STORE_S = 5.0


def control_client(config_path: Path) -> ControlClient:
    return ControlClient(config.load(config_path).run_dir / "control.sock")


def lease_store(config_path: Path, timeout_s: float = STORE_S) -> LeaseStore:
    from failover_agent.adapters.aws import client as aws
    from failover_agent.adapters.aws.lease_store import DynamoLeaseStore

    known = config.load(config_path)
    dynamodb = aws.client(
        "dynamodb",
        region=known.store.region,
        endpoint_url=known.store.endpoint_url,
        timeout_s=timeout_s,
        credentials=aws.CredentialsAhead(),
    )
    return DynamoLeaseStore(
        dynamodb, table=known.store.table, cluster=known.cluster, request_timeout_s=timeout_s
    )
