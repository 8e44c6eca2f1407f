"""Create, update or delete a cluster's Network Load Balancers: the readers', and the writer's.

The file `reader-balancer` or `writer-balancer` in the secrets directory exists for as long as any part of
that balancer may, and holds its DNS name.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal, ParamSpec, TypedDict, TypeVar, cast

from primacy.controller import aws, diff, program
from primacy.controller.aws import unless, where
from primacy.controller.ownership.guard import is_foreign, is_ours, objection
from primacy_base.common.errors import Failure
from primacy_base.common.files import write_durably
from primacy_base.common.ownership import Owner, Resource, tag_list, tags_from
from primacy_base.common.wait import poll

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_elbv2 import ElasticLoadBalancingv2Client
    from mypy_boto3_elbv2.type_defs import (
        LoadBalancerAttributeTypeDef,
        LoadBalancerTypeDef,
        RegisterTargetsInputTypeDef,
        TargetGroupAttributeTypeDef,
        TargetGroupTypeDef,
    )

STEP_S = 2.0
PATIENCE_S = 600.0
P = ParamSpec("P")
T = TypeVar("T")
# Otherwise pg_hba.conf and the security group would see every client as the balancer.
GROUP_ATTRIBUTES = {"preserve_client_ip.enabled": "true"}
TERMINATES = "target_health_state.unhealthy.connection_termination.enabled"
DRAINING_S = "target_health_state.unhealthy.draining_interval_seconds"
BALANCER_ATTRIBUTES = {
    "load_balancing.cross_zone.enabled": "true",
    # A client then uses one address. Through two, sessions with the same source port could meet on a node.
    "dns_record.client_routing_policy": "availability_zone_affinity",
}


@dataclass(frozen=True, slots=True)
class Policy:
    """The nodes that a balancer uses, and what happens to the sessions of one that fails its checks."""

    path: str
    unhealthy_after: int  # consecutive checks
    attributes: Mapping[str, str]


POLICIES = {
    # A node that is drained or lags keeps its sessions, for AWS's maximum of 100 hours.
    "reader": Policy("/reader", 2, {TERMINATES: "false", DRAINING_S: "360000"}),
    # Only a reset frees a client whose write a dead primary never acknowledged. An agent's restart causes
    # none: three checks span 10 s, and after that AWS fails open, because no other target is healthy <NLB
    # user guide: health checks>.
    "writer": Policy("/primary", 3, {TERMINATES: "true"}),
}


class HealthCheck(TypedDict):
    """The fields that CreateTargetGroup and ModifyTargetGroup both take."""

    HealthCheckProtocol: Literal["HTTP"]
    HealthCheckPort: str
    HealthCheckPath: str
    HealthCheckIntervalSeconds: int
    HealthCheckTimeoutSeconds: int
    HealthyThresholdCount: int
    UnhealthyThresholdCount: int


def health_check(policy: Policy, port: str) -> HealthCheck:
    """Return the fastest check that AWS allows."""
    return {
        "HealthCheckProtocol": "HTTP",
        "HealthCheckPort": port,
        "HealthCheckPath": policy.path,
        "HealthCheckIntervalSeconds": 5,
        "HealthCheckTimeoutSeconds": 4,
        "HealthyThresholdCount": 2,
        "UnhealthyThresholdCount": policy.unhealthy_after,
    }


def name_of(cluster: str, side: str = "reader") -> str:
    """Return the name of the balancer and its target group, which may have only 32 characters."""
    digest = hashlib.sha256(cluster.encode()).hexdigest()[:8]
    return re.sub(r"[^A-Za-z0-9]+", "-", f"{side}-{cluster[:16]}-{digest}")


def resources(elb: ElasticLoadBalancingv2Client, owner: Owner, side: str = "reader") -> Iterator[Resource]:
    """Yield the target group, the balancer and its listeners. Those of a release have no tags."""
    _, of_group = _look_up_group(elb, owner.cluster, side)
    balancer, of_balancer = _look_up_balancer(elb, owner.cluster, side)
    yield from filter(None, (of_group, of_balancer))
    if balancer and is_ours(of_balancer, owner):
        for listener in elb.describe_listeners(LoadBalancerArn=balancer["LoadBalancerArn"])["Listeners"]:
            one = _resource(elb, "listener", listener["ListenerArn"], side)
            yield replace(one, implied_tags=owner.tags())


def _look_up_group(
    elb: ElasticLoadBalancingv2Client, cluster: str, side: str
) -> tuple[TargetGroupTypeDef | None, Resource | None]:
    names = [name_of(cluster, side)]
    found = unless(lambda: elb.describe_target_groups(Names=names)["TargetGroups"][0], "TargetGroupNotFound")
    return found, _resource(elb, "target group", found["TargetGroupArn"], side) if found else None


def _look_up_balancer(
    elb: ElasticLoadBalancingv2Client, cluster: str, side: str
) -> tuple[LoadBalancerTypeDef | None, Resource | None]:
    names = [name_of(cluster, side)]
    found = unless(
        lambda: elb.describe_load_balancers(Names=names)["LoadBalancers"][0], "LoadBalancerNotFound"
    )
    return found, _resource(elb, "load balancer", found["LoadBalancerArn"], side) if found else None


def _resource(elb: ElasticLoadBalancingv2Client, kind: str, arn: str, side: str) -> Resource:
    return Resource(
        kind,
        arn,
        tags_from(elb.describe_tags(ResourceArns=[arn])["TagDescriptions"][0].get("Tags")),
        lambda tags: elb.add_tags(ResourceArns=[arn], Tags=tag_list(tags)),
        f"choose another primacy_cluster, or set primacy_{side}_balancer: false.",
    )


class Balancer:
    """One of a cluster's balancers. Every method can be repeated after an interruption."""

    def __init__(
        self,
        elb: ElasticLoadBalancingv2Client,
        ec2: EC2Client,
        cluster: str,
        secrets_dir: Path,
        side: str = "reader",
        *,
        dry: bool = False,
    ) -> None:
        self._only_checks = dry
        self._elb = elb
        self._ec2 = ec2
        self._name = name_of(cluster, side)
        self._side = side
        self._policy = POLICIES[side]
        self._owner = Owner.from_environment(cluster, elb.meta.region_name)
        self._record = secrets_dir / f"{side}-balancer"
        self._label = f"load balancer {self._name}"
        self.changed: list[str] = []
        self.is_due = False  # a dry run has found that a real one would wait, fail or delete the record

    def create(self, vpc_id: str, port: str, check_port: str, *subnets: str) -> None:
        """Start to create the balancer, without targets. AWS takes a few minutes to activate it."""
        elb = self._elb
        tags = tag_list(self._owner.tags())
        group = self._group()
        balancer = self._balancer()
        if group is None or balancer is None:
            diff.creation(self._label)
            if self._only_checks:
                self.changed.append("create_load_balancer")
                return
        if not self._record.exists() and not self._only_checks:
            write_durably(self._record, b"")

        check = health_check(self._policy, check_port)
        if group is None:
            # Not `ip`: AWS skips stopped instances, even when no target is healthy and all get connections.
            group = self._change(
                elb.create_target_group,
                Name=self._name,
                Tags=tags,
                Protocol="TCP",
                Port=int(port),
                VpcId=vpc_id,
                TargetType="instance",
                Matcher={"HttpCode": "200"},
                **check,
            )["TargetGroups"][0]
        group_arn = group["TargetGroupArn"]
        if any(group.get(key) != value for key, value in check.items()):
            diff.change(self._label, "health check", {key: group.get(key) for key in check}, check)
            self._change(elb.modify_target_group, TargetGroupArn=group_arn, **check)
        self._set_group_attributes(group_arn)

        if balancer is None:
            balancer = self._change(
                elb.create_load_balancer,
                Name=self._name,
                Tags=tags,
                Type="network",
                Scheme="internal",
                Subnets=subnets,
            )["LoadBalancers"][0]
        arn = balancer["LoadBalancerArn"]
        if set(subnets) - (present := {zone["SubnetId"] for zone in balancer["AvailabilityZones"]}):
            diff.change(self._label, "subnets", sorted(present), sorted({*subnets, *present}))
            self._change(elb.set_subnets, LoadBalancerArn=arn, Subnets=sorted({*subnets, *present}))
        self._set_balancer_attributes(arn)

        listeners = aws.once_visible(elb.describe_listeners, LoadBalancerArn=arn)["Listeners"]
        if all(one["Port"] != int(port) for one in listeners):
            diff.change(self._label, "listener", None, port)
            self._change(
                elb.create_listener,
                LoadBalancerArn=arn,
                Protocol="TCP",
                Port=int(port),
                DefaultActions=[{"Type": "forward", "TargetGroupArn": group_arn}],
                Tags=tags,
            )
        recorded = self._record.read_text() if self._record.exists() else ""
        if recorded != balancer["DNSName"]:
            diff.change(self._label, "recorded name", recorded or None, balancer["DNSName"])
            if not self._only_checks:
                write_durably(self._record, balancer["DNSName"].encode())
            self.changed.append("record")

    def register(self, *instances: str, needs_healthy: bool = True) -> None:
        """Make these instances the targets. A stopped one stays registered, but AWS cannot add it."""
        group = self._group()
        if group is None and self._only_checks:
            self.is_due = True
            return  # `create` has reported it
        if group is None:
            raise Failure(
                "BalancerMissing", f"there is no target group {self._name}.", "run `primacy apply`."
            )
        self.deregister(*(self._states(group).keys() - set(instances)))
        running = [where("instance-state-name", "running")]
        found = self._ec2.describe_instances(InstanceIds=instances, Filters=running)["Reservations"]
        new = {one["InstanceId"] for each in found for one in each["Instances"]} - self._states(group).keys()
        if new:
            diff.change(self._label, "targets", [], sorted(new))
            self._change(self._elb.register_targets, **_targets(group, new))

        def awaited() -> str:
            balancer = self._balancer()
            state = balancer["State"]["Code"] if balancer else "missing"
            if state != "active":
                return f"it is {state}"
            states = self._states(group)
            serves = "healthy" in states.values() or not needs_healthy
            is_ready = serves and "initial" not in states.values()
            return "" if is_ready else f"its targets are {states}"

        check = f"{group['HealthCheckPort']}{self._policy.path}"
        self._wait(awaited, f"`curl NODE:{check}` says why a node fails its health check. Then repeat")

    def register_standbys(self, *instances: str) -> None:
        """Register the nodes of a standby cluster, none of which passes the writer's check."""
        self.register(*instances, needs_healthy=False)

    def deregister(self, *instances: str) -> None:
        group = self._group()
        if group and (leaving := self._states(group).keys() & set(instances)):
            diff.change(self._label, "targets", sorted(leaving), [])
            self._change(self._elb.deregister_targets, **_targets(group, leaving))

    def delete(self) -> None:
        """Delete the balancer, and wait until its interfaces no longer block the subnets' deletion."""
        group, of_group = _look_up_group(self._elb, self._owner.cluster, self._side)
        balancer, of_balancer = _look_up_balancer(self._elb, self._owner.cluster, self._side)
        if is_ours(of_balancer, self._owner) or is_ours(of_group, self._owner):
            diff.deletion(self._label)
            if self._only_checks:
                self.changed.append("delete_load_balancer")
        if self._only_checks:
            self.is_due = self._record.exists()
            return

        self._record.with_suffix(".verified").unlink(missing_ok=True)  # playbooks/internal/balancer.yml
        has_namesake = is_foreign(of_balancer, self._owner)
        if balancer and not has_namesake:
            self._change(self._elb.delete_load_balancer, LoadBalancerArn=balancer["LoadBalancerArn"])

        def interfaces() -> str:
            ours = [where("description", f"ELB net/{self._name}/*")]
            found = self._ec2.describe_network_interfaces(Filters=ours)["NetworkInterfaces"]
            return ", ".join(f"its interface {one['NetworkInterfaceId']} remains" for one in found)

        if not has_namesake:
            self._wait(interfaces, "repeat")
        if group and is_ours(of_group, self._owner):
            self._change(self._elb.delete_target_group, TargetGroupArn=group["TargetGroupArn"])
        self._record.unlink(missing_ok=True)

    def _group(self) -> TargetGroupTypeDef | None:
        return self._unless_foreign(*_look_up_group(self._elb, self._owner.cluster, self._side))

    def _balancer(self) -> LoadBalancerTypeDef | None:
        return self._unless_foreign(*_look_up_balancer(self._elb, self._owner.cluster, self._side))

    def _unless_foreign(self, found: T, resource: Resource | None) -> T:
        if resource and is_foreign(resource, self._owner):
            raise Failure("BalancerNameTaken", *objection(resource, self._owner))
        return found

    def _states(self, group: TargetGroupTypeDef) -> dict[str, str]:
        """Return the health of each registered instance. `draining` means that it has been deregistered."""
        found = self._elb.describe_target_health(TargetGroupArn=group["TargetGroupArn"])
        states = {t["Target"]["Id"]: t["TargetHealth"]["State"] for t in found["TargetHealthDescriptions"]}
        return {instance: state for instance, state in states.items() if state != "draining"}

    def _set_group_attributes(self, arn: str) -> None:
        found = aws.once_visible(self._elb.describe_target_group_attributes, TargetGroupArn=arn)
        values = {**GROUP_ATTRIBUTES, **self._policy.attributes}
        wanted: list[TargetGroupAttributeTypeDef] = [{"Key": key, "Value": values[key]} for key in values]
        if any(one not in found["Attributes"] for one in wanted):
            self._report_attributes(found["Attributes"], values)
            self._change(self._elb.modify_target_group_attributes, TargetGroupArn=arn, Attributes=wanted)

    def _set_balancer_attributes(self, arn: str) -> None:
        found = aws.once_visible(self._elb.describe_load_balancer_attributes, LoadBalancerArn=arn)
        wanted: list[LoadBalancerAttributeTypeDef] = [
            {"Key": key, "Value": value} for key, value in BALANCER_ATTRIBUTES.items()
        ]
        if any(one not in found["Attributes"] for one in wanted):
            self._report_attributes(found["Attributes"], BALANCER_ATTRIBUTES)
            self._change(self._elb.modify_load_balancer_attributes, LoadBalancerArn=arn, Attributes=wanted)

    def _report_attributes(self, found: Iterable[Mapping[str, object]], wanted: Mapping[str, str]) -> None:
        present = {one["Key"]: one["Value"] for one in found}
        diff.change(self._label, "attributes", {key: present.get(key) for key in wanted}, wanted)

    def _change(self, call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        self.changed.append(call.__name__)
        if self._only_checks:
            return cast("T", None)  # only a creation's result is used, and a check stops before that
        return aws.once_visible(call, *args, **kwargs)

    def _wait(self, awaited: Callable[[], str], remedy: str) -> None:
        if self._only_checks:
            self.is_due = bool(awaited())
            return
        for _ in poll(PATIENCE_S, STEP_S):
            if not (why := awaited()):
                return
        message = f"waited {PATIENCE_S:g} s for the balancer {self._name}, but {why}."
        raise Failure("BalancerNotReady", message, f"{remedy} the command.")


def _targets(group: TargetGroupTypeDef, instances: set[str]) -> RegisterTargetsInputTypeDef:
    return {"TargetGroupArn": group["TargetGroupArn"], "Targets": [{"Id": one} for one in sorted(instances)]}


@aws.failing_as(
    "BalancerRefused",
    "docs/reference/iam-ports-costs.md lists the permissions, and each subnet needs 8 free addresses. Then"
    " repeat the command.",
)
def main(
    step: str,
    region: str,
    cluster: str,
    secrets_dir: str,
    args: list[str],
    side: str = "reader",
    dry: bool = False,
) -> dict[str, object]:
    """Call the method `step` of Balancer."""
    elb = aws.client("elbv2", region)
    ec2 = aws.client("ec2", region)
    balancer = Balancer(elb, ec2, cluster, Path(secrets_dir), side, dry=dry)
    getattr(balancer, step)(*args)
    return {"changed": balancer.changed, **({"is_due": True} if balancer.is_due else {})}


if __name__ == "__main__":
    program.run(main)
