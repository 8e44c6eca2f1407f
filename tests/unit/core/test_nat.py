"""Who leads a private route table away from a dead NAT instance, and back (W1 to W4)."""

from __future__ import annotations

from dataclasses import replace

import pytest

from failover_agent.core.model import Unknown
from failover_agent.core.network.nat import (
    FORGET_S,
    SURE_S,
    TURN_S,
    WELL_MOST_S,
    WELL_S,
    Forget,
    Leave,
    Nat,
    Repair,
    ReplaceRoute,
    Seen,
    Table,
    decide,
    is_dead,
    well_for_s,
    well_since,
)

SILENT = Unknown("no answer")
NAT_A, NAT_B, NAT_C = (Nat(f"nat-{z}", f"eni-{z}", z) for z in "abc")
TABLE_A = Table("rtb-a", "eni-a", ("db1",), "a")
TABLE_B = Table("rtb-b", "eni-b", ("db2",), "b")
TABLE_C = Table("rtb-c", "eni-c", ("db3",), "c")
WELL = Seen(
    now=1000.0,
    me="db2",
    open_since=0.0,
    ways={"db1": True, "db2": True, "db3": True},
    tables=(TABLE_A, TABLE_B, TABLE_C),
    nats=(NAT_A, NAT_B, NAT_C),
    repairs={},
)
A_IS_DEAD = replace(WELL, ways={**WELL.ways, "db1": False})
REPAIR = Repair("rtb-a", "eni-a", "nat-a", "eni-b", ("eni-b",), "db2")
LED_TO_B = replace(
    WELL,
    tables=(replace(TABLE_A, leads_to="eni-b"), TABLE_B, TABLE_C),
    repairs={"rtb-a": REPAIR},
    changed_at={"rtb-a": 0.0},
    well_since={"eni-a": WELL.now - WELL_S},
)


def test_a_table_whose_nat_is_dead_is_led_to_the_one_by_which_the_repairer_gets_out() -> None:
    assert isinstance(decide(WELL), Leave)

    wish = decide(A_IS_DEAD)

    assert isinstance(wish, ReplaceRoute)
    assert (wish.table_id, wish.away_from, wish.to) == ("rtb-a", "eni-a", "eni-b")
    assert (wish.repair.home, wish.repair.by, wish.before) == ("eni-a", "db2", None)


@pytest.mark.parametrize("me", ["db1", "db2", "db3"])
@pytest.mark.parametrize("dead", [(), ("db1",), ("db2",), ("db1", "db3"), ("db1", "db2", "db3")])
def test_a_node_without_egress_changes_nothing_and_no_node_changes_its_own_table(
    me: str, dead: tuple[str, ...]
) -> None:
    wish = decide(replace(WELL, me=me, ways={name: name not in dead for name in WELL.ways}))

    assert isinstance(wish, ReplaceRoute) == (bool(dead) and me not in dead)
    if isinstance(wish, ReplaceRoute):
        assert wish.table_id != f"rtb-{ {'db1': 'a', 'db2': 'b', 'db3': 'c'}[me] }"


@pytest.mark.parametrize(
    ("way", "nat", "dead"),
    [
        (True, replace(NAT_A, checks_fail=True), False),  # it forwards: its checks do not matter
        (True, replace(NAT_A, running=False), False),  # EC2 shows what was, or what will be
        (False, NAT_A, True),  # its checks are fine and it forwards nothing
        (SILENT, NAT_A, None),
        (SILENT, replace(NAT_A, checks_fail=True), True),
        (SILENT, replace(NAT_A, running=False), True),
    ],
)
def test_those_behind_a_nat_know_better_than_its_instance_checks(
    way: bool | Unknown, nat: Nat, dead: bool | None
) -> None:
    seen = replace(WELL, ways={**WELL.ways, "db1": way}, nats=(nat, NAT_B, NAT_C))

    found = is_dead(seen, nat)

    assert (None if isinstance(found, Unknown) else found) is dead
    assert isinstance(decide(seen), ReplaceRoute) == (dead is True)


def test_one_of_two_nodes_that_gets_out_proves_that_the_nat_lives() -> None:
    both = replace(A_IS_DEAD, tables=(replace(TABLE_A, nodes=("db1", "db3")), TABLE_B))

    assert isinstance(decide(both), Leave)
    assert isinstance(decide(replace(both, ways={**both.ways, "db3": False})), ReplaceRoute)


@pytest.mark.parametrize("leads_to", ["", "eni-of-a-firewall"])
def test_an_operators_own_egress_is_never_touched(leads_to: str) -> None:
    theirs = replace(A_IS_DEAD, tables=(replace(TABLE_A, leads_to=leads_to), TABLE_B, TABLE_C))

    assert isinstance(decide(theirs), Leave)
    was_repaired = replace(theirs, repairs={"rtb-a": REPAIR})
    assert decide(was_repaired) == Forget(REPAIR, "an operator changed its default route")


def test_a_table_that_an_operator_routed_to_another_nat_is_not_routed_back() -> None:
    theirs = replace(LED_TO_B, tables=(replace(TABLE_A, leads_to="eni-c"), TABLE_B, TABLE_C))

    assert isinstance(decide(LED_TO_B), ReplaceRoute)
    assert isinstance(decide(theirs), Forget)


