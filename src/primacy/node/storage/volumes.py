"""Reads and grows EBS volumes, for storage autoscaling. Every function raises AgentError."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from botocore import xform_name
from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.errors import ApiRefused

TOO_EARLY = ("IncorrectModificationState", "VolumeModificationRateExceeded")


def sizes_gib(ec2: Any, volume_ids: Collection[str]) -> dict[str, int]:
    """Return the size that each volume has or is about to have."""
    # A filter, because by ID EC2 refuses a volume that is deleted or was never modified.
    about, wanted = "the data volumes", [{"Name": "volume-id", "Values": sorted(volume_ids)}]
    volumes = _call(ec2, "DescribeVolumes", about, Filters=wanted)["Volumes"]
    modifications = _call(ec2, "DescribeVolumesModifications", about, Filters=wanted)["VolumesModifications"]
    return {each["VolumeId"]: each["Size"] for each in volumes} | {
        each["VolumeId"]: each["TargetSize"]
        for each in modifications
        if each["ModificationState"] == "modifying"
    }


def grow(ec2: Any, volume_id: str, size_gib: int, *, dry_run: bool = False) -> None:
    about = f"growing {volume_id} to {size_gib} GiB"
    _call(ec2, "ModifyVolume", about, VolumeId=volume_id, Size=size_gib, DryRun=dry_run)


def prove_may_grow(ec2: Any, volume_id: str) -> None:
    """Verify the permissions, with a dry run that requests the current size."""
    grow(ec2, volume_id, sizes_gib(ec2, [volume_id]).get(volume_id, 1), dry_run=True)


def _call(ec2: Any, action: str, about: str, **parameters: object) -> Any:
    try:
        return getattr(ec2, xform_name(action))(**parameters)
    except (ClientError, BotoCoreError) as error:
        code = aws.code_of(error) if isinstance(error, ClientError) else ""
        if code == "DryRunOperation" or (code in TOO_EARLY and parameters.get("DryRun")):
            return None
        if code in TOO_EARLY:
            raise ApiRefused.about(
                f"ec2:{action}",
                value=aws.why(error, about=about),
                expected="at most four modifications in 24 hours, each after the last is completed",
                hint="The node retries. Until then, pause bulk loads or free some space.",
            ) from error
        raise aws.fault(error, about=about, action=f"ec2:{action}") from error
