"""Tests of EC2 behaviour that the agents and playbooks rely on but AWS does not document."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any

from botocore.exceptions import ClientError

from primacy.controller.verify_account import connection_reset, volume_growth
from primacy.controller.verify_account.stage import Stage, wait
from primacy.node.storage.volumes import TOO_EARLY

VIP = "172.16.52.1/32"
SHOWN_WITHIN_S = 5.0
STOPPED_WITHIN_S = 60.0  # the default timeout_s of primacy_fencing
REPORTED_WITHIN_S = 420.0  # the client boots, connects and waits; then EC2 shows its console


def run_tests(stage: Stage) -> list[dict[str, object]]:
    """Run the tests in order: each one sets up the next."""
    ec2 = stage.ec2
    route = {"RouteTableId": stage.table, "DestinationCidrBlock": VIP}
    to_machine = {**route, "NetworkInterfaceId": stage.interface}
    missing = _answer(ec2.replace_route, **to_machine)
    ec2.create_route(**to_machine)
    return [
        result(
            "ReplaceRoute refuses to replace a route that does not exist",
            "InvalidRoute.NotFound" in missing or "no route defined" in missing,
            missing,
            "agents cannot create a virtual IP's missing route: create it once with aws ec2 create-route",
        ),
        result(
            "CreateRoute refuses a route that is there already",
            "RouteAlreadyExists" in (again := _answer(ec2.create_route, **to_machine)),
            again,
            "two agents that create the same route at once both believe for a few seconds that it is theirs",
        ),
        result(
            "ReplaceRoute answers a dry run",
            "DryRunOperation" in (dry := _answer(ec2.replace_route, **to_machine, DryRun=True)),
            dry,
            "`failoverctl doctor` cannot tell whether a node may move the virtual IP: try a switchover",
        ),
        _shown_soon(stage, route),
        _connection_is_reset(stage),
        *_volume_grows(stage),
        _acl_shown_soon(stage),
        *_stopped(stage),
    ]


def _shown_soon(stage: Stage, route: dict[str, str]) -> dict[str, object]:
    stage.ec2.replace_route(**route, GatewayId=stage.gateway)
    took_s = wait("the changed route", lambda: _route(stage).get("GatewayId") == stage.gateway, 0.2)
    stage.ec2.replace_route(**route, NetworkInterfaceId=stage.interface)
    wait("the route to the instance", lambda: _route(stage).get("NetworkInterfaceId") == stage.interface, 0.2)
    return result(
        f"a changed route is visible within {SHOWN_WITHIN_S:g} s",
        took_s <= SHOWN_WITHIN_S,
        f"after {took_s:.1f} s",
        "agents repeat the change until it is visible: harmless, but each failover makes more calls",
    )


def _connection_is_reset(stage: Stage) -> dict[str, object]:
    def reported() -> str:
        console = stage.ec2.get_console_output(InstanceId=stage.client, Latest=True)
        return connection_reset.reported(console.get("Output", ""))

    with contextlib.suppress(TimeoutError):  # the other tests can still run
        wait("the client's report", reported, within_s=REPORTED_WITHIN_S)
    found = reported()
    return result(
        "the segment that resets a dead primary's connections passes security groups",
        found == connection_reset.RESET,
        found or "the client reported nothing",
        "after a power loss, a client that waits for a response may wait until its own timeout: set"
        " keepalives as in docs/how-to/connect.md",
    )


def _volume_grows(stage: Stage) -> list[dict[str, object]]:
    def reported() -> str:
        console = stage.ec2.get_console_output(InstanceId=stage.grower, Latest=True)
        return volume_growth.reported(console.get("Output", ""))

    def volumes() -> list[str]:
        attached = [{"Name": "attachment.instance-id", "Values": [stage.grower]}]
        found = stage.ec2.describe_volumes(Filters=attached)["Volumes"]
        return [v["VolumeId"] for v in found if v["Attachments"][0]["Device"] == volume_growth.DEVICE]

    wait("the volume to be listed", volumes)
    with contextlib.suppress(TimeoutError):
        wait("the file system", reported, within_s=REPORTED_WITHIN_S)
    (volume,) = volumes()
    stage.ec2.modify_volume(VolumeId=volume, Size=volume_growth.TO_GIB)
    again = _answer(stage.ec2.modify_volume, VolumeId=volume, Size=volume_growth.TO_GIB + 1)
    with contextlib.suppress(TimeoutError):
        wait("the growth", lambda: reported() != volume_growth.MOUNTED, within_s=REPORTED_WITHIN_S)
    found = reported()
    return [
        result(
            "a mounted ext4 grows with its volume",
            None if found == volume_growth.NOT_TRIED else found == volume_growth.GROWN,
            found or "the instance reported nothing",
            "a node uses a grown data volume only after a reboot: see docs/how-to/storage.md",
        ),
        result(
            "ModifyVolume refuses a volume that is being modified",
            again.startswith(TOO_EARLY),
            again,
            "the alert storage-cannot-grow may give another remedy than to wait",
        ),
    ]


def _acl_shown_soon(stage: Stage) -> dict[str, object]:
    def link() -> dict[str, Any]:
        by_subnet = [{"Name": "association.subnet-id", "Values": [stage.subnet]}]
        (acl,) = stage.ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]
        return next(one for one in acl["Associations"] if one["SubnetId"] == stage.subnet)

    association = link()["NetworkAclAssociationId"]
    stage.ec2.replace_network_acl_association(AssociationId=association, NetworkAclId=stage.acl)
    took_s = wait("the changed network ACL", lambda: link()["NetworkAclId"] == stage.acl, 0.2)
    return result(
        f"a subnet's changed network ACL is visible within {SHOWN_WITHIN_S:g} s",
        took_s <= SHOWN_WITHIN_S,
        f"after {took_s:.1f} s",
        "fencing by `isolate` takes that long: raise timeout_s of primacy_fencing, or use stop-instance",
    )


def _stopped(stage: Stage) -> list[dict[str, object]]:
    began = time.monotonic()
    stage.ec2.stop_instances(InstanceIds=[stage.machine], Force=True, SkipOsShutdown=True)
    wait("the instance to stop", lambda: stage.state(stage.machine) == "stopped", 1.0)
    took_s = time.monotonic() - began
    time.sleep(SHOWN_WITHIN_S)  # the delay is part of the test: EC2 must show the state by then
    state = _route(stage).get("State", "")
    return [
        result(
            f"a force-stopped instance is `stopped` within {STOPPED_WITHIN_S:g} s",
            took_s <= STOPPED_WITHIN_S,
            f"after {took_s:.0f} s",
            "a failover with fencing by `stop-instance` waits that long: raise timeout_s of primacy_fencing"
            f" above {took_s:.0f}, or fencing times out",
        ),
        result(
            "a route to a stopped instance is a `blackhole`",
            state == "blackhole",
            f"it is {state!r}",
            "`failoverctl status` shows a virtual IP that is routed to a stopped node as if it worked",
        ),
    ]


def _route(stage: Stage) -> dict[str, Any]:
    (table,) = stage.ec2.describe_route_tables(RouteTableIds=[stage.table])["RouteTables"]
    return next((r for r in table["Routes"] if r.get("DestinationCidrBlock") == VIP), {})


def _answer(call: Callable[..., object], **parameters: object) -> str:
    try:
        call(**parameters)
    except ClientError as error:
        return f"{error.response['Error']['Code']}: {error.response['Error']['Message']}"
    return "it was done"


def result(behaviour: str, as_assumed: bool | None, found: str, means: str) -> dict[str, object]:
    return {"behaviour": behaviour, "as_assumed": as_assumed, "found": found, "means": means}
