"""Refuses sizes, IOPS and throughput that a gp3 volume cannot have (EBS user guide: General Purpose SSD)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from . import Refused

MAX_GIB = 65536
BASE_IOPS, MAX_IOPS, IOPS_PER_GIB = 3000, 80000, 500
BASE_THROUGHPUT, MAX_THROUGHPUT, IOPS_PER_THROUGHPUT = 125, 2000, 4


def check(values: Mapping[str, Any]) -> None:
    """Raises Refused."""

    def number(name: str) -> int:
        return int(float(values.get(f"primacy_data_volume_{name}") or 0))

    size_gib, iops = number("gib"), number("iops") or BASE_IOPS
    for name, least, most, why in (
        ("gib", 1, MAX_GIB, "the sizes of a gp3 volume"),
        ("max_gib", size_gib + 1, MAX_GIB, "above primacy_data_volume_gib, and within gp3's limit"),
        (
            "iops",
            BASE_IOPS,
            max(BASE_IOPS, min(MAX_IOPS, IOPS_PER_GIB * size_gib)),
            f"gp3 allows {IOPS_PER_GIB} per GiB of primacy_data_volume_gib, up to {MAX_IOPS}",
        ),
        (
            "throughput",
            BASE_THROUGHPUT,
            min(MAX_THROUGHPUT, iops // IOPS_PER_THROUGHPUT),
            f"gp3 allows a quarter of primacy_data_volume_iops, up to {MAX_THROUGHPUT}",
        ),
    ):
        if number(name) and not least <= number(name) <= most:
            what = f"primacy_data_volume_{name}: '{number(name)}' is out of range ({why})."
            raise Refused("InventoryRefused", what, f"write a number from {least} to {most}.")
