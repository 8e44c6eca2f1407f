"""EC2 checks, made with this node's IAM role: network interface, route tables and permissions."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import TYPE_CHECKING

from failover_agent.adapters.aws import client as aws
from failover_agent.adapters.aws.egress import Ec2Egress
from failover_agent.adapters.aws.fencing import IsolateSubnet, StopInstance
from failover_agent.config import Config
from failover_agent.core.model import LeaseItem, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.errors import Ec2Unreachable
from primacy.node.ctl.doctor.checks import Finding, attempt, errors_among, once
from primacy.node.ctl.doctor.inspect_aws import Ec2Inspector
from primacy.node.ctl.doctor.peers import PeerChecks
from primacy.node.storage import settings as storage_settings
from primacy.node.storage import volumes
from primacy_base.common.aws_clients import by_service

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

API_TIMEOUT_S = 5.0


@functools.cache
def _credentials() -> aws.CredentialsAhead:
    return aws.CredentialsAhead()


@by_service
def client(service: str, region: str, endpoint_url: str) -> object:
    return aws.client(  # type: ignore[call-overload]  # the decorator checks the service
        service,
        region=region,
        endpoint_url=endpoint_url,
        timeout_s=API_TIMEOUT_S,
        credentials=_credentials(),
    )


class Cloud:
    def __init__(self, config: Config, neighbours: PeerChecks) -> None:
        self._config = config
        self._neighbours = neighbours
        self._client: Callable[[], EC2Client] = lambda: client(
            "ec2", config.ec2.region, config.ec2.endpoint_url
        )
        self._ec2 = Ec2Inspector(self._client)
        self._tables = once(lambda: self._ec2.tables(config.ec2.route_table_ids))

    def interface(self) -> Finding:
        interface_id = self._config.instance.interface_id
        on = self._ec2.source_dest_check(interface_id)
        found = f"source/destination check of {interface_id} is {'on' if on else 'off'}"
        return Finding(found, diagnostics.source_dest_check(interface_id, on))

    def routes(self, lease: LeaseItem | None) -> Finding:
        """Check the endpoints' routes. Without the clients, they may point to the other generation."""
        has_clients = lease.clients if lease else self._config.generation == 1
        tables, interfaces = self._tables(), self._neighbours.interfaces() if has_clients else {}
        errors = list(diagnostics.tables_exist(self._config.ec2.route_table_ids, tables))
        shown = []
        for endpoint in self._config.endpoints:
            if lease and lease.follows and endpoint.leads_to == "primary":
                shown.append(f"{endpoint.vip} is unused in a standby cluster")
                continue
            for table in tables:
                errors += diagnostics.route(endpoint.name, endpoint.vip, table, interfaces, endpoint.leads_to)
                target = table.target_of(endpoint.vip)
                name = next((n for n, i in interfaces.items() if i == target), target or "nowhere")
                shown.append(f"{endpoint.vip} in {table.id} → {name}")
        return Finding("; ".join(shown), tuple(errors))

    def addresses(self) -> Finding:
        tables, endpoints = self._tables(), self._config.endpoints
        errors = [error for e in endpoints for error in diagnostics.vip_outside(e.name, e.vip, tables)]
        networks = ", ".join(sorted({cidr for table in tables for cidr in table.vpc_cidrs}))
        return Finding(f"{', '.join(e.vip for e in endpoints)}; the VPC has {networks}", tuple(errors))

    def permissions(self) -> Finding:
        vip = self._config.endpoints[0].vip  # the permission is per route table, so any address works
        tables, interface_id = self._tables(), self._config.instance.interface_id
        errors = errors_among(attempt(self._ec2.prove_may_route, one, vip, interface_id) for one in tables)
        return Finding(f"ec2:ReplaceRoute, ec2:CreateRoute on {len(tables)} route tables", errors)

    def egress(self) -> Finding:
        """Check that this node can inspect the NAT instances, and report each route table's default route."""
        config = self._config
        if config.ec2.way_out != "nat-instances":
            return Finding(f"{config.ec2.way_out}: no agent repairs it")
        seen = Ec2Egress(
            self._client,
            cluster=config.cluster,
            table_ids=config.ec2.route_table_ids,
            members={member.instance_id: member.name for member in config.counting},
            request_timeout_s=API_TIMEOUT_S,
        ).observe()
        if isinstance(seen, Unknown):
            raise seen.cause or Ec2Unreachable.about(
                "NAT instances", value=seen.why, expected="a response", hint="Run the checks again."
            )
        names = {nat.interface_id: nat.name for nat in seen.nats}
        shown = (f"{t.table_id} → {names.get(t.leads_to, t.leads_to or 'nowhere')}" for t in seen.tables)
        return Finding("; ".join(shown))

    def fencing(self) -> Finding:
        """Check that this node is permitted to fence every other node with the configured method."""
        config, others = self._config, [m for m in self._config.counting if m.name != self._config.node]
        if config.fencing.method == "none" or config.me.replica:
            return Finding("nobody is fenced")
        fence = (
            StopInstance(self._client, request_timeout_s=API_TIMEOUT_S)
            if config.fencing.method == "stop-instance"
            else IsolateSubnet(self._client, acl_id=config.fencing.acl_id, request_timeout_s=API_TIMEOUT_S)
        )
        errors = errors_among(attempt(fence.prove, m.instance_id) for m in others)
        names = ", ".join(m.name for m in others) or "nobody"
        return Finding(f"{config.fencing.method} of {names}", errors)

    def replicas(self) -> Finding:
        """Check that this node's monitor is permitted to start and stop the read replicas."""
        replicas = [member for member in self._config.members if member.replica]
        stop = StopInstance(self._client, request_timeout_s=API_TIMEOUT_S)
        errors = errors_among(attempt(stop.prove, member.instance_id) for member in replicas)
        return Finding(f"may start and stop {', '.join(member.name for member in replicas)}", errors)

    def storage(self) -> Finding:
        """Check that this node is permitted to grow its data volume."""
        settings = storage_settings.load(storage_settings.PATH)
        volumes.prove_may_grow(self._client(), settings.volumes[settings.node])
        return Finding(f"ec2:ModifyVolume on {settings.volumes[settings.node]}, up to {settings.max_gib} GiB")
