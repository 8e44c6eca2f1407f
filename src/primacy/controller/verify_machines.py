"""Check that the provisioned instances and their volumes are as planned. Changes nothing.

`instances` are those that `machines` returns.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, program
from primacy.controller.aws import where
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import ROLE
from primacy_base.common.wait import poll

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

Item = Mapping[str, Any]
NODES = ("db", "db_next")
ATTACHED_WITHIN_S = 60.0  # EC2 lists a new volume as attached only after a delay


def read(client: EC2Client, instance_ids: list[str]) -> list[dict[str, Any]]:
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


def _names(instances: Sequence[Item]) -> list[str]:
    return [one["tags"].get("Name", one["instance_id"]) for one in instances]


def _listed(names: Sequence[str]) -> str:
    return ", ".join(names) or "none"


def instance_problems(instances: Sequence[Item], planned: Sequence[str], region: str) -> Iterator[Failure]:
    found = _names(instances)
    forwarding = [one for one in instances if one["tags"].get(ROLE) in (*NODES, "nat")]
    checked = _names([one for one in forwarding if one["source_dest_check"]])
    if checked or not set(planned) <= set(found):
        yield Failure(
            "MachinesDiffer",
            f"planned {', '.join(planned)}, found {', '.join(found)}; source/destination check still enabled"
            f" on: {_listed(checked)}.",
            "repeat the command. A stopped instance does not cause this error, and is never started by it.",
        )

    pending = _names([one for one in instances if one["state"]["name"] == "pending"])
    without_volume = _names([one for one in instances if one["lacks_data_volume"]])
    if pending or without_volume:
        yield Failure(
            "MachinesNotReady",
            f"still pending after five minutes: {_listed(pending)}; without a data volume on /dev/sdf:"
            f" {_listed(without_volume)}.",
            "repeat the command. `aws ec2 describe-instances` shows why an instance does not start. Reattach"
            " any volume that was detached manually.",
        )

    if loose := _names([one for one in instances if not one["guards_metadata"]]):
        yield Failure(
            "MetadataNotGuarded",
            f"IMDSv1 or a hop limit above 1 is allowed on {', '.join(loose)}.",
            "aws ec2 modify-instance-metadata-options --http-tokens required --http-put-response-hop-limit 1"
            f" --instance-id ID --region {region}",
        )


def volume_problems(instance_ids: Sequence[str], volumes: Sequence[Item], key: str) -> Iterator[Failure]:
    """Without a configured key, any key is accepted: the account chooses its default."""
    bare = sorted({*instance_ids} - {one["instance"] for one in volumes})
    clear = [one["id"] for one in volumes if not one["encrypted"]]
    other_key = [one["id"] for one in volumes if key and one["encrypted"] and one["key"] != key]
    if bare or clear or other_key:
        yield Failure(
            "VolumesNotAsAsked",
            f"instances without a volume: {_listed(bare)}; unencrypted volumes: {_listed(clear)}; volumes"
            f" with a key other than '{key}': {_listed(other_key)}.",
            "EBS encrypts a volume only at creation. Run `primacy replace --all -e"
            " check_may_differ=primacy_kms_key`, and the same with each other host's name in place of --all.",
        )


def _attached(ec2: EC2Client, instance_ids: list[str]) -> list[dict[str, Any]]:
    volumes: list[dict[str, Any]] = []
    for _ in poll(ATTACHED_WITHIN_S, aws.STEP_S) if instance_ids else ():
        volumes = read(ec2, instance_ids)
        if {one["instance"] for one in volumes} >= {*instance_ids}:
            break
    return volumes


@aws.failing_as("VolumesUnreadable", "check that your credentials allow ec2:Describe*.")
def main(
    region: str,
    instances: Sequence[Item],
    planned: Sequence[str],
    kms_key: str,
    is_replacing: bool,
    dry: bool,
) -> dict[str, object]:
    """Return the keys of the nodes' volumes, or raise every problem."""
    ids = [one["instance_id"] for one in instances]
    volumes = _attached(aws.client("ec2", region), ids)

    problems = [] if dry else list(instance_problems(instances, planned, region))  # it has mended none
    if not is_replacing:  # the other hosts' turn is yet to come
        problems += volume_problems(ids, volumes, kms_key)
    if problems:
        raise ExceptionGroup("the instances are not as planned", problems)

    nodes = {one["instance_id"] for one in instances if one["tags"].get(ROLE) in NODES}
    keys = {one["key"] for one in volumes if one["instance"] in nodes}
    return {"changed": False, "node_keys": sorted(keys)}


if __name__ == "__main__":
    program.run(main)
