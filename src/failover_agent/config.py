"""The agent's configuration, validated strictly. An error names the key, the value and the fix.

Sizes are in bytes, times in seconds. The role failover_agent writes the file.
"""

from __future__ import annotations

import ipaddress
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Any, Literal

import yaml
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, ValidationError, model_validator

from failover_agent import paths
from failover_agent.core.failover import fencing as fences
from failover_agent.core.lease.turns import partition_key
from failover_agent.core.model import LeadsTo, Mode, Timings
from failover_agent.core.monitoring import liveness
from failover_agent.core.monitoring.health import Limits
from failover_agent.core.regions import source
from failover_agent.core.regions.partner import qualified
from failover_agent.core.replication.blocked_commits import LEAVE_AFTER_S
from failover_agent.core.timings import impossible, with_overrides
from failover_agent.errors import ConfigRefused

DEFAULT_PATH = paths.CONFIG_FILE

# Values that this version does not support: reported as such, not as typing errors.
NOT_YET = {"stack": ("pacemaker",)}


def _address(text: str) -> str:
    return str(ipaddress.ip_address(text))


def _network(text: str) -> str:
    return str(ipaddress.ip_network(text))


Address = Annotated[str, AfterValidator(_address)]
Port = Annotated[int, Field(ge=1, le=65535)]
Name = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")]
Seconds = Annotated[float, Field(gt=0, allow_inf_nan=False)]


class Part(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True, str_strip_whitespace=True)


class Instance(Part):
    id: str
    interface_id: str
    az: str


class Store(Part):
    table: str
    region: str
    endpoint_url: str = ""


class Ec2(Part):
    region: str
    endpoint_url: str = ""
    route_table_ids: tuple[str, ...] = ()
    way_out: Literal["nat-instances", "nat-gateway", "endpoints"] = "nat-instances"


class EndpointPart(Part):
    name: Name
    vip: Address
    port: Port = 5432
    leads_to: LeadsTo = "primary"
    nodes: Annotated[tuple[Name, ...], Field(min_length=1)] | None = None  # in order of preference; None: any


class MemberPart(Part):
    name: Name
    address: Address
    az: str
    instance_id: str
    replica: bool = False  # only serves readers, and may be powered off; implies nofailover


class OtherGeneration(Part):
    """The cluster's other set of nodes, while a blue/green upgrade has two."""

    number: Annotated[int, Field(ge=1)]
    members: Annotated[tuple[MemberPart, ...], Field(min_length=1)]


class WitnessPart(Store):
    """The table, in a third region, that names the term (X1)."""


class PartnerPart(Part):
    """The cluster in another region that this one is paired with."""

    cluster: Name
    region: str
    network: Annotated[str, AfterValidator(_network)]
    members: Annotated[tuple[MemberPart, ...], Field(min_length=1)]
    witness: WitnessPart | None  # None must be explicit: it gives up the guarantee of one writer

    def addresses(self) -> dict[str, str]:
        """Map the qualified names of the members that count to their addresses."""
        return {qualified(self.cluster, m.name): m.address for m in self.members if not m.replica}


class SourceServerPart(Part):
    host: Annotated[str, Field(pattern=r"^[\w.:-]+$")]  # as its certificate names it
    address: Address
    port: Port = 5432


class SourcePart(Part):
    """The servers that a physical migration moves in from. They take the place of a partner (X10)."""

    system_identifier: str
    servers: Annotated[tuple[SourceServerPart, ...], Field(min_length=1)]
    sslmode: Literal["disable", "require", "verify-ca", "verify-full"]
    sslrootcert: str = ""  # a file, or "system"
    ignored_standbys: tuple[str, ...] = ()  # the addresses of those that the operator has chosen not to list

    def by_name(self) -> dict[str, SourceServerPart]:
        return {source.name_of(server.address): server for server in self.servers}


class PostgresPart(Part):
    version: Annotated[int, Field(ge=13)]
    bin_dir: Path
    data_dir: Path
    config_file: Path
    agent_config_file: Path
    unit: str = "primacy-postgresql.service"
    user: str = "postgres"
    socket_dir: Path = Path("/run/postgresql")
    port: Port = 5432
    replication_port: Port = 5433


