"""Each criterion of an election outranks all later ones, and each reason to be unfit excludes a node (S9)."""

from dataclasses import replace

import pytest

from failover_agent.core.failover.election import Candidate, elect
from failover_agent.core.model import Holder, LeaseItem, Server, ServerState, Unknown

ITEM = LeaseItem("c", "s1", Holder("db1", "i-1", "n"), 7, "t", 6, 1, 500)
LAG_LIMIT = 100
# In the order of their weight: the better value, and the worse.
CRITERIA = {
    "in_cooldown": (False, True),
    "received_lsn": (500, 450),
    "differs": (False, True),
    "full": (False, True),
    "ready_slots": (2, 1),
    "reaches_ec2": (True, False),
    "replayed_lsn": (440, 430),
    "az": ("preferred", "other"),
    "priority": (2, 1),
    "name": ("a", "b"),
}
BEST = {name: better for name, (better, _) in CRITERIA.items()}
STANDBY = Server(ServerState.STANDBY, "s1", 1, 500, 440)


def candidate(received_lsn, replayed_lsn, **fields):
    return Candidate(server=replace(STANDBY, received_lsn=received_lsn, replayed_lsn=replayed_lsn), **fields)


@pytest.mark.parametrize("criterion", CRITERIA)
def test_the_first_criterion_that_differs_decides_whatever_the_later_ones_say(criterion):
    later = list(CRITERIA)[list(CRITERIA).index(criterion) + 1 :]
    winner = candidate(**BEST | {name: CRITERIA[name][1] for name in later})
    loser = candidate(**BEST | {criterion: CRITERIA[criterion][1]})

    for candidates in ([winner, loser], [loser, winner]):
        assert elect(candidates, ITEM, LAG_LIMIT, "preferred").winner == winner.name


@pytest.mark.parametrize(
    ("change", "is_elected"),
    [
        ({}, True),
        ({"in_cooldown": True, "full": True, "differs": True}, True),
        ({"server": replace(STANDBY, received_lsn=400)}, True),
        ({"server": replace(STANDBY, received_lsn=399)}, False),
        ({"server": replace(STANDBY, system_identifier="s2")}, False),
        ({"server": replace(STANDBY, state=ServerState.STOPPED)}, False),
        ({"server": Unknown("no answer")}, False),
        ({"nofailover": True}, False),
        ({"hung": True}, False),
        ({"reads_store": False}, False),
    ],
)
def test_the_only_candidate_is_elected_unless_it_is_unfit(change, is_elected):
    only = replace(candidate(**BEST), **change)

    assert elect([only], ITEM, LAG_LIMIT).winner == (only.name if is_elected else "")


def test_the_last_holder_does_not_lose_a_tie_to_the_copies_of_its_own_slots():
    last_holder = candidate(**BEST | {"name": "db1", "ready_slots": 0})
    standby = candidate(**BEST | {"az": "other"})

    assert elect([last_holder, standby], ITEM, LAG_LIMIT, "preferred").winner == "db1"


def test_slots_do_not_count_beside_an_agent_that_ignores_them():
    """Otherwise each would wait for the other."""
    older = candidate(**BEST | {"ready_slots": None})
    newer = candidate(**BEST | {"name": "b"})

    assert elect([older, newer], ITEM, LAG_LIMIT, "preferred").winner == "a"
