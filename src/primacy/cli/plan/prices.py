"""On-demand prices in USD."""

from __future__ import annotations

import re
from dataclasses import dataclass

REGION = "us-east-1"
INSTANCES_AS_OF = "2026-02-09"
HOURS = 730  # of a month


@dataclass(frozen=True, slots=True)
class Price:
    usd: float  # a month
    as_of: str = ""  # the date of its source; empty if it is unverified

    def __mul__(self, count: float) -> Price:
        return Price(self.usd * count, self.as_of)


ADDRESS = Price(0.005 * HOURS, "2024-02-01")
NAT_GATEWAY = Price(0.045 * HOURS, "2026-09-20")
INTERFACE_ENDPOINT = Price(0.01 * HOURS, "2026-05")  # in one zone
BALANCER = Price(0.0225 * HOURS)
KEY, SECRET, HOSTED_ZONE = Price(1.00), Price(0.40), Price(0.50)
METRIC, DASHBOARD, ALARM, HIGH_RESOLUTION_ALARM = Price(0.30), Price(3.00), Price(0.10), Price(0.30)
METRIC_CALLS = Price(0.01 / 1000 * 3 * 60 * HOURS)  # a node makes three a minute

# The hourly price of each family's xlarge. Its other sizes, except metal, cost in proportion.
_XLARGE = {
    "t3": 0.1664,
    "t3a": 0.1504,
    "t4g": 0.1344,
    "c6i": 0.17,
    "c7g": 0.145,
    "c7i": 0.1785,
    "m5": 0.192,
    "m6a": 0.1728,
    "m6g": 0.154,
    "m6i": 0.192,
    "m7a": 0.23184,
    "m7g": 0.1632,
    "m7i": 0.2016,
    "m8a": 0.24344,
    "m8g": 0.17952,
    "m8i": 0.21168,
    "r5": 0.252,
    "r6a": 0.2268,
    "r6g": 0.2016,
    "r6i": 0.252,
    "r7a": 0.3043,
    "r7g": 0.2142,
    "r7i": 0.2646,
    "r8a": 0.31952,
    "r8g": 0.23564,
    "r8i": 0.27784,
}
_SHARES = {"nano": 1 / 32, "micro": 1 / 16, "small": 1 / 8, "medium": 1 / 4, "large": 1 / 2, "xlarge": 1}
# By primacy_profile: the primary's writes, and each standby's reads, per second.
_LEASE_REQUESTS = {"fast": (2, 2), "balanced": (1, 1), "patient": (1 / 3, 0.7)}


def instance(instance_type: str) -> Price | None:
    """Return None for a type whose price is unknown."""
    family, _, size = instance_type.partition(".")
    share = int(times[1]) if (times := re.fullmatch(r"(\d+)xlarge", size)) else _SHARES.get(size)
    return Price(_XLARGE[family] * share * HOURS, INSTANCES_AS_OF) if share and family in _XLARGE else None


def volume(gib: int, iops: int = 0, throughput: int = 0) -> Price:
    """A gp3 volume's price includes 3,000 IOPS and 125 MiB/s."""
    return Price(0.08 * gib + 0.005 * max(0, iops - 3000) + 0.04 * max(0, throughput - 125))


def lease(profile: str, nodes: int) -> Price:
    """Return the price of a cluster's requests to DynamoDB."""
    writes, reads = _LEASE_REQUESTS[profile]
    return Price((0.625 * writes + 0.125 * reads * (nodes - 1)) * HOURS * 3600 / 1e6, "2025-07-21")