class PeersPart(Part):
    port: Port = 8009
    check_port: Annotated[int, Field(ge=0, le=65535)] = 0  # for callers without a certificate; 0: disabled


class Tls(Part):
    ca: Path
    cert: Path
    key: Path
    replication_cert: Path | None = (
        None  # offered to other members' PostgreSQL; its key is beside it, as .key
    )


class Secrets(Part):
    replication: Path
    rewind: Path
    bootstrap_token: Path


class TimingsPart(Part):
    """Overrides of the profile's timings."""

    ttl_s: Seconds | None = Field(default=None, description="Lifetime of the lease after its last renewal.")
    beat_s: Seconds | None = Field(default=None, description="Interval between lease renewals.")
    suspect_after_s: Seconds | None = Field(
        default=None, description="Time without contact before standbys suspect the primary."
    )
    poll_s: Seconds | None = Field(
        default=None,
        description="Interval between a standby's reads of the lease; each costs one DynamoDB read unit.",
    )
    request_timeout_s: Seconds | None = Field(default=None, description="Timeout of a DynamoDB request.")
    margin_s: Seconds | None = Field(
        default=None, description="How long before the lease expires the primary's gate closes."
    )
    pulse_s: Annotated[float, Field(ge=0)] | None = Field(
        default=None,
        description="Interval between the primary's UDP heartbeats; 0 disables them. Overriding"
        " suspect_after_s also disables them, unless pulse_s or pulse_suspect_after_s is set.",
    )
    pulse_suspect_after_s: Annotated[float, Field(ge=0)] | None = Field(
        default=None,
        description="Replaces suspect_after_s while all synchronous standbys answer heartbeats.",
    )


class LivenessPart(Part):
    """Overrides of the profile's liveness limits, and the size of the ballast."""

    stuck_after_s: Seconds | None = Field(
        default=None, description="Time without a commit or a new session before the primary is replaced."
    )
    storage_hung_after_s: Seconds | None = Field(
        default=None,
        description="Time without a response before a volume counts as hung and its primary is replaced.",
    )
    ballast_bytes: Annotated[int, Field(ge=0)] = 0


class FencingPart(Part):
    """Fencing of a previous holder that did not release the lease, before another node is promoted."""

    method: fences.Method = "none"
    when_unanswered: fences.WhenUnanswered = "promote"
    timeout_s: Seconds = 60.0
    undo: fences.Undo = "person"
    acl_id: str = ""  # isolate: an existing network ACL with no rules of its own

    @model_validator(mode="after")
    def _fits_together(self) -> FencingPart:
        if (self.method == "isolate") != bool(self.acl_id):
            raise ValueError("acl_id is required with method isolate, and not allowed otherwise")
        if self.method == "isolate" and self.undo == "automatic":
            raise ValueError("undo automatic needs stop-instance: an isolated node cannot report its state")
        return self


