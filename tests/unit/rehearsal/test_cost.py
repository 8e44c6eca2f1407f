"""The cost of an idle cluster, computed from its hosts' usage and the API history."""

from __future__ import annotations

from typing import Any

import pytest

from rehearsal.benchmarks.cost import between, per_hour, read_usage, usd_per_month

SHOWN = """cpu_us 5000000
pss_kb 61440
threads 20
pss_kb 2048
threads 1
"""


def call(action: str, at: float, who: str = "i-1/node", service: str = "dynamodb") -> dict[str, Any]:
    return {"service": service, "action": action, "who": who, "at": at}


def test_an_agent_is_counted_with_all_that_it_starts() -> None:
    usage = read_usage(SHOWN, at=100.0)

    assert (usage.cpu_s, usage.memory_mb, usage.threads) == (5.0, 62.0, 21)


def test_its_share_of_a_core_is_what_it_used_between_two_looks() -> None:
    before, after = read_usage(SHOWN, at=100.0), read_usage(SHOWN.replace("5000000", "5600000"), at=160.0)

    assert between("db1", "primary", before, after).cpu_percent == 1.0


def test_only_calls_of_the_nodes_within_the_time_count() -> None:
    calls = [
        call("PutItem", 10.0),
        call("PutItem", 69.9),
        call("GetItem", 20.0, who="i-2/node"),
        call("PutItem", 9.9),
        call("PutItem", 70.0),
        call("PutItem", 20.0, who="AKIACONTROLLER"),
    ]

    assert per_hour(calls, ["i-1", "i-2"], 10.0, 70.0) == {
        "dynamodb GetItem": 60.0,
        "dynamodb PutItem": 120.0,
    }


def test_a_month_of_one_write_a_second_has_its_price_and_what_is_free_has_none() -> None:
    assert usd_per_month({"dynamodb PutItem": 3600.0, "ec2 DescribeRouteTables": 1e9}) == pytest.approx(1.64)
