"""Build an agent from its configuration. This is the only module that knows every adapter."""

from __future__ import annotations

import fcntl
import functools
import os
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent.adapters.aws import client as aws
from failover_agent.adapters.aws.egress import Ec2Egress, host_answers
from failover_agent.adapters.aws.fencing import IsolateSubnet, StopInstance
from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.adapters.aws.names import ENDPOINT_NAMES
from failover_agent.adapters.aws.route_tables import Ec2RouteTables
from failover_agent.adapters.http.bundles import HttpBundles
from failover_agent.adapters.http.checks import STATUS_SOCKET, Checks
from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.peers import HttpPeers, client_context
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.linux.addresses import DummyAddresses
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.connection_reset import TcpClients
from failover_agent.adapters.linux.gate import NftGate
from failover_agent.adapters.linux.pooler import UnitPooler
from failover_agent.adapters.linux.state_files import CopiedStateFiles, JsonStateFiles, TokenFile
from failover_agent.adapters.linux.systemd import NotifySupervisor, SystemdUnit, Unit
from failover_agent.adapters.pacemaker.attributes import PacemakerTools
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.access import passwords
from failover_agent.adapters.postgres.replication.partner_archive import PgBackRestPartner
from failover_agent.adapters.postgres.upgrade import LocalUpgrade
from failover_agent.adapters.postgres.upgrade.workspace import Workspace
from failover_agent.adapters.probes.monitor import NodeProbes
from failover_agent.adapters.saved_decisions import SavedDecisions
from failover_agent.adapters.udp.heartbeats import UdpHeartbeats
from failover_agent.config import Config
from failover_agent.core.lease.store_delay import LONGEST_DELAY_S, StoreDelay
from failover_agent.core.lease.turns import partition_key
from failover_agent.core.model import Endpoint, Member, Unknown
from failover_agent.core.regions.partner import is_qualified
from failover_agent.core.timings import REPLICAS_ASK_S, ec2_timeout_s
from failover_agent.errors import AlreadyRunning, CannotListen
from failover_agent.gate_plan import gate_plan, postgres_uid
from failover_agent.partner_wiring import make_partner_peers, open_source, open_witness, partner_members
from failover_agent.plans import member, others, postgres_plan, replicas
from failover_agent.ports import VERIFY_DUE, Fence, Pooler
from failover_agent.runtime import verification
from failover_agent.runtime.actions import promotions
from failover_agent.runtime.agent import Agent, Ports, Settings
from failover_agent.runtime.context import NoPooler
from failover_agent.runtime.fencing.fence import NoFencing
from failover_agent.runtime.generations import OtherGeneration
from failover_agent.runtime.primary_changes import PrimaryChanges
from failover_agent.runtime.regions import Partner
from primacy_base.common.certificates import expiries

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient
    from mypy_boto3_ec2 import EC2Client

WAL_SOCKET = ".failover-agent"  # next to PostgreSQL's socket: its user cannot access run_dir
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


@dataclass(frozen=True, slots=True)
class Wired:
    """An agent with its listeners and peers, none of them started yet."""

    agent: Agent
    listeners: HttpServers
    peers: HttpPeers
    replicas: HttpPeers
    lock: int  # held for the life of the process


def wire(config: Config, version: str, unit: Unit | None = None) -> Wired:
    """Build the agent. Takes the node's lock first: two agents must never share a lease.

    `unit` runs PostgreSQL; the default is the configured systemd unit. Raises AgentError.
    """
    lock = take_lock(config.run_dir)
    clock = SystemClock()
    peers = make_peers(config, clock)
    of_replicas = make_outsiders(config, clock, replicas(config))
    unit = unit or SystemdUnit(config.postgres.unit)
    heartbeats = make_heartbeats(config, clock, peers)
    ports = replace(make_ports(config, clock, peers, heartbeats, unit), replicas=of_replicas)
    agent = Agent(ports, settings(config, version), lambda: uuid.uuid4().hex)
    members = [m.name for m in config.members]
    journal = agent.context.journal
    saved = SavedDecisions(config.state_dir / "decisions", version, journal.event)
    changes = PrimaryChanges(journal, clock, agent.context.sealer.last_contact_at, saved.save_later)
    agent.loop.on_decision = changes.update
    app = App(
        agent,
        members,
        postgres_uid(config),
        journal,
        heartbeats.key_for,
        agent.ask_for_pacemaker,
        passwords=functools.partial(passwords.for_peers, postgres_plan(config)),
        bundle=agent.upgrade_bundle,
        other_generation=[m.name for m in config.other_members],
        partner_network=config.partner.network if config.partner else "",
        admits=agent.context.retirements.admits,
    )
    return Wired(agent, HttpServers(app), peers, of_replicas, lock)