class Config(Part):
    cluster: Name
    node: Name
    generation: Annotated[int, Field(ge=1)] = 1
    other_generation: OtherGeneration | None = None
    partner: PartnerPart | None = None
    source: SourcePart | None = None
    mode: Mode = "async"  # of a new cluster; failoverctl changes the mode of an existing one
    stack: Literal["pgpool"] = "pgpool"
    profile: Literal["fast", "balanced", "patient"] = "balanced"
    timings: TimingsPart = TimingsPart()
    liveness: LivenessPart = LivenessPart()
    fencing: FencingPart = FencingPart()
    lag_limit_bytes: Annotated[int, Field(ge=0)] = 16 * 1024 * 1024
    max_staleness_s: Annotated[float, Field(ge=0, allow_inf_nan=False)] = 0  # for readers; 0: no limit
    leave_after_s: Seconds = LEAVE_AFTER_S  # an unreachable standby leaves the sync set within this
    priority: int = 0
    nofailover: bool = False
    replay_delay_min: Annotated[int, Field(ge=0)] = 0  # a delayed standby never takes over
    failsafe: bool = True
    relay: bool = True
    archive_accepts_repeats: bool = False
    lose_unlogged_rows: bool = False  # the standing consent to a switchover that empties unlogged tables
    copies_from: Literal["primary", "quickest", "backup"] = "primary"  # the source of a clone
    instance: Instance
    store: Store
    ec2: Ec2
    endpoints: tuple[EndpointPart, ...]
    members: tuple[MemberPart, ...]
    postgres: PostgresPart
    peers: PeersPart = PeersPart()
    tls: Tls
    secrets: Secrets
    state_dir: Path = Path("/var/lib/failover-agent")
    run_dir: Path = paths.RUN_DIR

    @model_validator(mode="after")
    def _fits_together(self) -> Config:
        _unique("members", [m.name for m in self.members])
        _unique("members", [m.address for m in self.members])
        if self.other_generation and self.other_generation.number == self.generation:
            raise ValueError(f"other_generation.number is {self.generation}, this node's own generation")
        both = (*self.members, *self.other_members)
        _unique("members with other_generation.members", [m.name for m in both])
        _unique("members with other_generation.members", [m.address for m in both])
        _unique("endpoints", [e.name for e in self.endpoints])
        _unique("endpoints", [e.vip for e in self.endpoints])
        for endpoint in self.endpoints:
            _nodes_fit(endpoint, self.members)
        if self.node not in {m.name for m in self.members}:
            raise ValueError(f"node {self.node} is not among members")
        if self.me.instance_id != self.instance.id:
            raise ValueError(
                f"instance.id is {self.instance.id}, but members has {self.me.instance_id} for {self.node}"
            )
        if self.partner:
            _partner_fits(self.partner, self.cluster, both)
        if not self.counting:
            raise ValueError("members has only replicas, which never become the primary")
        if self.me.replica and self.replay_delay_min:
            raise ValueError(f"{self.node} is a replica, so it cannot have a replay_delay_min")
        if self.postgres.port == self.postgres.replication_port:
            raise ValueError(f"postgres.port and postgres.replication_port are both {self.postgres.port}")
        if broken := liveness.complaints(self.limits(), self.timing()):
            raise ValueError(f"liveness of profile {self.profile}: {'; '.join(broken)}")
        for name, own in (("state_dir", self.state_dir), ("run_dir", self.run_dir)):
            if own.is_relative_to(self.postgres.data_dir.parent):
                raise ValueError(
                    f"{name} {own} lies on the data volume; if that volume hung, the agent would too"
                )
        return self

    @model_validator(mode="after")
    def _source_fits(self) -> Config:
        if self.source and self.partner:
            raise ValueError("source takes the place of partner, so only one of them may be set")
        servers = self.source.servers if self.source else ()
        addresses = [m.address for m in self.members] + [server.address for server in servers]
        _unique("members with source.servers", addresses)
        return self

    @property
    def me(self) -> MemberPart:
        return next(m for m in self.members if m.name == self.node)

    @property
    def counting(self) -> tuple[MemberPart, ...]:
        """The members that are not replicas (S11)."""
        return tuple(m for m in self.members if not m.replica)

    @property
    def other_members(self) -> tuple[MemberPart, ...]:
        return self.other_generation.members if self.other_generation else ()

    @property
    def partner_name(self) -> str:
        """The name under which the lease knows the partner, or a migration's source; empty without either."""
        if self.source:
            return source.NAME
        return self.partner.cluster if self.partner else ""

    @property
    def partition(self) -> str:
        """The partition key of this generation's items in DynamoDB."""
        return partition_key(self.cluster, self.generation)

    def timing(self) -> Timings:
        """Return the profile's timings with the overrides applied."""
        return with_overrides(self.profile, self.timings.model_dump(exclude_none=True))

    def fence_policy(self) -> fences.Fencing:
        return fences.Fencing(**self.fencing.model_dump(exclude={"acl_id"}))

    def limits(self) -> Limits:
        """Return the profile's liveness limits with the overrides applied."""
        overrides = self.liveness.model_dump(exclude_none=True)
        return Limits(**{**asdict(liveness.LIMITS[self.profile]), **overrides})


def _unique(where: str, values: list[str]) -> None:
    if twice := sorted({value for value in values if values.count(value) > 1}):
        raise ValueError(f"{where} names {', '.join(twice)} twice")