def test_the_first_that_reaches_ec2_again_does_not_take_the_others_nats_for_dead() -> None:
    """EC2 was away for everybody: each finds out at a try of its own that it is back."""
    first = replace(A_IS_DEAD, open_since=A_IS_DEAD.now - SURE_S + 0.1)

    assert isinstance(decide(first), Leave)
    assert isinstance(decide(replace(first, open_since=first.now - SURE_S)), ReplaceRoute)


@pytest.mark.parametrize("missing", ["tables", "repairs"])
def test_an_unknown_state_changes_nothing(missing: str) -> None:
    assert isinstance(decide(replace(A_IS_DEAD, **{missing: SILENT})), Leave)  # type: ignore[arg-type]


def test_a_recorded_change_gets_its_time_before_another_node_repeats_it() -> None:
    """Two that repair at once, and one that dies between its note and the change, or between two tables."""
    noted = replace(
        A_IS_DEAD, repairs={"rtb-a": replace(REPAIR, by="db3", to="eni-c", earlier_targets=("eni-c",))}
    )

    assert isinstance(decide(replace(noted, changed_at={"rtb-a": noted.now - TURN_S + 0.1})), Leave)
    wish = decide(replace(noted, changed_at={"rtb-a": noted.now - TURN_S}))

    assert isinstance(wish, ReplaceRoute)
    assert wish.repair.earlier_targets == ("eni-c", "eni-b"), "the other's change may still land"
    assert (wish.repair.home, wish.repair.times) == ("eni-a", 1)
    others = replace(noted, ways={"db1": False, "db2": True, "db3": False}, changed_at={"rtb-a": noted.now})
    second = decide(others)
    assert isinstance(second, ReplaceRoute)
    assert second.table_id == "rtb-c"


def test_a_table_is_led_back_once_its_nat_was_well_for_a_while() -> None:
    wish = decide(LED_TO_B)
    too_early = replace(LED_TO_B, well_since={"eni-a": LED_TO_B.now - WELL_S + 1})

    assert isinstance(wish, ReplaceRoute)
    assert (wish.away_from, wish.to, wish.repair.to) == ("eni-b", "eni-a", "eni-a")
    assert isinstance(decide(too_early), Leave)
    assert isinstance(decide(replace(LED_TO_B, me="db1")), Leave), "it gets out by this table itself"


def test_a_table_is_led_back_to_the_instance_that_replaced_its_nat() -> None:
    new = replace(NAT_A, interface_id="eni-new")
    gone = replace(NAT_A, running=False)
    wish = decide(replace(LED_TO_B, nats=(gone, new, NAT_B), well_since={"eni-new": 0.0}))

    assert isinstance(wish, ReplaceRoute)
    assert (wish.to, wish.repair.home) == ("eni-new", "eni-new")


def test_a_nat_that_flaps_is_trusted_later_every_time() -> None:
    back = replace(REPAIR, to="eni-a", times=3)
    again = decide(replace(A_IS_DEAD, repairs={"rtb-a": back}))

    assert isinstance(again, ReplaceRoute)
    assert again.repair.times == 4
    assert [well_for_s(times) for times in (1, 2, 3)] == [WELL_S, 2 * WELL_S, 4 * WELL_S]
    assert well_for_s(5000) == WELL_MOST_S


def test_a_second_dead_nat_leaves_the_table_its_first_home() -> None:
    b_died_too = replace(LED_TO_B, me="db3", ways={"db1": False, "db2": False, "db3": True}, well_since={})
    wish = decide(b_died_too)

    assert isinstance(wish, ReplaceRoute)
    assert (wish.table_id, wish.to) == ("rtb-a", "eni-c")
    assert (wish.repair.home, wish.repair.earlier_targets, wish.repair.times) == (
        "eni-a",
        ("eni-b", "eni-c"),
        1,
    )


def test_a_late_repair_is_undone_as_long_as_it_is_remembered() -> None:
    """The change by db2 lands when the table had been led back: it leads to the other NAT once more."""
    landed_late = replace(LED_TO_B, repairs={"rtb-a": replace(REPAIR, to="eni-a")})
    wish = decide(landed_late)

    assert isinstance(wish, ReplaceRoute)
    assert wish.to == "eni-a"
    at_home = replace(LED_TO_B, tables=WELL.tables)
    assert isinstance(decide(at_home), Leave)
    long_well = replace(at_home, well_since={"eni-a": at_home.now - FORGET_S})
    assert isinstance(decide(long_well), Leave), "the time before the failback does not count"
    assert isinstance(decide(replace(long_well, changed_at={"rtb-a": at_home.now - FORGET_S})), Forget)


def test_a_nat_is_well_from_the_first_look_that_shows_nothing_wrong() -> None:
    before = replace(A_IS_DEAD, well_since={"eni-a": 1.0, "eni-b": 1.0})
    after = well_since(before)

    assert after == {"eni-b": 1.0, "eni-c": before.now}
