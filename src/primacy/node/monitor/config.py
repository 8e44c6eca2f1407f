"""The monitor's configuration file. It contains no secrets: those of events are in `events_file`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import yaml
from pydantic import Field, ValidationError, field_validator

from failover_agent.config import Address, Name, Part, Port, Store, Tls
from failover_agent.errors import ConfigRefused
from primacy.node.monitor.alerts import thresholds as alert_thresholds
from primacy.node.monitor.replicas.model import Policy

DEFAULT_PATH = Path("/etc/failover-monitor/monitor.yml")


class Member(Part):
    name: Name
    address: Address
    az: str
    instance_id: str = ""
    replica: bool = False  # may be powered off


class Postgres(Part):
    version: int
    socket_dir: Path = Path("/run/postgresql")
    port: Port = 5432
    data_mount: Path = Path("/srv/postgresql")


class CloudWatch(Part):
    monitoring_endpoint_url: str = ""
    logs_endpoint_url: str = ""
    unfiltered_logs: bool = False


class WriterDns(Part):
    zone_id: Annotated[str, Field(pattern=r"^[A-Z0-9]+$")]
    name: Annotated[str, Field(pattern=r"^([\w-]+\.)+[\w-]+\.?$")]
    endpoint_url: str = ""


class MonitorConfig(Part):
    cluster: Name
    node: Name
    generation: Annotated[int, Field(ge=1)] = 1
    awaits_source: bool = False  # the cluster has no database before `migrate start --physical`
    members: tuple[Member, ...]
    store: Store
    postgres: Postgres
    tls: Tls
    port: Port = 8011
    max_bytes: Annotated[int, Field(ge=1)] = 1 << 30  # of the load samples
    thresholds: dict[str, float] = Field(default_factory=dict)  # by the alert's name
    cloudwatch: CloudWatch | None = None
    writer_dns: WriterDns | None = None
    autoscaling: Policy = Policy()
    ec2_endpoint_url: str = ""
    events_file: Path = Path("/etc/failover-monitor/events.json")
    state_dir: Path = Path("/var/lib/failover-monitor")
    run_dir: Path = Path("/run/failover-monitor")

    @field_validator("thresholds", mode="before")
    @classmethod
    def _in_units_of_the_alerts(cls, given: object) -> object:
        return alert_thresholds.parse(given) if isinstance(given, dict) else given

    @property
    def replicas(self) -> frozenset[str]:
        """The names of the members that may be powered off."""
        return frozenset(member.name for member in self.members if member.replica)

    def address_of(self, node: str) -> str:
        """Return a member's address. Raises ValueError."""
        for member in self.members:
            if member.name == node:
                return member.address
        raise ValueError(f"{node!r} is not one of the nodes {', '.join(m.name for m in self.members)}")


def load(path: Path) -> MonitorConfig:
    """Read and validate the file. Raises ConfigRefused."""
    try:
        return MonitorConfig.model_validate(yaml.safe_load(path.read_text()))
    except ValidationError as error:
        why = "; ".join(f"{'.'.join(map(str, one['loc']))}: {one['msg']}" for one in error.errors())
    except (OSError, yaml.YAMLError) as error:
        why = str(error)
    raise ConfigRefused.about(
        str(path),
        value=why,
        expected="the monitor's settings",
        hint="Correct the inventory, and run `primacy apply`.",
    )
