"""Tests of EC2 behaviour that the agents and playbooks assume but AWS does not document."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, ParamSpec

from botocore.exceptions import ClientError

from failover_agent.adapters.aws.route_tables import Route, is_missing_route, route_to
from primacy.controller import aws
from primacy.controller.aws import code_of, once_visible, where
from primacy.controller.verify_account import connection_reset, forwarding, volume_growth
from primacy.controller.verify_account.results import Result
from primacy.controller.verify_account.stage import Stage, wait
from primacy.node.storage.volumes import TOO_EARLY
from primacy_base.common.wait import call_with_retry

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import NetworkAclAssociationTypeDef, RouteTypeDef

P = ParamSpec("P")

VIP = "172.16.52.1"
DESTINATION = f"{VIP}/32"
SHOWN_WITHIN_S = 5.0
REPORTED_WITHIN_S = 420.0  # the client boots, connects and waits; then EC2 shows its console
NO_REPORT = "the instance reported nothing on its console"


@dataclass(frozen=True, slots=True)
class Fencing:
    """The inventory's `primacy_fencing`."""

    method: str = "none"
    timeout_s: float = 60.0


def run_tests(stage: Stage, fencing: Fencing) -> list[Result]:
    """Run the tests in order: each one sets up the next."""
    route = route_to(stage.table, VIP, stage.interface)
    return [
        _missing_route_is_recognized(stage, route),
        _second_route_is_refused(stage),
        _dry_run_is_answered(stage, route),
        _route_shown_soon(stage, route),
        _connection_is_reset(stage),
        _session_is_passed_on(stage),
        *_volume_grows(stage),
        _acl_shown_soon(stage, fencing),
        *_stopped(stage, fencing),
    ]


def _missing_route_is_recognized(stage: Stage, route: Route) -> Result:
    """It leaves the route in place. An agent would also be content if ReplaceRoute created it."""
    error = _refusal(stage.ec2.replace_route, **route)
    if error:
        once_visible(stage.ec2.create_route, **route)
    wait("the new route", lambda: _route(stage))
    return Result(
        "the agents recognize ReplaceRoute's answer for a route that does not exist",
        error is None or is_missing_route(error),
        _text(error),
        "agents cannot create a virtual IP's missing route: create it once with aws ec2 create-route",
        is_required=True,
    )


def _second_route_is_refused(stage: Stage) -> Result:
    """EC2 accepts a repeat with the same target, on which nothing depends."""
    error = _refusal(
        stage.ec2.create_route,
        RouteTableId=stage.table,
        DestinationCidrBlock=DESTINATION,
        GatewayId=stage.gateway,
    )
    return Result(
        "CreateRoute refuses another target for a route that exists",
        error is not None and code_of(error) == "RouteAlreadyExists",
        _text(error),
        "if two agents create a route at once, it may be wrong until the primary's next comparison",
    )


def _dry_run_is_answered(stage: Stage, route: Route) -> Result:
    error = _refusal(stage.ec2.replace_route, **route, DryRun=True)
    return Result(
        "ReplaceRoute answers a dry run",
        error is not None and code_of(error) == "DryRunOperation",
        _text(error),
        "`primacy doctor` cannot tell whether a node may move the virtual IP: try a switchover",
    )


def _route_shown_soon(stage: Stage, route: Route) -> Result:
    def replace(call: Callable[[], object]) -> None:
        call_with_retry(lambda: once_visible(call), is_missing_route, aws.VISIBLE_WITHIN_S, aws.STEP_S)

    replace(
        lambda: stage.ec2.replace_route(
            RouteTableId=stage.table, DestinationCidrBlock=DESTINATION, GatewayId=stage.gateway
        )
    )
    wait("the route to the gateway", lambda: _route(stage).get("GatewayId") == stage.gateway, 0.2)

    replace(lambda: stage.ec2.replace_route(**route))
    took_s = wait(
        "the route to the instance", lambda: _route(stage).get("NetworkInterfaceId") == stage.interface, 0.2
    )
    return Result(
        f"a changed route is visible within {SHOWN_WITHIN_S:g} s",
        took_s <= SHOWN_WITHIN_S,
        f"after {took_s:.1f} s",
        "agents repeat the change until it is visible: harmless, but each failover makes more calls",
    )


def _connection_is_reset(stage: Stage) -> Result:
    found = _await_report(stage, connection_reset.reported)
    was_tried = found not in ("", connection_reset.NOT_CONNECTED)
    return Result(
        "the segment that resets a dead primary's connections passes security groups",
        found == connection_reset.RESET if was_tried else None,
        found or NO_REPORT,
        "after a power loss, a client that waits for a response may wait until its own timeout: set"
        " keepalives as in docs/how-to/connect.md",
    )


def _session_is_passed_on(stage: Stage) -> Result:
    found = _await_report(stage, forwarding.reported)
    return Result(
        "a session that a node passes on to another passes security groups",
        found == forwarding.PASSED if found else None,
        found or NO_REPORT,
        "after a switchover, clients are refused until the route has moved, and a reader's or pooler's"
        " sessions hang when their route moves",
    )


