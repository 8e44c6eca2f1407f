"""Decides what a teardown may delete from a VPC. Changes nothing.

A resource is kept if anything that stays needs it, directly or through others. Tags record which clusters use
it, but released clusters and other workloads record nothing, so the VPC's contents decide as well. A host
that is older than an endpoint or a NAT gateway has worked without it, and does not count as its user.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from datetime import UTC, datetime
from functools import cached_property
from typing import Any

from primacy.controller.network.vpc import (
    ABANDONED,
    ACL,
    ADDRESS,
    CONNECT,
    ENDPOINT,
    GATEWAY,
    GROUP,
    INSTANCE,
    INTERFACE,
    NAT,
    PEERING,
    SUBNET,
    TABLE,
    VPC,
    Part,
    Vpc,
    created_by,
    targets,
)
from primacy.controller.reader_balancer import POLICIES, name_of
from primacy_base.common.ownership import Owner

UNKNOWN_AGE = datetime.max.replace(tzinfo=UTC)  # counts as younger than anything


class Dependents:
    """`named` holds the IDs that the inventory names, and `private` those of the nodes' subnets."""

    def __init__(self, vpc: Vpc, owner: Owner, named: Collection[str], private: Collection[str]) -> None:
        self.vpc = vpc
        self.owner = owner
        self._named = named
        self._private = private

    @cached_property
    def parts(self) -> dict[str, Part]:
        """The VPC's contents by ID, and an internet gateway that an interrupted run left detached."""
        detached = [one for one in created_by(self.vpc.ec2, GATEWAY, self.owner) if not one["Attachments"]]
        return {part.id: part for part in (*self.vpc.all(), *detached)}

    def is_abandoned(self, part: Part) -> bool:
        """True if the teardown of its creator has kept it, and no cluster of that name was built since."""
        return ABANDONED in part.tags and all(one.creator != part.creator for one in self.vpc.all(INSTANCE))

    @cached_property
    def held(self) -> set[Part]:
        """The resources that this cluster may delete: its own, and the abandoned ones that it uses."""
        parts = [part for part in self.parts.values() if part.kind not in (INSTANCE, PEERING)]
        deletable = [part for part in parts if not _is_default(part)]
        own = {part for part in deletable if part.is_from(self.owner)}

        abandoned = {part for part in deletable if self.is_abandoned(part) and part.kind != VPC}
        used = [part for part in abandoned if self.owner.uses(part.tags) and part.id not in self._named]
        inherited = abandoned & self.reached(used, without=self._named)

        exempt = {*self._named, *self._fixtures}
        return {part for part in own | inherited if part.id not in exempt}

    def successors(self, part: Part) -> set[str]:
        """Return the other clusters that have recorded their use, or that depend on a gateway or endpoint."""
        users = self.users_of(part) if part.kind in (CONNECT, ENDPOINT, NAT, GATEWAY) else ()
        return {*self.owner.other_users(part.tags), *(user.creator for user in users if user.creator)}

    @cached_property
    def kept(self) -> dict[Part, list[str]]:
        """The held resources that must stay, each with those who need it."""
        kept: dict[Part, list[str]] = {}
        for part in sorted(self.parts.values(), key=lambda one: (one.kind != INSTANCE, one.id)):
            reasons = self._reasons_to_keep(part)
            if not reasons:
                continue

            for needed in self.reached([part]) & self.held:
                earlier = kept.get(needed, [])
                kept[needed] = list(dict.fromkeys(earlier + reasons))
        return kept

    def _reasons_to_keep(self, part: Part) -> list[str]:
        """Return those for whom a resource outlives the teardown, together with all that it needs."""
        if part in self.held:
            return [f"the cluster '{name}'" for name in self.owner.other_users(part.tags)]
        return [f"the {part}"] if self._stays(part) else []

    def users_of(self, part: Part) -> list[Part]:
        """Return the other hosts and route tables that directly depend on a gateway or an endpoint."""
        others = [*self._hosts, *(table for table in self.vpc.all(TABLE) if not self.is_managed(table))]
        return [other for other in others if part.id in self._needs[other.id]]

    def is_managed(self, table: Part) -> bool:
        """True for a table in which clusters add the default route and the gateway endpoints."""
        return table.is_from(self.owner) or self.is_abandoned(table) or table in self._node_tables

    def routes_for_others(self, table: Part, target: Part) -> bool:
        """True if others need the table's route to this target."""
        if not self.is_managed(table) or self._is_recorded_by_others(table):
            return True
        return any(table in self._tables_of(host) and self._uses(host, target) for host in self._hosts)

    def _is_recorded_by_others(self, table: Part) -> bool:
        subnets = [subnet for subnet in self.vpc.all(SUBNET) if self.vpc.table_of(subnet.id) == table]
        return any(self.owner.other_users(subnet.tags) for subnet in subnets)

    @cached_property
    def _node_tables(self) -> set[Part]:
        return {self.vpc.table_of(subnet) for subnet in self._private if subnet in self.parts}

    @cached_property
    def _fixtures(self) -> dict[str, Part]:
        """The instance, gateway or endpoint that each network interface belongs to."""
        fixtures: dict[str, Part] = {}
        for part in self.vpc.all(INSTANCE, NAT, ENDPOINT, CONNECT):
            links = part.fields.get("NetworkInterfaces") or part.fields.get("NatGatewayAddresses") or ()
            ids = [link.get("NetworkInterfaceId") for link in links]
            fixtures |= dict.fromkeys([*ids, *part.fields.get("NetworkInterfaceIds", ())], part)

        for endpoint in self.vpc.all(CONNECT):  # it lists no interface while it changes
            for interface in self.vpc.all(INTERFACE):
                if interface["SubnetId"] == endpoint["SubnetId"] and _groups(interface) == _groups(endpoint):
                    fixtures.setdefault(interface.id, endpoint)
        return fixtures

    def _stays(self, part: Part) -> bool:
        """True if a resource that is not held outlives the teardown, and is more than a piece of another."""
        if part.kind == INSTANCE:
            return not part.is_from(self.owner)
        if part.kind == INTERFACE:
            of_balancer = part.fields.get("Description", "").startswith(
                tuple(f"ELB net/{name_of(self.owner.cluster, side)}/" for side in POLICIES)
            )
            return part.id not in self._fixtures and not of_balancer
        if part.kind == TABLE and _is_default(part):
            return self.parts[self.vpc.id] not in self.held
        return part.kind not in (VPC, ADDRESS) and not part.state.startswith("delet")

    @cached_property
    def _hosts(self) -> list[Part]:
        """Others' instances, and the interfaces of such services as Lambda, ECS and RDS."""
        attached = [
            one
            for one in self.vpc.all(INTERFACE)
            if one["Status"] == "in-use"
            and one.fields.get("InterfaceType", "interface") in ("interface", "lambda")
        ]
        return [one for one in (*self.vpc.all(INSTANCE), *attached) if self._stays(one)]

    def reached(self, start: Iterable[Part], without: Collection[str] = ()) -> set[Part]:
        """Return these resources and all that they need, except through those with the IDs in `without`."""
        reached = set()
        waiting = list(start)
        while waiting:
            part = waiting.pop()
            if part not in reached:
                reached.add(part)
                waiting += [self.parts[name] for name in self._needs[part.id] if name not in without]
        return reached

    @cached_property
    def _needs(self) -> dict[str, set[str]]:
        needs = {name: set(self._needed_by(part)) for name, part in self.parts.items()}
        for interface, fixture in self._fixtures.items():
            needs[fixture.id] |= needs.get(interface, set())
        for host in self._hosts:
            needs[host.id] |= set(self._paths_of(host))
        return {name: ids & self.parts.keys() for name, ids in needs.items()}

    def _needed_by(self, part: Part) -> Iterator[str]:
        if not _is_default(part) and part.kind != ADDRESS and part.fields.get("Attachments") != []:
            yield self.vpc.id
        yield from _subnets(part)
        yield from _groups(part)

        if part.kind == SUBNET:
            yield self.vpc.table_of(part.id).id
            yield from (acl.id for acl in self.vpc.all(ACL) if part.id in _associated_subnets(acl))
        elif part.kind == TABLE and not self.is_managed(part):
            yield from (target for route in part["Routes"] for target in targets(route))
        elif part.kind == GROUP:
            rules = [*part["IpPermissions"], *part["IpPermissionsEgress"]]
            yield from (pair["GroupId"] for rule in rules for pair in rule.get("UserIdGroupPairs", ()))
        elif part.kind == ENDPOINT and not part.is_from(self.owner) and not self.is_abandoned(part):
            yield from part.fields.get("RouteTableIds", ())
        elif part.kind == NAT:
            yield from (address.get("AllocationId", "") for address in part["NatGatewayAddresses"])
        elif part.kind == INTERFACE:
            yield from (a.id for a in self.vpc.all(ADDRESS) if a.fields.get("NetworkInterfaceId") == part.id)

        if part.kind == NAT or part.fields.get("Association", {}).get("PublicIp"):
            yield from (gateway.id for gateway in self.vpc.all(GATEWAY) if part.fields.get("SubnetId"))

    def _tables_of(self, host: Part) -> list[Part]:
        """Return the tables of a host's subnets, and those in which a cluster's agents route to it."""
        routed = [t for t in self.vpc.all(TABLE) if any(host.id in targets(route) for route in t["Routes"])]
        return [*map(self.vpc.table_of, _subnets(host)), *(routed if host.creator else ())]

    def _paths_of(self, host: Part) -> Iterator[str]:
        """Yield the tables through which a host is reached, and the gateways and endpoints that it uses."""
        tables = self._tables_of(host)
        ids = {target for table in tables for route in table["Routes"] for target in targets(route)}
        offered = [self.parts[name] for name in ids & self.parts.keys()]
        offered += [*self.vpc.endpoints("Interface"), *self.vpc.all(CONNECT)]
        yield from (part.id for part in offered if part.kind != INTERFACE and self._uses(host, part))

        for table in tables:
            yield table.id
            if host.creator:
                yield from _associated_subnets(table)

    def _uses(self, host: Part, part: Part) -> bool:
        """True if a host that can reach a gateway, an endpoint or a NAT instance may depend on it."""
        if part.kind == GATEWAY:
            return True

        is_in_ours = any(self.parts[subnet].is_from(self.owner) for subnet in _subnets(host))
        is_younger = is_in_ours or _since(host) >= self._since(part)
        is_cluster = bool(host.creator)
        # Only a cluster with `primacy_egress: endpoints` has this group.
        by_endpoints = any(group["GroupName"] == f"{host.creator}-api" for group in self.vpc.all(GROUP))

        if part.kind == CONNECT:
            return is_cluster and (is_younger or host.is_released)
        if part.kind != ENDPOINT:
            return is_younger or (is_cluster and not by_endpoints)
        if part["VpcEndpointType"] == "Gateway":
            return is_younger or is_cluster

        # Without the endpoint, the service's name resolves to its public addresses again.
        has_egress = all(map(self.vpc.has_egress, _subnets(host)))
        return by_endpoints or (not has_egress and (is_younger or is_cluster))

    def _since(self, part: Part) -> datetime:
        """A NAT instance may have been replaced, so its cluster's oldest instance counts."""
        if part.kind == INSTANCE:
            return min(_since(one) for one in self.vpc.all(INSTANCE) if one.creator == part.creator)
        times = (part.fields.get(name) for name in ("CreateTime", "CreationTimestamp", "CreatedAt"))
        return _whole_seconds(next(filter(None, times), datetime.min.replace(tzinfo=UTC)))


