"""The initial state of a region: no default VPC, and AMIs named like Debian's.

Simulated:
- [documented] AMI owner 136693071363, name `debian-RELEASE-ARCH-DATE-SERIAL` for amd64 and arm64, root
  device /dev/xvda <wiki.debian.org/Cloud/AmazonEC2Image>
- [documented] Canonical's AMIs have the owner 099720109477 and the root device /dev/sda1 <Ubuntu on AWS: find
  Ubuntu images>
- [assumed] the account has an image of its own, `hardened-debian-RELEASE`, with the root device /dev/sda1
- [documented] instance types have their real hypervisor and NVMe support <moto's copy of
  DescribeInstanceTypes>
- [assumed (AWS: different ones)] an AMI has the same ID in both regions
- [not simulated] arm64 processors and Ubuntu: every host runs the same x86-64 Debian, whatever its AMI
- [documented (it can be deleted)] the account has no default VPC <VPC user guide: default VPCs>
- [assumed] the S3 and DynamoDB prefix lists contain the lab's address for that service
"""

from __future__ import annotations

from typing import Any

from ec2_lab.api import ACCOUNT
from ec2_lab.model import REGIONS, SERVICE_ADDRESSES

DEBIAN_OWNER = "136693071363"
IMAGE_BUILT = "20250911-2232"
OWN_IMAGE, UBUNTU_IMAGE = "ami-0d1ab0da100000001", "ami-0d1ab0da100000002"
UBUNTU_OWNER, UBUNTU_NAME = (
    "099720109477",
    "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20250821",
)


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
    for digits, port, architecture in (("0000", "amd64", "x86_64"), ("6400", "arm64", "arm64")):
        _register(
            backend,
            f"ami-0d1ab0debaa{digits}{debian}",
            f"debian-{debian}-{port}-{IMAGE_BUILT}",
            description=f"Debian {debian} ({IMAGE_BUILT})",
            owner_id=DEBIAN_OWNER,
            architecture=architecture,
            root_device_name="/dev/xvda",
        )
    _register(
        backend, OWN_IMAGE, f"hardened-debian-{debian}", description=f"Debian {debian}", owner_id=ACCOUNT
    )
    about = "Canonical, Ubuntu, 24.04, amd64 noble image"
    _register(backend, UBUNTU_IMAGE, UBUNTU_NAME, description=about, owner_id=UBUNTU_OWNER)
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


def _register(backend: Any, image_id: str, name: str, **fields: Any) -> None:
    from moto.ec2.models.amis import Ami

    is_public = fields["owner_id"] != ACCOUNT
    defaults: dict[str, Any] = {"architecture": "x86_64", "root_device_name": "/dev/sda1"}
    backend.amis[image_id] = Ami(
        backend,
        image_id,
        name=name,
        public=is_public,
        virtualization_type="hvm",
        hypervisor="xen",
        image_location=f"{'amazon' if is_public else ACCOUNT}/{name}",
        root_device_type="ebs",
        region_name=f"{backend.region_name}a",
        **defaults | fields,
    )
