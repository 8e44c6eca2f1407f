"""Launch an instance with tags on it, its volumes and its network interface, all in the creating call.

amazon.aws.ec2_instance would leave the interface without tags. The program serves prove_backup.yml.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, images, program
from primacy.controller.aws import once_visible, where
from primacy.controller.read_cluster import DATA_DEVICE
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Tags, tag_list
from primacy_base.inventory import storage

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.literals import ResourceTypeType
    from mypy_boto3_ec2.type_defs import (
        BlockDeviceMappingTypeDef,
        EbsBlockDeviceTypeDef,
        ImageTypeDef,
        InstanceMetadataOptionsRequestTypeDef,
        InstanceTypeDef,
        RunInstancesRequestTypeDef,
    )
    from mypy_boto3_iam import IAMClient

METADATA: InstanceMetadataOptionsRequestTypeDef = {"HttpTokens": "required", "HttpPutResponseHopLimit": 1}


@dataclass(frozen=True, slots=True)
class Launch:
    image: Mapping[str, str]  # owner, name and id, as `images.choose` takes them
    instance_type: str
    key_name: str
    subnet_id: str
    group_ids: Sequence[str]
    profile_arn: str
    tags: Tags
    root_gib: int
    kms_key: str  # empty: the account's default EBS key
    data_volume: EbsBlockDeviceTypeDef | None = None  # VolumeSize, Iops, Throughput
    instance_tags: Tags = field(default_factory=dict)  # not for volumes and interface
    options: Mapping[str, Any] = field(default_factory=dict)  # of RunInstances, from a playbook too
    root_iops: int = 0  # 0: gp3's baseline
    root_throughput: int = 0


def launch(ec2: EC2Client, one: Launch) -> InstanceTypeDef:
    """Return EC2's description of the new instance, which is still pending."""
    image_id = images.choose(ec2, one.image["owner"], one.image["name"], one.instance_type, one.image["id"])
    tags: dict[ResourceTypeType, Tags] = {
        "instance": {**one.tags, **one.instance_tags},
        "volume": one.tags,
        "network-interface": one.tags,
    }
    request: RunInstancesRequestTypeDef = {
        "ImageId": image_id,
        "InstanceType": images.as_type(one.instance_type),
        "MinCount": 1,
        "MaxCount": 1,
        "KeyName": one.key_name,
        "NetworkInterfaces": [
            {
                "DeviceIndex": 0,
                "SubnetId": one.subnet_id,
                "Groups": one.group_ids,
                "DeleteOnTermination": True,
            }
        ],
        "BlockDeviceMappings": _volumes(images.by_id(ec2, image_id), one),
        "MetadataOptions": {**METADATA, "HttpEndpoint": "enabled"},
        "TagSpecifications": [{"ResourceType": kind, "Tags": tag_list(each)} for kind, each in tags.items()],
    }
    if one.profile_arn:
        request["IamInstanceProfile"] = {"Arn": one.profile_arn}
    return once_visible(ec2.run_instances, **request, **one.options)["Instances"][0]


def _volumes(image: ImageTypeDef, one: Launch) -> list[BlockDeviceMappingTypeDef]:
    """All are encrypted gp3, the AMI's further ones too. Only the data volume outlives the instance."""
    ebs: EbsBlockDeviceTypeDef = {"VolumeType": "gp3", "Encrypted": True, "DeleteOnTermination": True}
    ebs |= {"Iops": 3000, "Throughput": 125}  # the slowest; or an AMI's own values would apply
    if one.kms_key:
        ebs["KmsKeyId"] = one.kms_key
    volumes: dict[str, EbsBlockDeviceTypeDef] = {
        device: {**ebs, "VolumeSize": gib} for device, gib in images.volumes_gib(image).items()
    }
    volumes[image["RootDeviceName"]] = {**ebs, "VolumeSize": one.root_gib, **_root_speed(one)}
    if one.data_volume:
        volumes[DATA_DEVICE] = {**ebs, "DeleteOnTermination": False, **one.data_volume}
    return [{"DeviceName": device, "Ebs": each} for device, each in volumes.items()]


def _root_speed(one: Launch) -> EbsBlockDeviceTypeDef:
    """Return the speed that was asked for, as far as the volume's size allows it."""
    iops = max(storage.BASE_IOPS, min(one.root_iops, one.root_gib * storage.IOPS_PER_GIB))
    throughput = min(one.root_throughput, iops // storage.IOPS_PER_THROUGHPUT)
    return {"Iops": iops, "Throughput": max(storage.BASE_THROUGHPUT, throughput)}


def profile_arn(iam: IAMClient, name: str) -> str:
    return str(iam.get_instance_profile(InstanceProfileName=name)["InstanceProfile"]["Arn"])


def launch_named(ec2: EC2Client, iam: IAMClient, request: dict[str, Any]) -> dict[str, str]:
    """Launch by the names of a `group` in `vpc_id` and a `profile`. The other fields are `Launch`'s."""
    named = {"group-name": request.pop("group"), "vpc-id": request.pop("vpc_id")}
    filters = [where(name, value) for name, value in named.items()]
    groups = [one["GroupId"] for one in ec2.describe_security_groups(Filters=filters)["SecurityGroups"]]
    if not groups:
        raise Failure(
            "NotLaunched", f"there is no security group {named['group-name']}.", "run `primacy apply`."
        )
    request["group_ids"] = [*groups, *request["group_ids"]]
    instance = launch(ec2, Launch(profile_arn=profile_arn(iam, request.pop("profile")), **request))
    ec2.get_waiter("instance_running").wait(
        InstanceIds=[instance["InstanceId"]], WaiterConfig={"Delay": 2, "MaxAttempts": 300}
    )
    return {"id": instance["InstanceId"], "address": instance["PrivateIpAddress"]}


@aws.failing_as("NotLaunched", "compare your permissions with `primacy iam-policy`.")
def main(region: str, **request: Any) -> dict[str, str]:
    return launch_named(aws.client("ec2", region), aws.client("iam", region), request)


if __name__ == "__main__":
    program.run(main)