def open_listeners(config: Config, wired: Wired) -> None:
    """Start listening for operators and peers, and start polling the peers. Raises AgentError."""
    wired.listeners.open_unix(config.run_dir / "control.sock")
    try:  # only PostgreSQL's archive and restore commands need this socket
        wired.listeners.open_unix(config.postgres.socket_dir / WAL_SOCKET, config.postgres.user)
    except CannotListen as error:
        wired.agent.context.journal.problem("the socket for PostgreSQL's archive", error)
    wired.listeners.open_https(
        config.me.address, config.peers.port, ca=config.tls.ca, cert=config.tls.cert, key=config.tls.key
    )
    if config.peers.check_port:
        wired.listeners.open_checks(config.me.address, config.peers.check_port, Checks(wired.agent.report))
    wired.peers.start()
    wired.replicas.start()
    try:  # only the monitor needs this socket
        status = Checks(wired.agent.report, wired.agent.cluster)
        wired.listeners.open_status(config.postgres.socket_dir / STATUS_SOCKET, status)
    except CannotListen as error:
        wired.agent.context.journal.problem("the socket for the monitor", error)


def take_lock(run_dir: Path) -> int:
    """Take the lock that allows one agent per node. Raises AlreadyRunning."""
    run_dir.mkdir(mode=0o755, parents=True, exist_ok=True)
    fd = os.open(run_dir / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as error:
        os.close(fd)
        raise AlreadyRunning(
            f"another agent holds {run_dir / 'lock'}",
            hint="See `systemctl status failover-agent`.",
            object=str(run_dir / "lock"),
            value="held by another agent",
            expected="not held",
        ) from error
    return fd


def make_state_files(config: Config) -> JsonStateFiles:
    """Return the state files. Those about the data move with its volume to a new instance (S12, N2).

    The copy has the node's name, because a promotion means nothing to a cluster built from an EBS snapshot.
    """
    copy = config.postgres.data_dir.with_name(f".{config.cluster}.{config.node}.json")
    return CopiedStateFiles(config.state_dir, copy, (verification.MARK, VERIFY_DUE, promotions.STATE_FILE))


def make_ports(
    config: Config, clock: SystemClock, peers: HttpPeers, heartbeats: UdpHeartbeats, unit: Unit
) -> Ports:
    timing = config.timing()
    ENDPOINT_NAMES.keep_in(config.run_dir / "aws-addresses.json")
    credentials = aws.CredentialsAhead()
    dynamodb = aws.client(
        "dynamodb",
        region=config.store.region,
        endpoint_url=config.store.endpoint_url,
        timeout_s=timing.request_timeout_s + LONGEST_DELAY_S,  # the store gives up sooner, unless it is slow
        credentials=credentials,
    )
    ec2 = functools.cache(  # one client for all: EC2's model is the largest part of it
        lambda: aws.client(
            "ec2",
            region=config.ec2.region,
            endpoint_url=config.ec2.endpoint_url,
            timeout_s=ec2_timeout_s(timing.request_timeout_s),
            credentials=credentials,
        )
    )
    store_delay = StoreDelay()
    store = functools.partial(store_of, config, dynamodb, store_delay, clock)
    far = make_partner_peers(config, clock)

    def ask_passwords(name: str) -> Mapping[str, object] | Unknown:
        if not is_qualified(name):
            return peers.ask_passwords(name)
        return far.ask_passwords(name) if far else Unknown("a migration's source has no agent")

    postgres = LocalPostgres(postgres_plan(config), unit, clock, ask_passwords)
    return Ports(
        clock=clock,
        store=store(config.generation),
        store_delay=store_delay,
        cluster_store=store(1) if config.generation > 1 else None,
        other_generation=make_other_generation(config, clock, store),
        partner=make_source(config, credentials) or make_partner(config, far, credentials),
        partner_archive=PgBackRestPartner(postgres_plan(config)) if config.partner else None,
        gate=NftGate(gate_plan(config), clock),
        addresses=DummyAddresses(),
        routes=Ec2RouteTables(
            ec2, table_ids=config.ec2.route_table_ids, request_timeout_s=timing.request_timeout_s
        ),
        postgres=postgres,
        in_place_restore=postgres,
        copies=postgres.copies(always=config.copies_from == "backup")
        if config.copies_from != "primary"
        else None,
        peers=peers,
        supervisor=NotifySupervisor(),
        run_files=JsonStateFiles(config.run_dir),
        state_files=make_state_files(config),
        bootstrap_token=TokenFile(config.secrets.bootstrap_token),
        probes=NodeProbes(postgres_plan(config), config.limits(), clock),
        fence=make_fence(config, ec2),
        egress=make_egress(config, ec2),
        heartbeats=heartbeats,
        clients=TcpClients(clock),
        pooler=make_pooler(config, clock),
        pacemaker=PacemakerTools(),
        upgrade=LocalUpgrade(postgres_plan(config)),
        bundles=HttpBundles(peers, Workspace(postgres_plan(config)).fetched),
    )


def store_of(
    config: Config, dynamodb: DynamoDBClient, delay: StoreDelay, clock: SystemClock, generation: int
) -> DynamoLeaseStore:
    return DynamoLeaseStore(
        dynamodb,
        table=config.store.table,
        cluster=partition_key(config.cluster, generation),
        request_timeout_s=config.timing().request_timeout_s,
        delay=delay,
        now=clock.now,
    )


def make_other_generation(
    config: Config, clock: SystemClock, store: Callable[[int], DynamoLeaseStore]
) -> OtherGeneration | None:
    if (other := config.other_generation) is None:
        return None
    members = tuple(member(m) for m in other.members if not m.replica)
    peers = make_outsiders(config, clock, members)  # never started
    return OtherGeneration(other.number, members, store(other.number), peers)


def make_partner(
    config: Config, peers: HttpPeers | None, credentials: aws.CredentialsAhead
) -> Partner | None:
    if config.partner is None or peers is None:
        return None
    store = open_witness(config, credentials)
    return Partner(config.partner.cluster, config.partner.region, partner_members(config), peers, store)


def make_source(config: Config, credentials: aws.CredentialsAhead) -> Partner | None:
    if (source := open_source(config, postgres_plan(config), credentials)) is None:
        return None
    return Partner(config.partner_name, config.store.region, (), None, None, source.answer)


def make_pooler(config: Config, clock: SystemClock) -> Pooler:
    port = next((e.port for e in config.endpoints if e.leads_to == "pool"), 0)
    return UnitPooler(port, clock) if port else NoPooler()


def make_egress(config: Config, ec2: Callable[[], EC2Client]) -> Ec2Egress:
    return Ec2Egress(
        ec2,
        cluster=config.cluster,
        table_ids=config.ec2.route_table_ids,
        members={member.instance_id: member.name for member in config.counting},
        request_timeout_s=config.timing().request_timeout_s,
        answers=host_answers,
        agents={member.name: (member.address, config.peers.port) for member in config.members},
    )


def make_fence(config: Config, ec2: Callable[[], EC2Client]) -> Fence:
    timeout_s = config.timing().request_timeout_s
    if config.fencing.method == "stop-instance":
        return StopInstance(ec2, request_timeout_s=timeout_s)
    if config.fencing.method == "isolate":
        return IsolateSubnet(ec2, acl_id=config.fencing.acl_id, request_timeout_s=timeout_s)
    return NoFencing()


def make_peers(config: Config, clock: SystemClock) -> HttpPeers:
    timing = config.timing()
    return HttpPeers(
        config.node,
        others(config),
        port=config.peers.port,
        context=client_context(config.tls.ca, config.tls.cert, config.tls.key),
        clock=clock,
        ask_s=timing.ask_s,
        request_timeout_s=timing.request_timeout_s,
        lists_clients=not config.me.replica,
    )


def make_outsiders(config: Config, clock: SystemClock, nodes: tuple[Member, ...]) -> HttpPeers:
    """Reach nodes that never count, slowly and with threads that no vote or promise needs (S11)."""
    return HttpPeers(
        config.node,
        nodes,
        port=config.peers.port,
        context=client_context(config.tls.ca, config.tls.cert, config.tls.key),
        clock=clock,
        ask_s=REPLICAS_ASK_S,
        request_timeout_s=config.timing().request_timeout_s,
        lists_clients=False,
        retry_s=REPLICAS_ASK_S,
    )


def make_heartbeats(config: Config, clock: SystemClock, peers: HttpPeers) -> UdpHeartbeats:
    return UdpHeartbeats(
        config.node,
        {} if config.me.replica else {m.name: m.address for m in others(config)},
        address=config.me.address,
        port=config.peers.port,
        pulse_s=config.timing().pulse_s,
        clock=clock,
        ask_key=peers.ask_heartbeat_key,
        ask_otherwise=peers.ask_soon,
    )


def settings(config: Config, version: str) -> Settings:
    tls = config.tls
    return Settings(
        cluster=config.cluster,
        generation=config.generation,
        me=member(config.me),
        others=others(config),
        replicas=replicas(config),
        boot_id=BOOT_ID.read_text().strip(),
        interface_id=config.instance.interface_id,
        timings=config.timing(),
        endpoints=tuple(Endpoint(e.name, e.vip, e.port, e.leads_to, e.nodes or ()) for e in config.endpoints),
        lag_limit_bytes=config.lag_limit_bytes,
        max_staleness_s=config.max_staleness_s,
        priority=config.priority,
        nofailover=config.nofailover or config.replay_delay_min > 0 or config.me.replica,
        replay_delay_min=config.replay_delay_min,
        mode=config.mode,
        leave_after_s=config.leave_after_s,
        version=version,
        limits=config.limits(),
        fencing=config.fence_policy(),
        failsafe=config.failsafe,
        relay=config.relay,
        archive_accepts_repeats=config.archive_accepts_repeats,
        lose_unlogged_rows=config.lose_unlogged_rows,
        egress_kind=config.ec2.way_out,
        postgres_version=config.postgres.version,
        certificates=expiries(
            {"agent": tls.cert, "postgresql": tls.cert.with_name("server.crt"), "authority": tls.ca}
            | ({"replication": tls.replication_cert} if tls.replication_cert else {})
        ),
    )
