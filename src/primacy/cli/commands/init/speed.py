"""Chooses the data volumes' throughput, so that a restore or a new standby can fill one in about an hour."""

from __future__ import annotations

import math
from dataclasses import dataclass

from primacy.cli.console.text import note
from primacy.cli.plan import prices
from primacy_base.common import units
from primacy_base.inventory.storage import BASE_IOPS, BASE_THROUGHPUT, IOPS_PER_THROUGHPUT, MAX_THROUGHPUT

FILL_S = 3600
STEP_MIBPS = 25
MIB_PER_MB = 10**6 / 2**20
UNKNOWN_TYPE_MIBPS = 225  # even a t3.nano reaches this


@dataclass(frozen=True, slots=True)
class Limit:
    """An instance type's throughput to EBS."""

    burst_mibps: int
    baseline_mibps: int


def wanted_mibps(gib: int) -> int:
    return min(math.ceil(gib * 1024 / FILL_S / STEP_MIBPS) * STEP_MIBPS, MAX_THROUGHPUT)


def limit_of(region: str, instance_type: str) -> Limit | None:
    """Return None if EC2 does not tell."""
    from primacy.controller import aws, images  # imports boto3

    try:
        described = images.described(aws.client("ec2", region, aws.BRIEF), instance_type)
    except aws.ERRORS:
        return None
    found = described.get("EbsInfo", {}).get("EbsOptimizedInfo")
    if not found:
        return None
    burst_mibps = int(found["MaximumThroughputInMBps"] * MIB_PER_MB)
    return Limit(burst_mibps, int(found["BaselineThroughputInMBps"] * MIB_PER_MB))


def choose(gib: int, nodes: int, instance_type: str, limit: Limit | None) -> dict[str, int]:
    """Return the settings that exceed gp3's baseline, and print their cost and what limits them."""
    wanted = wanted_mibps(gib)
    throughput = max(BASE_THROUGHPUT, min(wanted, limit.burst_mibps if limit else UNKNOWN_TYPE_MIBPS))
    iops = max(BASE_IOPS, throughput * IOPS_PER_THROUGHPUT)
    usd = prices.volume(0, iops, throughput).usd * nodes
    note(
        f"each data volume gets {throughput} MiB/s and {iops} IOPS, which adds about {usd:.0f} USD a month in"
        f" all. Restoring a full one takes at least {units.duration(gib * 1024 / throughput)}"
    )
    if limit is None and throughput < wanted:
        note(f"the EBS limit of {instance_type} was not read. If it allows, set {wanted} MiB/s")
    if limit and limit.baseline_mibps < wanted:
        note(
            f"{instance_type} sustains only {limit.baseline_mibps} MiB/s to EBS, at which that takes"
            f" {units.duration(gib * 1024 / limit.baseline_mibps)}. A larger type is faster"
        )

    settings = {"primacy_data_volume_throughput": throughput} if throughput > BASE_THROUGHPUT else {}
    return settings | ({"primacy_data_volume_iops": iops} if iops > BASE_IOPS else {})
