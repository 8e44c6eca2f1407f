"""Launch an instance with tags on it, its volumes and its network interface, all in the creating call.

As a program, it launches the instance of prove_backup.yml: it reads that request as JSON from standard input,
and prints {"id", "address"}. amazon.aws.ec2_instance would leave the interface without tags.
"""

from __future__ import annotations

import json
import re
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.ownership import Tags, tag_list
from primacy.controller import images
from primacy.controller.read_cluster import DATA_DEVICE, PATIENT

METADATA = {"HttpTokens": "required", "HttpPutResponseHopLimit": 1}
KNOWN_WITHIN_S = 120.0  # EC2 learns of a new instance, security group or instance profile after a delay
# Errors by code, and then those that only their message tells from lasting ones.
_EARLY = re.compile(
    r"\((\w+\.NotFound|Incorrect(Instance)?State)\)|Invalid IAM Instance Profile|has no associated IAM Roles"
    r"|(role with name|Instance Profile) \S+ cannot be found"
)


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
    data_volume: Mapping[str, int] = field(default_factory=dict)  # VolumeSize, Iops, Throughput
    instance_tags: Tags = field(default_factory=dict)  # not for volumes and interface
    options: Mapping[str, Any] = field(default_factory=dict)  # of RunInstances


def launch(ec2: Any, one: Launch) -> dict[str, Any]:
    """Return EC2's description of the new instance, which is still pending."""
    image_id = images.choose(ec2, one.image["owner"], one.image["name"], one.instance_type, one.image["id"])
    tags = {"instance": {**one.tags, **one.instance_tags}, "volume": one.tags, "network-interface": one.tags}
    answer = patiently(
        ec2.run_instances,
        ImageId=image_id,
        InstanceType=one.instance_type,
        MinCount=1,
        MaxCount=1,
        KeyName=one.key_name,
        NetworkInterfaces=[
            {
                "DeviceIndex": 0,
                "SubnetId": one.subnet_id,
                "Groups": one.group_ids,
                "DeleteOnTermination": True,
            }
        ],
        BlockDeviceMappings=_volumes(images.by_id(ec2, image_id), one),
        MetadataOptions={**METADATA, "HttpEndpoint": "enabled"},
        TagSpecifications=[{"ResourceType": kind, "Tags": tag_list(each)} for kind, each in tags.items()],
        **({"IamInstanceProfile": {"Arn": one.profile_arn}} if one.profile_arn else {}),
        **one.options,
    )
    return dict(answer["Instances"][0])


def _volumes(image: Mapping[str, Any], one: Launch) -> list[dict[str, Any]]:
    """All are encrypted gp3, the AMI's further ones too. Only the data volume outlives the instance."""
    ebs = {"VolumeType": "gp3", "Encrypted": True, "DeleteOnTermination": True}
    ebs |= {"KmsKeyId": one.kms_key} if one.kms_key else {}
    volumes = {device: {**ebs, "VolumeSize": gib} for device, gib in images.volumes_gib(image).items()}
    volumes[image["RootDeviceName"]] = {**ebs, "VolumeSize": one.root_gib}
    if one.data_volume:
        volumes[DATA_DEVICE] = {**ebs, "DeleteOnTermination": False, **one.data_volume}
    slowest = {"Iops": 3000, "Throughput": 125}  # or an AMI's own values would apply
    return [{"DeviceName": device, "Ebs": slowest | each} for device, each in volumes.items()]


def patiently(call: Callable[..., Any], **request: Any) -> Any:
    """Repeat a call for as long as EC2 or IAM may not be ready for a resource that was just created."""
    deadline = time.monotonic() + KNOWN_WITHIN_S
    while True:
        try:
            return call(**request)
        except ClientError as error:
            if not _EARLY.search(str(error)) or time.monotonic() > deadline:
                raise
        time.sleep(2)  # EC2 sends no notification


def profile_arn(iam: Any, name: str) -> str:
    return str(iam.get_instance_profile(InstanceProfileName=name)["InstanceProfile"]["Arn"])


def launch_named(ec2: Any, iam: Any, request: dict[str, Any]) -> dict[str, str]:
    """Launch by the names of a `group` in `vpc_id` and a `profile`. The other fields are `Launch`'s."""
    named = {"group-name": request.pop("group"), "vpc-id": request.pop("vpc_id")}
    filters = [{"Name": name, "Values": [value]} for name, value in named.items()]
    groups = [one["GroupId"] for one in ec2.describe_security_groups(Filters=filters)["SecurityGroups"]]
    if not groups:
        sys.exit(f"NotLaunched: there is no security group {named['group-name']}. HINT: run site.yml.")
    request["group_ids"] = [*groups, *request["group_ids"]]
    made = launch(ec2, Launch(profile_arn=profile_arn(iam, request.pop("profile")), **request))
    ec2.get_waiter("instance_running").wait(
        InstanceIds=[made["InstanceId"]], WaiterConfig={"Delay": 2, "MaxAttempts": 300}
    )
    return {"id": made["InstanceId"], "address": made["PrivateIpAddress"]}


def main() -> None:
    request = json.load(sys.stdin)
    session = boto3.session.Session(region_name=request.pop("region"))
    ec2, iam = session.client("ec2", config=PATIENT), session.client("iam", config=PATIENT)
    try:
        print(json.dumps(launch_named(ec2, iam, request)))
    except (ClientError, BotoCoreError) as error:
        sys.exit(f"NotLaunched: {error}. HINT: compare your permissions with `primacy iam-policy`.")


if __name__ == "__main__":
    main()