def _since(host: Part) -> datetime:
    """Every start resets an instance's LaunchTime, but not the time at which its volumes were attached."""
    links = [one.get("Ebs", {}) for one in host.fields.get("BlockDeviceMappings", ())]
    times = [link.get("AttachTime") for link in (*links, host.fields.get("Attachment", {}))]
    return _whole_seconds(min(filter(None, [host.fields.get("LaunchTime"), *times]), default=UNKNOWN_AGE))


def _whole_seconds(time: datetime) -> datetime:
    return time.replace(microsecond=0)  # EC2 reports fractions for only some kinds


def _is_default(part: Part) -> bool:
    """True for what EC2 creates and deletes with the VPC."""
    if part.kind == TABLE:
        return any(link.get("Main") for link in part["Associations"])
    return bool(part.kind == ACL and part["IsDefault"]) or (
        part.kind == GROUP and part["GroupName"] == "default"
    )


def _subnets(part: Part) -> set[str]:
    places: list[Any] = [part.fields, *part.fields.get("NetworkInterfaces", ())]
    return {one["SubnetId"] for one in places if one.get("SubnetId")} | set(part.fields.get("SubnetIds", ()))


def _associated_subnets(part: Part) -> set[str]:
    """Return the subnets of a route table or a network ACL."""
    return {link["SubnetId"] for link in part["Associations"] if "SubnetId" in link}


def _groups(part: Part) -> set[str]:
    groups = part.fields.get("Groups") or part.fields.get("SecurityGroups") or ()
    return {group["GroupId"] for group in groups} | set(part.fields.get("SecurityGroupIds", ()))
