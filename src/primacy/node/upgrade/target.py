"""The version to upgrade to, as playbooks/upgrade_postgresql.yml describes it on each node."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import ConfigRefused
from failover_agent.ports import Prepared
from primacy.node.upgrade.extensions import Pinned
from primacy_base.common import records

KEEPS_STATISTICS = 18  # the oldest version whose pg_upgrade does


@dataclass(frozen=True, slots=True)
class Target(Prepared):
    allow_reindex: bool = False  # the operator accepts the downtime for the indexes of another ICU
    pinned_extensions: Pinned = ()


def directory(plan: PostgresPlan) -> Path:
    return plan.state_dir / "upgrade"


def load(plan: PostgresPlan) -> Target:
    """Read plan.json. Raises ConfigRefused."""
    path = directory(plan) / "plan.json"
    try:
        plain = json.loads(path.read_text())
        plain |= {name: int(plain[name]) for name in ("from_version", "to_version")}
        plain |= {name: Path(plain[name]) for name in ("bin_dir", "data_dir")}
        return records.from_json(Target, plain)
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise ConfigRefused.about(
            str(path),
            value=str(error),
            expected="the description of an upgrade",
            hint="Run `primacy upgrade`: it writes the file.",
        ) from error
