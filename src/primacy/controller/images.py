"""Look up what instance types support, and the AMI for each."""

from __future__ import annotations

import functools
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, cast

from botocore.exceptions import ClientError

from primacy.controller import aws, program
from primacy.controller.aws import code_of, unless, where
from primacy_base.common.errors import Failure

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.literals import InstanceTypeType
    from mypy_boto3_ec2.type_defs import ImageTypeDef, InstanceTypeInfoTypeDef

PLACEHOLDER = "{arch}"
DEBIAN_NAMES = {"x86_64": "amd64", "arm64": "arm64"}  # by EC2's names
OTHER_SYSTEMS = re.compile(
    r"(?<![a-z])(ubuntu|amzn|al20\d\d|amazon linux|rhel|red hat|centos|rocky|alma(linux)?|(open)?suse|sles"
    r"|fedora|oracle linux|alpine|bottlerocket|flatcar|freebsd|windows|macos)(?![a-z])",
    re.IGNORECASE,
)


def as_type(name: str) -> InstanceTypeType:
    """Return an instance type for a request. EC2's model lists those that existed at its release."""
    return cast("InstanceTypeType", name)


@functools.cache
def described(ec2: EC2Client, instance_type: str) -> InstanceTypeInfoTypeDef:
    """Return EC2's description of the type, which is empty if the region has no such type."""
    found = unless(
        lambda: ec2.describe_instance_types(InstanceTypes=[as_type(instance_type)]), "InvalidInstanceType"
    )
    return found["InstanceTypes"][0] if found and found["InstanceTypes"] else {}


def architecture(ec2: EC2Client, instance_type: str) -> str:
    """Return x86_64 or arm64, or an empty string for a type that is unknown or supports neither."""
    supported = described(ec2, instance_type).get("ProcessorInfo", {}).get("SupportedArchitectures", ())
    return next((name for name in DEBIAN_NAMES if name in supported), "")


def lacks_nvme(ec2: EC2Client, instance_type: str) -> bool:
    """True for a Xen type. A node finds its data volume by the serial number that only NVMe shows."""
    found = described(ec2, instance_type)
    return bool(
        found.get("Hypervisor") == "xen" or found.get("EbsInfo", {}).get("NvmeSupport") == "unsupported"
    )


@functools.cache
def by_id(ec2: EC2Client, image_id: str) -> ImageTypeDef:
    """Return EC2's description of the AMI, which is empty unless the account can launch it here."""
    try:
        found = ec2.describe_images(ImageIds=[image_id])["Images"]
    except ClientError as error:
        if not code_of(error).startswith("InvalidAMIID"):
            raise
        return {}
    available = [one for one in found if one["State"] == "available"]
    return available[0] if available else {}


def other_system(image: ImageTypeDef) -> str:
    """Return the operating system that an AMI names instead of Debian. Many name none; the host tells."""
    text = f"{image.get('Name', '')} {image.get('Description', '')}"
    billed = f"{image.get('PlatformDetails', '')} {image.get('Platform', '')}"
    found = OTHER_SYSTEMS.search(billed if "debian" in text.lower() else f"{billed} {text}")
    return found[0] if found else ""


def volumes_gib(image: ImageTypeDef) -> dict[str, int]:
    """Return the sizes of the AMI's volumes by device. Some AMIs map the root /dev/sda1 as /dev/sda."""
    root = image["RootDeviceName"]
    return {
        root if root == f"{one['DeviceName']}1" else one["DeviceName"]: one["Ebs"]["VolumeSize"]
        for one in image["BlockDeviceMappings"]
        if "Ebs" in one
    }


def pattern(name: str, wanted: str) -> str:
    """Return the name pattern for the architecture `wanted`."""
    return name.replace(PLACEHOLDER, DEBIAN_NAMES.get(wanted, wanted))


@functools.cache
def newest(ec2: EC2Client, owner: str, name: str) -> dict[str, str]:
    """Return the ID of the newest matching AMI per architecture."""
    filters = [where("name", name), where("state", "available")]
    found = ec2.describe_images(Owners=[owner], Filters=filters)["Images"]
    return {one["Architecture"]: one["ImageId"] for one in sorted(found, key=lambda one: one["CreationDate"])}


def choose(ec2: EC2Client, owner: str, name: str, instance_type: str, image_id: str = "") -> str:
    """Return `image_id`, or else the ID of the newest AMI that the type can run. Raises Failure."""
    wanted = architecture(ec2, instance_type)
    if not wanted:
        raise Failure(
            "InstanceTypeMissing",
            f"this region has no x86_64 or arm64 instance type {instance_type}.",
            "change primacy_instance_types.",
        )
    if image_id:
        if by_id(ec2, image_id).get("Architecture") != wanted:
            raise Failure(
                "ImageMissing",
                f"primacy_image_id is {image_id}, but {instance_type} needs an {wanted} image that this"
                " account may launch here.",
                f"aws ec2 describe-images --image-ids {image_id}",
            )
        return image_id
    found = newest(ec2, owner, pattern(name, wanted))
    if wanted not in found:
        raise Failure(
            "ImageMissing",
            f"account {owner} has no {wanted} image {pattern(name, wanted)}, which {instance_type} needs.",
            f"in provision_image_name, {PLACEHOLDER} stands for amd64 or arm64.",
        )
    return found[wanted]


def main(region: str, types: Sequence[str]) -> dict[str, dict[str, object]]:
    ec2 = aws.client("ec2", region)
    return {
        name: {
            "architecture": architecture(ec2, name),
            "lacks_nvme": lacks_nvme(ec2, name),
            "size": {
                "memory_mib": described(ec2, name).get("MemoryInfo", {}).get("SizeInMiB", 0),
                "vcpus": described(ec2, name).get("VCpuInfo", {}).get("DefaultVCpus", 0),
            },
        }
        for name in types
    }


if __name__ == "__main__":
    program.run(main)
