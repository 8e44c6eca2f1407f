"""Builds the controller's AWS clients, and reads AWS's errors and pages."""

from __future__ import annotations

import functools
import re
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, Unpack, cast

import boto3
import botocore.session
from botocore import exceptions
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from botocore.handlers import BUILTIN_HANDLERS
from botocore.loaders import Loader, create_loader

from primacy.controller import mfa
from primacy_base.common.aws_clients import ClientFactory, by_service
from primacy_base.common.errors import Failure
from primacy_base.common.wait import call_with_retry

if TYPE_CHECKING:
    from boto3.session import Session
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import (
        DescribeInstancesRequestPaginateTypeDef,
        FilterTypeDef,
        InstanceTypeDef,
        NetworkInterfaceTypeDef,
        RouteTableTypeDef,
        SecurityGroupTypeDef,
        SubnetTypeDef,
        VolumeTypeDef,
        VpcTypeDef,
    )
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_route53.literals import VPCRegionType
    from mypy_boto3_route53.type_defs import ListHostedZonesByVPCRequestTypeDef, VPCTypeDef

ERRORS = (BotoCoreError, ClientError)  # AWS did not answer, or refused
DENIED = ("AccessDenied", "AccessDeniedException", "UnauthorizedOperation")
Client = ClientFactory[...]  # takes a service, and a region other than the cluster's
P = ParamSpec("P")
T = TypeVar("T")
Page = TypeVar("Page")
_BUILDING = threading.RLock()  # clients are thread-safe, but the sessions that build them are not
STEP_S, VISIBLE_WITHIN_S = 2.0, 120.0  # AWS sends no notification
NOT_TERMINATED: FilterTypeDef = {
    "Name": "instance-state-name",
    "Values": ["pending", "running", "stopping", "stopped"],
}
# Errors by code, and then those that only their message tells from lasting ones.
_EARLY = re.compile(
    r"\(([\w.]+\.NotFound|NotFoundException|Incorrect(Instance)?State)\)|Invalid IAM Instance Profile"
    r"|\((TargetGroupNotFound|LoadBalancerNotFound|ResourceInUse|StaleTag|ConcurrentAccess)\)"
    r"|has no associated IAM Roles|(role with name|Instance Profile) \S+ cannot be found"
    r"|\(NoSuchEntity\) when calling the (GetRole|PutRolePolicy) operation"
    r"|\((NoSuchBucket|OperationAborted)\)|Versioning must be 'Enabled' on the bucket"
    r"|Destination bucket must (exist|have versioning enabled)"
)


def profile(connect_s: float, read_s: float, attempts: int) -> Config:
    """Return a client's time limits, for a caller that neither PATIENT nor BRIEF suits."""
    retries: Any = {"total_max_attempts": attempts, "mode": "standard"}
    return Config(connect_timeout=connect_s, read_timeout=read_s, retries=retries)


PATIENT = profile(10, 60, attempts=6)  # for calls that a run cannot do without
BRIEF = profile(5, 8, attempts=2)  # for a region or service that may be down, and must not hold up a run


def session(region: str | None) -> Session:
    """Sessions share the services' models, which take longer to load than most programs take to run."""
    mfa.refuse_prompt()
    core = botocore.session.get_session()
    with _BUILDING:
        core.register_component("data_loader", _loader(core.get_config_variable("data_path")))
        return boto3.session.Session(region_name=region, botocore_session=core)


@functools.cache
def _loader(search_path: str | None) -> Loader:
    return create_loader(search_path)


def before_each_call(handler: Callable[..., None]) -> None:
    """Have the sessions that are made from now on call `handler` with each call's `model` and `params`."""
    BUILTIN_HANDLERS.append(("before-parameter-build", handler))


def default_session() -> Session:
    """Return the session from which `client` builds its clients."""
    if boto3.DEFAULT_SESSION is None:
        boto3.DEFAULT_SESSION = session(None)
    return boto3.DEFAULT_SESSION


@by_service
def client(service: str, region: str, config: Config = PATIENT) -> object:
    mfa.refuse_prompt()
    with _BUILDING:
        return default_session().client(service, region_name=region, config=config)  # type: ignore[call-overload]


def clients(source: Session, config: Config = PATIENT) -> Client:
    """Return a factory that builds each client of a session once. Threads may share it."""

    @functools.cache
    def build(service: str, region: str | None = None, **credentials: str) -> object:
        return source.client(service, region_name=region, config=config, **credentials)  # type: ignore[call-overload]

    def locked(service: str, region: str | None = None, **credentials: str) -> object:
        with _BUILDING:
            return build(service, region, **credentials)

    return by_service(locked)


