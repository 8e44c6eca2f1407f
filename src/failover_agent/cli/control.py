"""The connection from `failoverctl` to the agent of this node."""

from __future__ import annotations

from pathlib import Path

from failover_agent import config
from failover_agent.adapters.http.control_client import ControlClient


def control_client(config_path: Path) -> ControlClient:
    return ControlClient(config.load(config_path).run_dir / "control.sock")
