"""Asks EC2 whether a cluster's instances are still those that the inventory plugin listed.

No local file changes when an instance stops, or when another controller replaces or tags one.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, cast

from primacy_base.common.errors import Failure
from primacy_base.common.ownership import REPLACED, ROLE, SPARE
from primacy_base.inventory.ec2_states import LISTED_INSTANCES, USABLE_ENDPOINTS

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import FilterTypeDef

VARIABLES = ("ec2_public_ip_address", "ec2_instance_type")  # rendered only to be compared here
CONNECT_S, READ_S = 2, 3  # without an answer, Ansible's plugin asks again with more patience


def is_unchanged(cluster: str, region: str, hosts: Mapping[str, Mapping[str, Any]]) -> bool | None:
    """Compare EC2's answer with each host's rendered variables. None if EC2 does not answer."""
    import botocore.session  # slow to import, but faster than boto3
    from botocore.config import Config
    from botocore.exceptions import BotoCoreError, ClientError

    from primacy.controller import mfa

    listed = {
        name: _as_rendered(one) for name, one in hosts.items() if "aws_ec2" in one.get("group_names", ())
    }
    tunnels = " ".join(one.get("primacy_tunnel", "") for one in hosts.values())
    config = Config(connect_timeout=CONNECT_S, read_timeout=READ_S, retries={"total_max_attempts": 1})
    try:
        mfa.refuse_prompt()
        session = botocore.session.get_session()
        ec2 = cast("EC2Client", session.create_client("ec2", region_name=region, config=config))
        return _instances(ec2, cluster) == listed and _are_usable(
            ec2, {*re.findall(r"--endpoint (\S+)", tunnels)}
        )
    except (BotoCoreError, ClientError, Failure):
        return None


def _as_rendered(values: Mapping[str, Any]) -> tuple[object, ...]:
    return (
        values.get("primacy_instance", {}).get("id"),
        values.get("ec2_state", {}).get("name"),
        values.get("ec2_tags"),
        *map(values.get, ("primacy_private_ip", *VARIABLES)),
    )


def _instances(ec2: EC2Client, cluster: str) -> dict[str, tuple[object, ...]]:
    filters: list[FilterTypeDef] = [
        {"Name": "tag:primacy:cluster", "Values": [cluster]},
        {"Name": "instance-state-name", "Values": list(LISTED_INSTANCES)},
    ]
    reservations = ec2.describe_instances(Filters=filters)["Reservations"]  # without MaxResults, one page
    found: dict[str, tuple[object, ...]] = {}
    for one in sorted(
        (one for some in reservations for one in some["Instances"]), key=lambda one: one["InstanceId"]
    ):
        tags = {tag["Key"]: tag["Value"] for tag in one["Tags"]}
        if tags.get("Name") and tags.get(ROLE) not in (SPARE, REPLACED):
            more = one.get("PrivateIpAddress"), one.get("PublicIpAddress"), one["InstanceType"]
            found[tags["Name"]] = (one["InstanceId"], one["State"]["Name"], tags, *more)
    return found


def _are_usable(ec2: EC2Client, endpoint_ids: set[str]) -> bool:
    if not endpoint_ids:
        return True
    answer = ec2.describe_instance_connect_endpoints(InstanceConnectEndpointIds=sorted(endpoint_ids))
    usable = (one for one in answer["InstanceConnectEndpoints"] if one["State"] in USABLE_ENDPOINTS)
    return {one["InstanceConnectEndpointId"] for one in usable} == endpoint_ids
