"""The report on pgpool's own failover."""

from __future__ import annotations

from rehearsal.pgpool_failover import GIVEN_UP_S, VARIANTS, Outcome, as_part

CALM = Outcome(VARIANTS[0], None, (), 128.4)
NEEDLESS = Outcome(VARIANTS[1], 21.7, ("db1", "db3"), None)
NEVER_BACK = Outcome(VARIANTS[2], None, (), None)


def cells(outcome: Outcome) -> list[str]:
    last = as_part([outcome]).splitlines()[-1]
    return [cell.strip() for cell in last.strip("|").split("|")][1:]


def test_a_disturbance_without_a_failover_is_followed_by_a_power_loss() -> None:
    assert cells(CALM) == ["none", "none", "128 s"]
    assert cells(NEVER_BACK) == ["none", "none", f"over {GIVEN_UP_S:.0f} s"]


def test_a_needless_failover_is_told_with_the_servers_that_it_cost() -> None:
    assert cells(NEEDLESS) == ["after 22 s", "db1, db3", "not tried"]
