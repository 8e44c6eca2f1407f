"""When a data volume grows, and by how much."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from primacy.node.storage.decision import GIB, Sample, decide, primary_of


def history(
    size_gib: int, for_s: int, used_gib: Callable[[int], float], standby_until: int = -1
) -> list[Sample]:
    used = {at: int(used_gib(at) * GIB) for at in range(0, for_s + 1, 30)}
    return [Sample(at, n, size_gib * GIB - n, at <= standby_until) for at, n in used.items()]


def new_size(samples: list[Sample], primary_gib: int = 0, max_gib: int = 65536) -> int | None:
    growth = decide(samples, (samples[-1].used_bytes + samples[-1].free_bytes) // GIB, primary_gib, max_gib)
    return growth.size_gib if growth else None


@pytest.mark.parametrize(("size_gib", "expected"), [(50, 60), (505, 556)])
def test_five_minutes_under_a_tenth_free_add_ten_gib_or_a_tenth(size_gib: int, expected: int) -> None:
    assert new_size(history(size_gib, 300, lambda _: 0.91 * size_gib)) == expected
    assert new_size(history(size_gib, 270, lambda _: 0.91 * size_gib)) is None
    assert new_size(history(size_gib, 3600, lambda _: 0.89 * size_gib)) is None


def test_the_five_minutes_start_again_when_space_was_freed() -> None:
    assert new_size(history(100, 600, lambda at: 89.9 if at == 420 else 90.1)) is None


def test_a_primary_that_would_be_full_in_half_an_hour_grows_for_seven_hours() -> None:
    assert new_size(history(200, 3600, lambda at: 120 + 60 * at / 3600)) == 200 + 7 * 60
    assert new_size(history(200, 3600, lambda at: 100 + 60 * at / 3600)) is None


@pytest.mark.parametrize(("burst_gib", "grows"), [(2, False), (20, False), (31, True)])
def test_a_burst_grows_a_volume_only_if_another_would_fill_it(burst_gib: int, grows: bool) -> None:
    assert bool(new_size(history(100, 120, lambda at: 40 + burst_gib * at / 120))) == grows


def test_a_large_volume_grows_for_as_long_as_ebs_will_be_optimizing() -> None:
    assert new_size(history(4300, 3600, lambda at: 4046 + 50 * at / 3600)) == 4300 + 4 * 7 * 50


def test_a_clone_grows_no_volume_even_if_the_node_is_promoted_at_once() -> None:
    def cloning(at: int) -> float:
        return min(at / 8, 75)

    assert new_size(history(100, 600, cloning, standby_until=600), primary_gib=100) is None
    assert new_size(history(100, 660, cloning, standby_until=600)) is None


def test_a_standby_follows_the_primary_and_grows_alone_only_later_than_the_primary_would() -> None:
    def standby(for_s: int) -> list[Sample]:
        return history(100, for_s, lambda _: 95, standby_until=for_s)

    assert new_size(standby(0), primary_gib=137) == 137
    assert new_size(standby(360), primary_gib=100) is None
    assert new_size(standby(390), primary_gib=90) == 110


def test_nothing_grows_beyond_the_maximum_or_shrinks_to_it() -> None:
    full = history(100, 300, lambda _: 99)

    assert [new_size(full, max_gib=most) for most in (104, 100, 80)] == [104, None, None]
    assert new_size(full, primary_gib=500, max_gib=200) == 200


@pytest.mark.parametrize(
    ("member", "forecasts"),
    [
        ({"state": "running"}, "db1"),
        ({"state": "streaming", "leader": True}, "db1"),
        ({"state": "clone 40 %", "leader": True}, ""),
    ],
)
def test_a_standby_leader_forecasts_only_while_it_streams(member: dict, forecasts: str) -> None:
    assert primary_of({"holder": "db1", "members": [member, {"state": "clone 3 %"}]}) == forecasts


def test_a_volume_grows_once_for_a_clone_that_waits_and_is_not_low_afterwards() -> None:
    needs = 350 * GIB
    growth = decide([Sample(0, 0, 93 * GIB, is_standby=True)], 100, 0, 1000, needs)

    assert growth is not None
    usable = int(0.93 * growth.size_gib * GIB)
    assert decide([Sample(30, 0, usable, is_standby=True)], growth.size_gib, 0, 1000, needs) is None
    assert not Sample(60, needs, usable - needs).is_low
    assert growth.size_gib < 450
