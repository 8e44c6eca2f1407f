"""Reads and grows EBS volumes, for storage autoscaling. Every function raises AgentError."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.errors import ApiRefused
from primacy_base.common.shrinking import size_for_copies_gib

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import FilterTypeDef

TOO_EARLY = ("IncorrectModificationState", "VolumeModificationRateExceeded")


def sizes_gib(ec2: EC2Client, own: str, followed: str = "") -> dict[str, int]:
    """Return the size that each volume has or is about to have. `followed` may ask for less of its copies."""
    # A filter, because by ID EC2 refuses a volume that is deleted or was never modified.
    wanted: list[FilterTypeDef] = [{"Name": "volume-id", "Values": sorted({own, followed or own})}]
    with _calling("DescribeVolumes", "the data volumes"):
        volumes = ec2.describe_volumes(Filters=wanted)["Volumes"]
    with _calling("DescribeVolumesModifications", "the data volumes"):
        modifications = ec2.describe_volumes_modifications(Filters=wanted)["VolumesModifications"]
    sizes = {
        each["VolumeId"]: each["Size"] if each["VolumeId"] == own else size_for_copies_gib(each)
        for each in volumes
    }
    return sizes | {
        each["VolumeId"]: each["TargetSize"]
        for each in modifications
        if each["ModificationState"] == "modifying"
    }


def grow(ec2: EC2Client, volume_id: str, size_gib: int, *, dry_run: bool = False) -> None:
    about = f"growing {volume_id} to {size_gib} GiB"
    with _calling("ModifyVolume", about, dry_run=dry_run):
        ec2.modify_volume(VolumeId=volume_id, Size=size_gib, DryRun=dry_run)


def prove_may_grow(ec2: EC2Client, volume_id: str) -> None:
    """Verify the permissions, with a dry run that requests the current size."""
    grow(ec2, volume_id, sizes_gib(ec2, volume_id).get(volume_id, 1), dry_run=True)


@contextmanager
def _calling(action: str, about: str, *, dry_run: bool = False) -> Iterator[None]:
    try:
        yield
    except (ClientError, BotoCoreError) as error:
        code = aws.code_of(error) if isinstance(error, ClientError) else ""
        if code == "DryRunOperation" or (code in TOO_EARLY and dry_run):
            return
        if code in TOO_EARLY:
            raise ApiRefused.about(
                f"ec2:{action}",
                value=aws.why(error, about=about),
                expected="at most four modifications in 24 hours, each after the last is completed",
                hint="The node retries. Until then, pause bulk loads or free some space.",
            ) from error
        raise aws.fault(error, about=about, action=f"ec2:{action}") from error
