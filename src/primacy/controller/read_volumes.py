"""List the EBS volumes of instances with their KMS key, which amazon.aws.ec2_vol_info does not return."""

from __future__ import annotations

from typing import Any

from primacy.controller import aws, program


def read(client: Any, instance_ids: list[str]) -> list[dict[str, object]]:
    """Return one entry per attachment, sorted by instance and device."""
    attached = [{"Name": "attachment.instance-id", "Values": instance_ids}]
    found = [
        {
            "id": volume["VolumeId"],
            "instance": attachment["InstanceId"],
            "device": attachment["Device"],
            "encrypted": volume["Encrypted"],
            "key": volume.get("KmsKeyId", ""),
        }
        for volume in aws.search(client, "describe_volumes", "Volumes", Filters=attached)
        for attachment in volume["Attachments"]
    ]
    return sorted(found, key=lambda line: (line["instance"], line["device"]))


def main(region: str, instance_ids: list[str]) -> list[dict[str, object]]:
    return read(aws.client("ec2", region), instance_ids)


if __name__ == "__main__":
    program.run(main)
