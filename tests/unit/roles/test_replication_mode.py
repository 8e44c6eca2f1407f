"""The default mode is quorum for every number of nodes, and only an inventory that names a mode lowers it."""

from __future__ import annotations

import json

import pytest
from tests.support.plays import Play

pytestmark = pytest.mark.guard


def applied(running, nodes=2, previous="", **variables):
    """Run the role's tasks on a cluster in the mode `running`, beside a generation in the mode `previous`."""

    def read_mode(call):
        return {"result": previous if "delegate_to" in call._task else running}

    groups = {"db": [f"db{n + 1}" for n in range(nodes)]} | ({"db_previous": ["old"]} if previous else {})
    play = Play(groups, variables, {"read_mode": read_mode})
    return play.run_role("failover_agent", "mode", hosts="db1")


def switched_to(play):
    assert not play.error
    commands = (str(call.args).split() for call in play.called("failoverctl", "command"))
    return next((words[words.index("--mode") + 1] for words in commands if "--mode" in words), None)


@pytest.mark.parametrize("nodes", [1, 2, 3])
@pytest.mark.parametrize(("running", "expected"), [("async", "quorum"), ("quorum", None), ("strict", None)])
def test_an_inventory_without_a_mode_only_raises_it(nodes, running, expected):
    assert switched_to(applied(running, nodes)) == expected


def test_an_inventory_that_names_a_mode_lowers_it():
    assert switched_to(applied("strict", primacy_mode="async")) == "async"


@pytest.mark.parametrize(("previous", "expected"), [("strict", "strict"), ("async", None)])
def test_a_new_generation_is_as_strict_as_the_one_that_it_replaces(previous, expected):
    assert switched_to(applied("quorum", previous=previous)) == expected


def test_the_plan_shows_the_change_of_an_existing_pair_and_makes_none():
    play = applied("async", ansible_check_mode=True)

    assert switched_to(play) is None
    assert [call.arg("msg") for call in play.called("debug")] == ["lease: replication mode: async -> quorum"]


@pytest.mark.parametrize(("running", "error"), [("strict", "NoStandby"), ("quorum", "")])
def test_an_update_of_two_nodes_goes_by_the_running_mode(running, error):
    answer = {"stdout": json.dumps({"mode": running})}
    found = {"update__found": {"due": True, "lower": False, "primary": False}}
    play = Play({"db": ["db1", "db2"]}, found, {"failoverctl": answer, "command": answer})

    assert play.run_role("update", "consent", hosts="db1").error == error
