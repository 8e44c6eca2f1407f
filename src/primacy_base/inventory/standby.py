"""The settings in which a new standby cluster differs from the cluster whose inventory it copies. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any

from .indirect import texts_in

Values = Mapping[str, Any]
VIPS = ("primacy_vip_writer", "primacy_vip_reader", "primacy_vip_pool")
_NETWORK = """
    azs vpc_id vpc_cidr private_cidrs public_cidrs private_subnet_ids public_subnet_ids shared_route_table_ids
    avoid_azs
"""
# They describe the first cluster's network or origin. The new one has its own, or none.
OF_PLACE = (
    *(f"primacy_{name}" for name in _NETWORK.split()),
    *("postgresql_adopt_host", "postgresql_adopt_data_dir", "postgresql_adopt_stop", "restore_cluster"),
    "primacy_iam_prefix",
)
# They name resources that the new cluster cannot use or must not share. The user may want to replace them.
OF_RESOURCES = (
    *("primacy_security_group_ids", "primacy_image_id", "primacy_backup_bucket", "primacy_backup_kms_key"),
    *("primacy_backup_copy_bucket", "primacy_backup_copy_account", "primacy_backup_copy_kms_key"),
)
_CREATED = ("primacy_kms_key", "primacy_sns_topic")  # an ARN works only in its own region
READ = (
    *("primacy_cluster", "primacy_region", "primacy_secrets_dir", "primacy_copy_of", "primacy_node_count"),
    *("primacy_instance_types", "primacy_endpoints", "primacy_client_cidrs", "primacy_backup_copy_region"),
    *("primacy_endpoint_urls", "primacy_fencing", "primacy_monitoring"),
    *(*VIPS, *OF_PLACE, *OF_RESOURCES, *_CREATED),
)
# Those that need no opt-in, by the start of a cluster's region, in the order of preference.
_WITNESSES = {
    "eu": ("eu-north-1", "eu-west-3", "eu-central-1"),
    "us": ("us-east-2", "us-west-2", "us-east-1"),
    "ca": ("ca-central-1", "us-east-2", "us-west-2"),
    "ap": ("ap-southeast-1", "ap-northeast-1", "ap-southeast-2"),
}
_ELSEWHERE = {"sa": "us", "mx": "us", "af": "eu", "me": "eu", "il": "eu"}
_RESOURCE_ID = r"\b(vpc|vpce|subnet|sg|ami|rtb|acl|eice)-[0-9a-f]{8,17}\b"


def witness_region(first: str, second: str) -> str:
    """Return a third region near the first; empty in a partition that may have none, such as GovCloud."""
    if not re.fullmatch(r"[a-z]{2}-[a-z]+-\d+", first):
        return ""
    area = first.partition("-")[0]
    nearby = _WITNESSES.get(_ELSEWHERE.get(area, area), ())
    return next((region for region in nearby if region not in (first, second)), "")


def virtual_ips(values: Values) -> list[str]:
    """Return the cluster's virtual IPs, each once."""
    listed = (endpoint.get("vip") for endpoint in values.get("primacy_endpoints") or ())
    return list(dict.fromkeys(filter(None, (*map(values.get, VIPS), *listed))))


def own_networks(values: Values) -> list[IPv4Network]:
    """Return the cluster's VPC and its virtual IPs, with some room for further ones."""
    around = (IPv4Network(f"{vip}/28", strict=False) for vip in virtual_ips(values))
    return [IPv4Network(values["primacy_vpc_cidr"]), *around]


def changed(values: Values, region: str, network: Values, vips: Sequence[str]) -> dict[str, Any]:
    """Return the new cluster's addresses, and its values for the settings that are bound to a region."""
    new_vip = dict(zip(virtual_ips(values), vips, strict=True))
    found = {**network, **{name: new_vip[values[name]] for name in VIPS if values.get(name)}}
    if endpoints := values.get("primacy_endpoints"):
        found["primacy_endpoints"] = [{**one, "vip": new_vip[one["vip"]]} for one in endpoints]
    found |= {name: "create" for name in _CREATED if values.get(name) not in (None, "", "create")}

    if listed := values.get("primacy_client_cidrs") or network.get("primacy_client_cidrs"):
        own = network.get("primacy_client_cidrs") or [network["primacy_vpc_cidr"]]
        theirs = listed if values.get("primacy_client_cidrs") else [values["primacy_vpc_cidr"]]
        found["primacy_client_cidrs"] = list(dict.fromkeys([*own, *theirs]))
    if values.get("primacy_backup_copy_region") == region and "primacy_backup_copy_region" not in left_out(
        values
    ):
        found["primacy_backup_copy_region"] = values["primacy_region"]

    dns = values.get("primacy_writer_dns") or {}
    if dns.get("vpc_ids"):
        vpcs = [one if "/" in one else f"{values['primacy_region']}/{one}" for one in dns["vpc_ids"]]
        found["primacy_writer_dns"] = {**dns, "vpc_ids": vpcs}
    if "acl_id" in (fencing := values.get("primacy_fencing") or {}):
        found["primacy_fencing"] = {key: one for key, one in fencing.items() if key != "acl_id"}
    return found


def left_out(values: Values) -> list[str]:
    """Return the settings with resources of the first cluster, which the new one lacks."""
    names = [name for name in OF_RESOURCES if values.get(name) not in (None, "", "create", [])]
    has_own_copy = any(name.startswith("primacy_backup_copy_") for name in names)
    return names + ["primacy_backup_copy_region"] * (has_own_copy and "primacy_backup_copy_region" in values)


def still_bound(written: Values, values: Values) -> Iterator[str]:
    """Yield the copied settings that seem to name the first cluster's region, or something in it."""
    marks = map(re.escape, (values["primacy_region"], *virtual_ips(values)))
    pattern = rf"(?<![\d.])({'|'.join(marks)})(?!\d)|{_RESOURCE_ID}"
    for name, value in written.items():
        if any(re.search(pattern, text) for text in texts_in(value)):
            yield name
