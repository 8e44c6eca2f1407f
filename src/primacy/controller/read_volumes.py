"""List the EBS volumes of instances with their KMS key, which amazon.aws.ec2_vol_info does not return."""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.controller import aws, program
from primacy.controller.aws import where

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client


def read(client: EC2Client, instance_ids: list[str]) -> list[dict[str, object]]:
    """Return one entry per attachment, sorted by instance and device."""
    attached = [where("attachment.instance-id", *instance_ids)]
    found = [
        {
            "id": volume["VolumeId"],
            "instance": attachment["InstanceId"],
            "device": attachment["Device"],
            "encrypted": volume["Encrypted"],
            "key": volume.get("KmsKeyId", ""),
        }
        for volume in aws.volumes(client, *attached)
        for attachment in volume["Attachments"]
    ]
    return sorted(found, key=lambda line: (line["instance"], line["device"]))


def main(region: str, instance_ids: list[str]) -> list[dict[str, object]]:
    return read(aws.client("ec2", region), instance_ids)


if __name__ == "__main__":
    program.run(main)
