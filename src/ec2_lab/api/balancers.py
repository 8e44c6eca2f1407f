"""Network Load Balancers: what moto lacks, which only keeps their settings.

Simulated:
- [documented] a load balancer has an interface in each of its subnets, with its security groups; without a
  group, it filters nothing <NLB user guide: security groups>
- [documented (it happens), assumed (3 s)] a deleted load balancer's interfaces remain for a while, and keep
  their subnets from being deleted <ELB API: DeleteLoadBalancer>
- [documented] names are unique and have at most 32 characters; DNS names are NAME-ID.elb.REGION.amazonaws.com
  <ELB API: CreateLoadBalancer>
- [documented] by default, cross-zone load balancing is off, connections to unhealthy targets are terminated,
  and instances see the clients' addresses <NLB user guide: target group attributes>
- [documented] checks are 5 to 300 s apart, and thresholds are 2 to 10 <ELB API: CreateTargetGroup>
- [documented] only a running instance can be registered. One that is stopped, or is in a zone without a node,
  is `unused` and gets no traffic <NLB user guide: register targets, target health status>
- [assumed] a terminated instance is deregistered
- [assumed (AWS: minutes)] a new load balancer is active when it is next described; registration and
  deregistration take effect at once, and connections to a deregistered target continue
- [not supported by the lab] other types of load balancer, internet-facing ones, and targets by IP address
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.answers import Answer, Refused
from ec2_lab.api.calls import Call
from ec2_lab.model import Balancer, HealthCheck, Listener, Target

SERVICE = "elasticloadbalancing"
LINGERS_S = 3.0
CROSS_ZONE = "load_balancing.cross_zone.enabled"
TERMINATES = "target_health_state.unhealthy.connection_termination.enabled"
DRAINING_S = "target_health_state.unhealthy.draining_interval_seconds"
PRESERVES = "preserve_client_ip.enabled"
_DEFAULTS = {TERMINATES: "true", DRAINING_S: "0", PRESERVES: "true"}
_RANGES = {
    "HealthCheckIntervalSeconds": range(5, 301),
    "HealthCheckTimeoutSeconds": range(2, 121),
    "HealthyThresholdCount": range(2, 11),
    "UnhealthyThresholdCount": range(2, 11),
}
_REASONS = {"initial": "Elb.InitialHealthChecking", "healthy": ""}
_OFF = ("stopping", "stopped", "shutting-down", "terminated")


def answer(call: Call, engine: Any, ask_moto: Callable[[], Answer]) -> Answer:
    """Handle a call to Elastic Load Balancing, and apply its result. Raises Refused."""
    engine.notice_shutdowns()
    if call.action == "DescribeTargetHealth":
        return _target_health(call, engine)
    _check(call)
    answered = ask_moto()
    if answered.succeeded and not call.action.startswith("Describe"):
        _complete(engine.backend, answered)
        engine.apply()
    return answered


def settle(ec2: Any) -> None:
    """Remove the interfaces of load balancers that were deleted a while ago."""
    for eni in list(ec2.enis.values()):
        since = getattr(eni, "orphaned_at", None)
        if since is not None and not 0 <= time.monotonic() - since < LINGERS_S:
            del ec2.enis[eni.id]


def view(ec2: Any) -> tuple[Balancer, ...]:
    """Return each load balancer's nodes, with the targets that each may use."""
    return tuple(
        Balancer(eni.id, balancer.dns_name, tuple(_listeners(ec2, balancer, eni.subnet.availability_zone)))
        for eni in ec2.enis.values()
        if hasattr(eni, "balancer") and (balancer := _moto(ec2).load_balancers.get(eni.balancer))
    )


def _moto(ec2: Any = None) -> Any:
    from moto.backends import get_backend

    return get_backend("elbv2")[ACCOUNT][ec2.region_name if ec2 else current_region()]


def _check(call: Call) -> None:
    given = call.params
    for name, allowed in _RANGES.items():
        if name in given and int(given[name]) not in allowed:
            raise Refused("ValidationError", f"{name} must be between {allowed[0]} and {allowed[-1]}")
    if call.action == "CreateTargetGroup" and given.get("TargetType", "instance") != "instance":
        raise NotImplementedError("targets other than instances")
    if call.action != "CreateLoadBalancer":
        return
    if (given.get("Type"), given.get("Scheme")) != ("network", "internal"):
        raise NotImplementedError("load balancers other than internal Network Load Balancers")
    if not re.fullmatch(r"(?!internal-|-)[A-Za-z0-9-]{1,32}(?<!-)", given["Name"]):
        raise Refused("ValidationError", f"The load balancer name '{given['Name']}' is not valid")
    if any(other.name == given["Name"] for other in _moto().load_balancers.values()):
        raise Refused("DuplicateLoadBalancerName", "A load balancer with the same name already exists")