def code_of(error: Exception) -> str:
    """Return AWS's error code; empty if AWS did not answer."""
    return error.response["Error"].get("Code", "") if isinstance(error, ClientError) else ""


def is_outage(error: Exception) -> bool:
    """True if AWS did not answer, or failed on its side."""
    if isinstance(error, ClientError):
        return error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500
    return isinstance(error, exceptions.ConnectionError | exceptions.HTTPClientError)


def unless(call: Callable[[], T], *codes: str) -> T | None:
    """Return the call's result, or None if it fails with one of these error codes."""
    try:
        return call()
    except ClientError as error:
        if code_of(error) not in codes:
            raise
        return None


@contextmanager
def failing_as(name: str, hint: str, action: str = "") -> Iterator[None]:
    """Turn AWS's errors into a Failure. Also a decorator."""
    try:
        yield
    except ERRORS as error:
        raise Failure(name, f"{action}: {error}." if action else f"{error}.", hint) from error


def once_visible(call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Repeat a call for as long as AWS may not know that a resource was just created or deleted."""

    def is_early(error: Exception) -> bool:
        # A rule that is not found has been revoked.
        return code_of(error) not in ("", "InvalidPermission.NotFound") and bool(_EARLY.search(str(error)))

    return call_with_retry(lambda: call(*args, **kwargs), is_early, VISIBLE_WITHIN_S, STEP_S)


def where(name: str, *values: str) -> FilterTypeDef:
    """Return a filter for one of EC2's Describe operations."""
    return {"Name": name, "Values": list(values)}


def items(pages: Iterable[Page], of_page: Callable[[Page], Iterable[T] | None]) -> list[T]:
    """Return the items of all pages. AWS may leave an empty list out, so `of_page` should use `get`."""
    return [one for page in pages for one in of_page(page) or ()]


def instances(
    ec2: EC2Client, **request: Unpack[DescribeInstancesRequestPaginateTypeDef]
) -> list[InstanceTypeDef]:
    pages = ec2.get_paginator("describe_instances").paginate(**request)
    reservations = items(pages, lambda page: page.get("Reservations"))
    return items(reservations, lambda reservation: reservation.get("Instances"))


def volumes(ec2: EC2Client, *filters: FilterTypeDef) -> list[VolumeTypeDef]:
    pages = ec2.get_paginator("describe_volumes").paginate(Filters=filters)
    return items(pages, lambda page: page.get("Volumes"))


def vpcs(ec2: EC2Client, *filters: FilterTypeDef) -> list[VpcTypeDef]:
    pages = ec2.get_paginator("describe_vpcs").paginate(Filters=filters)
    return items(pages, lambda page: page.get("Vpcs"))


def subnets(ec2: EC2Client, *filters: FilterTypeDef) -> list[SubnetTypeDef]:
    pages = ec2.get_paginator("describe_subnets").paginate(Filters=filters)
    return items(pages, lambda page: page.get("Subnets"))


def route_tables(ec2: EC2Client, *filters: FilterTypeDef) -> list[RouteTableTypeDef]:
    pages = ec2.get_paginator("describe_route_tables").paginate(Filters=filters)
    return items(pages, lambda page: page.get("RouteTables"))


def security_groups(ec2: EC2Client, *filters: FilterTypeDef) -> list[SecurityGroupTypeDef]:
    pages = ec2.get_paginator("describe_security_groups").paginate(Filters=filters)
    return items(pages, lambda page: page.get("SecurityGroups"))


def network_interfaces(ec2: EC2Client, *filters: FilterTypeDef) -> list[NetworkInterfaceTypeDef]:
    pages = ec2.get_paginator("describe_network_interfaces").paginate(Filters=filters)
    return items(pages, lambda page: page.get("NetworkInterfaces"))


def zone_vpc(region: str, vpc_id: str) -> VPCTypeDef:
    """Return a VPC as Route 53 names it. Its model lists the regions that existed at its release."""
    return {"VPCRegion": cast("VPCRegionType", region), "VPCId": vpc_id}


def zones_of(route53: Route53Client, vpc: VPCTypeDef) -> Iterator[tuple[str, str]]:
    """Yield the name and ID of each hosted zone of a VPC. The operation has no paginator."""
    request: ListHostedZonesByVPCRequestTypeDef = {"VPCId": vpc["VPCId"], "VPCRegion": vpc["VPCRegion"]}
    while True:
        found = route53.list_hosted_zones_by_vpc(**request)
        for zone in found["HostedZoneSummaries"]:
            yield zone["Name"].rstrip("."), zone["HostedZoneId"].rpartition("/")[2]
        if not found.get("NextToken"):
            return
        request["NextToken"] = found["NextToken"]
