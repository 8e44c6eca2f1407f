"""The connections from `failoverctl` to the agent of this node and to DynamoDB."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent import config
from primacy.node.control_client import ControlClient

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

STORE_S = 5.0


def control_client(config_path: Path) -> ControlClient:
    return ControlClient(config.load(config_path).run_dir / "control.sock")


def lease_store(config_path: Path, timeout_s: float = STORE_S) -> LeaseStore:
    from failover_agent.adapters.aws.lease_store import open_store

    agent = config.load(config_path)
    return open_store(agent.partition, **agent.store.model_dump(), timeout_s=timeout_s)
