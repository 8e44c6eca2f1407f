"""Look up the architecture of instance types, and the newest AMI for each.

Usage: images choose REGION OWNER NAME TYPE…. Prints {type: AMI ID}.
       images architectures REGION TYPE…. Prints {type: architecture}, empty for an unknown type.
"""

from __future__ import annotations

import functools
import json
import sys
from typing import Any

import boto3
from botocore.exceptions import ClientError

PLACEHOLDER = "{arch}"
DEBIAN_NAMES = {"x86_64": "amd64", "arm64": "arm64"}  # by EC2's names


@functools.cache
def described(ec2: Any, instance_type: str) -> dict[str, Any]:
    """Return EC2's description of the type, which is empty if the region has no such type."""
    try:
        found = ec2.describe_instance_types(InstanceTypes=[instance_type])["InstanceTypes"]
    except ClientError as error:
        if error.response["Error"]["Code"] != "InvalidInstanceType":
            raise
        return {}
    return dict(found[0]) if found else {}


def architecture(ec2: Any, instance_type: str) -> str:
    """Return x86_64 or arm64, or an empty string for a type that is unknown or supports neither."""
    supported = described(ec2, instance_type).get("ProcessorInfo", {}).get("SupportedArchitectures", ())
    return next((name for name in DEBIAN_NAMES if name in supported), "")


def pattern(name: str, wanted: str) -> str:
    """Return the name pattern for the architecture `wanted`."""
    return name.replace(PLACEHOLDER, DEBIAN_NAMES.get(wanted, wanted))


@functools.cache
def newest(ec2: Any, owner: str, name: str) -> dict[str, str]:
    """Return the ID of the newest matching AMI per architecture."""
    filters = [{"Name": "name", "Values": [name]}, {"Name": "state", "Values": ["available"]}]
    found = ec2.describe_images(Owners=[owner], Filters=filters)["Images"]
    return {one["Architecture"]: one["ImageId"] for one in sorted(found, key=lambda one: one["CreationDate"])}


def choose(ec2: Any, owner: str, name: str, instance_type: str) -> str:
    """Return the ID of the newest AMI that the type can run. Exits if there is none."""
    wanted = architecture(ec2, instance_type)
    if not wanted:
        raise SystemExit(
            f"InstanceTypeMissing: this region has no x86_64 or arm64 instance type {instance_type}."
            " HINT: change primacy_instance_types."
        )
    found = newest(ec2, owner, pattern(name, wanted))
    if wanted not in found:
        raise SystemExit(
            f"ImageMissing: account {owner} has no {wanted} image {pattern(name, wanted)}, which"
            f" {instance_type} needs. HINT: in provision_image_name, {PLACEHOLDER} stands for amd64 or arm64."
        )
    return found[wanted]


def main(verb: str, region: str, *words: str) -> dict[str, str]:
    ec2 = boto3.client("ec2", region_name=region)
    if verb == "architectures":
        return {name: architecture(ec2, name) for name in words}
    owner, image, *types = words
    return {name: choose(ec2, owner, image, name) for name in types}


if __name__ == "__main__":
    print(json.dumps(main(*sys.argv[1:])))
