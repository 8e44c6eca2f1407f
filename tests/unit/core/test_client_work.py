"""Which commits show that the primary makes progress (N4)."""

import pytest

from failover_agent.core.monitoring import client_work
from failover_agent.core.monitoring.client_work import BUSY_COMMITS, Sample


def counted(*intervals):
    """Return the commits that count, given (new commits, writes, running statements) per interval."""
    work = client_work.count(None, Sample(1000, 700, frozenset()))
    for commits, writes, running in intervals:
        sample = Sample(work.last.commits + commits, work.last.completed_xid + writes, frozenset(running))
        work = client_work.count(work, sample)
    return work.commits


@pytest.mark.parametrize(
    "intervals",
    [
        [(60, 0, "")] * 10,
        [(900, 0, ""), (900, 0, ""), (0, 0, "")] * 3,
        [(30, 0, "a")] * 10,
        [(0, 5, "")] * 10,
        [(-1000, 0, "")],
    ],
    ids=["scrapes", "scrapes of many databases", "scrapes beside a hung statement", "rollbacks", "a reset"],
)
def test_these_are_no_progress(intervals):
    assert counted(*intervals) == 0


@pytest.mark.parametrize(
    ("intervals", "expected"),
    [
        ([(1, 1, "")], 1),
        ([(0, 0, "ab"), (1, 0, "bc")], 1),
        ([(BUSY_COMMITS, 0, "")] * 4, 2 * BUSY_COMMITS),
        ([(0, 1, ""), (1, 0, ""), (60, 0, "")], 1),
        ([(0, 0, "a"), (0, 0, ""), (1, 0, ""), (60, 0, "")], 1),
    ],
    ids=[
        "one write",
        "a long query that ends",
        "a steady load of reads",
        "a write that the statistics show late",
        "a long query that they show late",
    ],
)
def test_the_work_of_applications_is_progress(intervals, expected):
    assert counted(*intervals) == expected