def _volume_grows(stage: Stage) -> list[Result]:
    volumes: list[str] = []

    def is_listed() -> bool:
        found = aws.volumes(stage.ec2, where("attachment.instance-id", stage.client))
        volumes.extend(
            one["VolumeId"]
            for one in found
            for link in one["Attachments"]
            if link["Device"] == volume_growth.DEVICE
        )
        return bool(volumes)

    wait("the volume to be listed", is_listed)
    # If the console shows nothing, the volume must not count: it may have grown before the script looked.
    before = _await_report(stage, volume_growth.reported)
    once_visible(stage.ec2.modify_volume, VolumeId=volumes[0], Size=volume_growth.TO_GIB)
    again = _refusal(stage.ec2.modify_volume, VolumeId=volumes[0], Size=volume_growth.TO_GIB + 1)

    found = before and _await_report(stage, volume_growth.outcome)
    was_tried = found not in ("", volume_growth.NOT_TRIED)
    return [
        Result(
            "a mounted ext4 grows with its volume",
            found == volume_growth.GROWN if was_tried else None,
            found or NO_REPORT,
            "a node uses a grown data volume only after a reboot: see docs/how-to/sizing.md",
            is_required=True,
        ),
        Result(
            "ModifyVolume refuses a volume that is being modified",
            again is not None and code_of(again) in TOO_EARLY,
            _text(again),
            "the alert storage-cannot-grow may give another remedy than to wait",
        ),
    ]


def _acl_shown_soon(stage: Stage, fencing: Fencing) -> Result:
    link: NetworkAclAssociationTypeDef = {}

    def listed_acl() -> str:
        by_subnet = [where("association.subnet-id", stage.subnet)]
        for acl in stage.ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]:
            for one in acl["Associations"]:
                if one["SubnetId"] == stage.subnet:
                    link.update(one)
        return link.get("NetworkAclId", "")

    wait("the subnet's network ACL", listed_acl)
    once_visible(
        stage.ec2.replace_network_acl_association,
        AssociationId=link["NetworkAclAssociationId"],
        NetworkAclId=stage.acl,
    )
    took_s = wait("the changed network ACL", lambda: listed_acl() == stage.acl, 0.2)
    return _fenced_in_time("a subnet's changed network ACL is visible", "isolate", took_s, fencing)


def _stopped(stage: Stage, fencing: Fencing) -> list[Result]:
    once_visible(stage.ec2.stop_instances, InstanceIds=[stage.server], Force=True, SkipOsShutdown=True)
    took_s = wait("the instance to stop", lambda: stage.state(stage.server) == "stopped", 1.0)

    with contextlib.suppress(TimeoutError):
        wait("the blackhole", lambda: _route(stage).get("State") == "blackhole", 0.2, SHOWN_WITHIN_S)
    state = _route(stage).get("State", "")
    return [
        _fenced_in_time("a force-stopped instance is `stopped`", "stop-instance", took_s, fencing),
        Result(
            "a route to a stopped instance is a `blackhole`",
            state == "blackhole",
            f"it is {state!r}",
            "`primacy status` shows a virtual IP that is routed to a stopped node as if it worked",
        ),
    ]


def _fenced_in_time(behaviour: str, method: str, took_s: float, fencing: Fencing) -> Result:
    return Result(
        f"{behaviour} within {fencing.timeout_s:g} s",
        took_s <= fencing.timeout_s,
        f"after {took_s:.1f} s",
        f"fencing by `{method}` times out, unless timeout_s of primacy_fencing is above {took_s:.0f}",
        is_required=fencing.method == method,
    )


def _await_report(stage: Stage, parse: Callable[[str], str]) -> str:
    """Return what `parse` finds on the client's console; empty if nothing appears in time."""
    found = ""

    def has_appeared() -> bool:
        nonlocal found
        console = once_visible(stage.ec2.get_console_output, InstanceId=stage.client, Latest=True)
        found = parse(console.get("Output", ""))
        return bool(found)

    with contextlib.suppress(TimeoutError):  # the other tests can still run
        wait("the instance's report", has_appeared, within_s=REPORTED_WITHIN_S)
    return found


def _route(stage: Stage) -> RouteTypeDef:
    """Return the route of the virtual IP; empty if EC2 does not list it."""
    tables = aws.route_tables(stage.ec2, where("route-table-id", stage.table))
    found = [
        one for table in tables for one in table["Routes"] if one.get("DestinationCidrBlock") == DESTINATION
    ]
    return found[0] if found else {}


def _refusal(call: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> ClientError | None:
    """Return the error under test, or None. One that says nothing about EC2's behaviour is raised."""

    def attempt() -> ClientError | None:
        try:
            call(*args, **kwargs)
        except ClientError as error:
            code = code_of(error)
            is_early = code.endswith(".NotFound") and not is_missing_route(error)
            is_unanswered = error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500
            if is_early or is_unanswered or code in (*aws.DENIED, "RequestLimitExceeded"):
                raise
            return error
        return None

    return once_visible(attempt)


def _text(error: ClientError | None) -> str:
    return f"{code_of(error)}: {error.response['Error']['Message']}" if error else "it was done"
