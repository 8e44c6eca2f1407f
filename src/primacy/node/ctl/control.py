"""The connections from `failoverctl` to the agent of this node and to DynamoDB."""

from __future__ import annotations

import os
import shlex
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent import paths
from primacy.node.control_client import ControlClient

if TYPE_CHECKING:
    from failover_agent.config import Config
    from failover_agent.ports import LeaseStore

STORE_S = 5.0


def agent_config(path: Path) -> Config:
    from failover_agent import config  # takes longer than most commands

    return config.load(path)


def control_socket(config_path: Path) -> Path:
    if config_path == paths.CONFIG_FILE and os.access(config_path, os.R_OK) and paths.CONTROL_SOCKET.exists():
        return paths.CONTROL_SOCKET
    return agent_config(config_path).run_dir / paths.CONTROL_SOCKET.name


def control_client(config_path: Path) -> ControlClient:
    return ControlClient(control_socket(config_path))


def outlive_connection(config_path: Path, *, joins: bool = False) -> None:
    """Let the rest of this command continue if its connection is lost. See `long_work.detach`."""
    from primacy.node import long_work

    command = shlex.join(("failoverctl", *sys.argv[1:]))
    long_work.detach(long_work.home_of(control_socket(config_path)), command, joins=joins)


def lease_store(config_path: Path, timeout_s: float = STORE_S) -> LeaseStore:
    from failover_agent.adapters.aws.lease_store import open_store

    agent = agent_config(config_path)
    return open_store(agent.partition, **agent.store.model_dump(), timeout_s=timeout_s)
