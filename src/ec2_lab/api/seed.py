"""The initial state of a region: no default VPC, and AMIs named like Debian's.

Simulated:
- [documented] AMI owner 136693071363, name `debian-RELEASE-ARCH-DATE-SERIAL` for amd64 and arm64, root
  device /dev/xvda <wiki.debian.org/Cloud/AmazonEC2Image>
- [assumed (AWS: different ones)] an AMI has the same ID in both regions
- [not simulated] arm64 processors: every host runs the same x86-64 image
- [documented (it can be deleted)] the account has no default VPC <VPC user guide: default VPCs>
- [assumed] the S3 and DynamoDB prefix lists contain the lab's address for that service
"""

from __future__ import annotations

from typing import Any

from ec2_lab.api import ACCOUNT
from ec2_lab.model import REGIONS, SERVICE_ADDRESSES

DEBIAN_OWNER = "136693071363"
IMAGE_BUILT = "20250911-2232"


def ec2(region: str) -> Any:
    """Return moto's EC2 backend for the region."""
    from moto.backends import get_backend

    return get_backend("ec2")[ACCOUNT][region]


def fresh_regions(debian: int) -> None:
    """Reset moto and create the empty regions that run hosts."""
    from moto.core.base_backend import BackendDict

    BackendDict.reset()
    for region in REGIONS:
        _prepare(ec2(region), debian)


def _prepare(backend: Any, debian: int) -> None:
    _remove_default_vpc(backend)
    _register_debian(backend, debian, f"ami-0d1ab0debaa0000{debian}", "amd64", "x86_64")
    _register_debian(backend, debian, f"ami-0d1ab0debaa6400{debian}", "arm64", "arm64")
    for prefix_list in backend.managed_prefix_lists.values():
        service = prefix_list.prefix_list_name.rpartition(".")[2]
        if service in SERVICE_ADDRESSES:
            entry = {"Cidr": f"{SERVICE_ADDRESSES[service]}/32", "Description": service}
            prefix_list.entries = {prefix_list.version: [entry]}


def _remove_default_vpc(backend: Any) -> None:
    for things in (
        backend.subnets,
        backend.route_tables,
        backend.network_acls,
        backend.groups,
        backend.internet_gateways,
        backend.vpcs,
        backend.tags,
    ):
        things.clear()


def _register_debian(backend: Any, debian: int, image_id: str, port: str, architecture: str) -> None:
    from moto.ec2.models.amis import Ami

    name = f"debian-{debian}-{port}-{IMAGE_BUILT}"
    ami = Ami(
        backend,
        image_id,
        name=name,
        description=f"Debian {debian} ({IMAGE_BUILT})",
        owner_id=DEBIAN_OWNER,
        public=True,
        virtualization_type="hvm",
        architecture=architecture,
        hypervisor="xen",
        image_location=f"amazon/{name}",
        root_device_type="ebs",
        root_device_name="/dev/xvda",
        region_name=f"{backend.region_name}a",
    )
    backend.amis[ami.id] = ami