def _partner_fits(partner: PartnerPart, cluster: str, members: tuple[MemberPart, ...]) -> None:
    """The address alone tells a partner's node from a member (X5)."""
    if partner.cluster == cluster:
        raise ValueError(f"partner.cluster is {cluster}, this cluster's own name")
    _unique("partner.members", [m.name for m in partner.members])
    network = ipaddress.ip_network(partner.network)
    if inside := [m.address for m in members if ipaddress.ip_address(m.address) in network]:
        raise ValueError(f"partner.network {network} contains the members' {', '.join(inside)}")
    if outside := [m.address for m in partner.members if ipaddress.ip_address(m.address) not in network]:
        raise ValueError(f"partner.network {network} lacks the partner's {', '.join(outside)}")


def _nodes_fit(endpoint: EndpointPart, members: tuple[MemberPart, ...]) -> None:
    nodes = list(endpoint.nodes or ())
    _unique(f"nodes of endpoint {endpoint.name}", nodes)
    if nodes and endpoint.leads_to == "primary":
        raise ValueError(f"endpoint {endpoint.name} follows the primary, so it cannot list nodes")
    if strangers := sorted(set(nodes) - {m.name for m in members}):
        raise ValueError(f"endpoint {endpoint.name} names {', '.join(strangers)}, not found in members")
    if replicas := [m.name for m in members if m.replica and m.name in nodes]:
        raise ValueError(f"endpoint {endpoint.name} names {', '.join(replicas)}; replicas get no virtual IP")


def load(path: Path) -> Config:
    """Read and validate the file. Raises ConfigRefused, which names every invalid key."""
    try:
        plain = yaml.safe_load(path.read_text())
    except OSError as error:
        hint = (
            "Run it as root."
            if isinstance(error, PermissionError)
            else "Run `primacy apply` on the controller."
        )
        raise _refused(path, f"cannot be read: {error.strerror}", "a readable file", hint) from error
    except yaml.YAMLError as error:
        raise _refused(
            path, f"is not valid YAML: {error}", "YAML", "Run `primacy apply` on the controller."
        ) from error
    return parse(plain, where=str(path))


def parse(plain: Any, *, where: str) -> Config:  # `plain`: parsed YAML
    """Validate parsed YAML. Raises ConfigRefused."""
    if not isinstance(plain, dict):
        raise _refused(where, "contains no settings", "settings", "Run `primacy apply` on the controller.")
    for key, values in NOT_YET.items():
        if plain.get(key) in values:
            possible = Config.model_fields[key].default
            raise ConfigRefused(
                f"{where}: {key} {plain[key]} is not supported yet",
                hint=f"Use {key}: {possible} in this version.",
                object=f"{key} in {where}",
                value=str(plain[key]),
                expected=str(possible),
            )
    try:
        config = Config.model_validate(plain)
    except ValidationError as error:
        raise ConfigRefused(
            f"{where} is invalid: " + "; ".join(_wrong(e) for e in error.errors()),
            hint="Correct the inventory and run the playbook; `failoverctl check-config` validates a file.",
            **_first(error, where),
        ) from error
    if refused := impossible(config.timing(), f"timings of profile {config.profile} in {where}"):
        raise refused
    return config


def _refused(where: object, value: str, expected: str, hint: str) -> ConfigRefused:
    return ConfigRefused(f"{where} {value}", hint=hint, object=str(where), value=value, expected=expected)


def _first(error: ValidationError, where: str) -> dict[str, str]:
    """Return the error fields for the first invalid key; the message lists all of them."""
    first = error.errors()[0]
    key = ".".join(str(part) for part in first["loc"])
    absent = first["type"] == "missing"
    return {
        "object": f"{key} in {where}" if key else where,
        "value": "missing" if absent else repr(first["input"]) if key else "inconsistent settings",
        "expected": str(first["msg"]).removeprefix("Value error, "),
    }


def _wrong(error: Any) -> str:  # pydantic's ErrorDetails
    key = ".".join(str(part) for part in error["loc"])
    message = str(error["msg"]).removeprefix("Value error, ")
    if error["type"] == "extra_forbidden":
        return f"{key}: unknown setting"
    if error["type"] == "missing":
        return f"{key}: is missing"
    return f"{key} = {error['input']!r}: {message}" if key else message
