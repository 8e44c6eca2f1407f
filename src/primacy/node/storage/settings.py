"""The settings that the role `storage` writes, and the state that each run leaves for the next."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from failover_agent.errors import ConfigRefused
from primacy.node.storage.decision import Sample
from primacy_base.common import records
from primacy_base.hosts import filesystem

PATH = Path("/etc/primacy/storage.json")
STATE = Path("/run/primacy-storage/state.json")  # lost at boot, like the monotonic clock


@dataclass(frozen=True, slots=True)
class Settings:
    node: str
    volumes: Mapping[str, str]  # the ID of each node's data volume
    device: str
    mount: str
    max_gib: int
    region: str
    endpoint_url: str = ""
    agent: str = "/run/failover-agent/control.sock"
    state: str = str(STATE)
    marker: str = str(filesystem.MARKER)


@dataclass(frozen=True, slots=True)
class State:
    """The outcome of the last run, which the monitor also reads."""

    ran_at: float = 0.0  # monotonic; 0: never
    size_gib: int = 0
    max_gib: int = 0
    problems: Mapping[str, str] = field(default_factory=dict)  # by subject: `ebs` or `filesystem`
    samples: Sequence[Sample] = ()  # of the last hour


def load(path: Path) -> Settings:
    """Read the settings file. Raises ConfigRefused."""
    try:
        return records.load(Settings, path)
    except (OSError, ValueError) as error:
        raise ConfigRefused(
            f"cannot read {path}: {error}", hint="Run `primacy apply` on the controller."
        ) from error