def _complete(ec2: Any, answered: Answer) -> None:
    """Give the load balancers their DNS names and interfaces, and the target groups their defaults."""
    moto = _moto()
    for group in moto.target_groups.values():
        group.attributes = _DEFAULTS | group.attributes
        group.load_balancer_arns = [arn for arn in group.load_balancer_arns if arn in moto.load_balancers]
    ours = [eni for eni in ec2.enis.values() if hasattr(eni, "balancer")]
    for eni in ours:
        if eni.balancer not in moto.load_balancers:
            vars(eni).setdefault("orphaned_at", time.monotonic())
    for arn, balancer in moto.load_balancers.items():
        name = f"{balancer.name}-{arn.rpartition('/')[2]}.elb.{current_region()}.amazonaws.com".lower()
        answered.body = answered.body.replace(balancer.dns_name.encode(), name.encode())
        answered.headers = [header for header in answered.headers if header[0].lower() != "content-length"]
        balancer.dns_name = name
        for subnet in balancer.subnets:
            if not any((eni.balancer, eni.subnet.id) == (arn, subnet.id) for eni in ours):
                _add_interface(ec2, balancer, subnet)


def _add_interface(ec2: Any, balancer: Any, subnet: Any) -> None:
    description = f"ELB net/{balancer.name}/{balancer.arn.rpartition('/')[2]}"
    groups = balancer.security_groups or None
    eni = ec2.create_network_interface(subnet, None, group_ids=groups, description=description)
    eni.balancer, eni.source_dest_check = balancer.arn, False
    if not groups:
        eni._group_set = []


def _groups(moto: Any, balancer: Any) -> Iterator[tuple[int, Any]]:
    """Yield each listener's port and target group."""
    for listener in balancer.listeners.values():
        for arn in moto._get_target_group_arns_from(listener.default_actions[0].data)[:1]:
            yield int(listener.port), moto.target_groups[arn]


def _listeners(ec2: Any, balancer: Any, zone: str) -> Iterator[Listener]:
    for port, group in _groups(_moto(ec2), balancer):
        attributes = group.attributes
        crosses = attributes[CROSS_ZONE] if attributes[CROSS_ZONE] in ("true", "false") else ""
        crosses = crosses or balancer.attrs[CROSS_ZONE]
        zones = [subnet.availability_zone for subnet in balancer.subnets] if crosses == "true" else [zone]
        targets = tuple(
            Target(instance.id, instance.private_ip_address, int(target["Port"]))
            for target in group.targets.values()
            if (instance := ec2.get_instance_by_id(target["Id"]))
            and instance.state not in _OFF
            and instance.availability_zone in zones
        )
        draining_s = 0 if attributes[TERMINATES] == "true" else int(attributes[DRAINING_S])
        yield Listener(
            port, group.arn, targets, _health_check(group), attributes[PRESERVES] == "true", draining_s
        )


def _health_check(group: Any) -> HealthCheck:
    is_http = group.health_check_protocol == "HTTP"
    spans = [span.split("-") for span in group.matcher["HttpCode"].split(",")] if is_http else []
    return HealthCheck(
        port=0 if group.health_check_port == "traffic-port" else int(group.health_check_port),
        path=(group.health_check_path or "/") if is_http else "",
        statuses=frozenset(code for span in spans for code in range(int(span[0]), int(span[-1]) + 1)),
        interval_s=int(group.health_check_interval_seconds),
        timeout_s=int(group.health_check_timeout_seconds),
        healthy_after=int(group.healthy_threshold_count),
        unhealthy_after=int(group.unhealthy_threshold_count),
    )


def _target_health(call: Call, engine: Any) -> Answer:
    group = _moto().target_groups.get(call.params.get("TargetGroupArn", ""))
    if group is None:
        raise Refused("TargetGroupNotFound", "One or more target groups not found")
    listeners = [each for node in view(engine.backend) for each in node.listeners if each.group == group.arn]
    in_use = {target.instance_id for each in listeners for target in each.targets}
    states: Mapping[str, str] = engine.wires.target_states(group.arn)
    members = []
    for name, target in group.targets.items():
        state = states.get(name, "initial")
        reason = _REASONS.get(state, "Target.FailedHealthChecks")
        if name not in in_use:
            is_off = engine.backend.get_instance_by_id(name).state in _OFF
            state, reason = "unused", "Target.InvalidState" if is_off else "Target.NotInUse"
        members.append(
            f"<member><Target><Id>{name}</Id><Port>{target['Port']}</Port></Target><TargetHealth>"
            f"<State>{state}</State>{f'<Reason>{reason}</Reason>' if reason else ''}</TargetHealth></member>"
        )
    body = (
        "<DescribeTargetHealthResponse><DescribeTargetHealthResult><TargetHealthDescriptions>"
        f"{''.join(members)}</TargetHealthDescriptions></DescribeTargetHealthResult></DescribeTargetHealthResponse>"
    )
    return Answer("200 OK", [("Content-Type", "text/xml")], body.encode())
