"""`failoverctl explain` explains any name, and the node's current state, without the manual."""

from __future__ import annotations

import json
from typing import Any

import pytest
from click.testing import CliRunner
from tests.support.one_agent import OneAgent

from failover_agent.errors import LeaseMissing, NameNotKnown, StoreUnreachable
from primacy.cli.main import main as primacy
from primacy.node.ctl import main as ctl
from primacy.node.ctl.topics import about, all_topics


def explained(*words: str) -> list[dict[str, Any]]:
    """Run `explain` on a host that has neither an agent nor its configuration."""
    done = CliRunner().invoke(ctl.main, ["--config", "/nowhere/agent.yml", "explain", *words, "--json"])
    assert done.exit_code == 0, done.output
    found: list[dict[str, Any]] = json.loads(done.stdout)["explained"]
    return found


def test_a_name_is_explained_without_agent_and_configuration() -> None:
    (found,) = explained("StoreUnreachable")

    assert (found["name"], found["remedy"]) == ("StoreUnreachable", StoreUnreachable.remedy)


@pytest.mark.parametrize("typed", ["leasemissing", "LEASE-MISSING", "LeaseMising", "lease missing"])
def test_case_hyphens_and_a_slip_are_forgiven(typed: str) -> None:
    assert {found["name"] for found in explained(*typed.split())} == {"LeaseMissing", "lease-missing"}


def test_the_controller_explains_its_errors_without_a_cluster() -> None:
    done = CliRunner().invoke(primacy, ["explain", "QuorumAtRisk", "--json"])

    assert json.loads(done.stdout)["explained"] == explained("QuorumAtRisk")
    assert CliRunner().invoke(primacy, ["explain", "xyzzy"]).exit_code == 1


def test_an_error_of_postgresql_that_a_migration_passes_on_is_explained() -> None:
    (found,) = explained("InsufficientPrivilege")

    assert "42501" in found["meaning"]


def test_an_alert_is_explained_with_its_section_of_the_runbook() -> None:
    (topic,) = about("node-down")

    assert (topic.kind, topic.remedy.endswith("#a-node-is-silent.")) == ("alert", True)


def test_a_setting_is_found_with_and_without_its_prefix() -> None:
    assert explained("leave_after_s") == explained("failover_agent_leave_after_s")


def test_a_setting_is_explained_with_the_keys_of_its_entries() -> None:
    (found,) = explained("postgresql_iam_logins")

    assert all(f"`{key}`" in found["meaning"] for key in ("role", "principals", "databases", "networks"))


def test_the_nearest_names_are_suggested_where_several_are_alike() -> None:
    with pytest.raises(NameNotKnown) as refused:
        about("clone-a")

    assert "clone-again" in refused.value.expected


def test_a_name_like_no_other_is_refused_with_what_to_type(agent: OneAgent) -> None:
    done = agent.run("explain", "xyzzy", "--json")

    assert (done.exit_code, json.loads(done.stdout)["error"]) == (1, "NameNotKnown")


def test_every_topic_is_found_by_its_own_name() -> None:
    assert [topic.name for topic in all_topics() if topic not in about(topic.name)] == []


def test_people_read_the_same_as_programs(agent: OneAgent) -> None:
    done = agent.run("explain", "LeaseMissing")

    assert done.exit_code == 0
    assert " ".join(LeaseMissing.remedy.split()) in " ".join(done.stdout.split())


# Without a name


@pytest.fixture
def troubled(agent: OneAgent) -> OneAgent:
    """The agent of db1, whose disk is full and which lacks an IAM permission."""
    problem = {"error": "RightMissing", "message": "no ec2:ReplaceRoute", "remedy": "Run provision.yml."}
    members = [{"name": "db1", "alarms": ["disk-full"]}, {"name": "db2", "alarms": ["no-progress"]}]
    agent.answers["/cluster"] = lambda _: {"rule": "serve", "members": members, "problems": [problem]}
    return agent


def test_without_a_name_the_rule_the_alarms_and_the_problems_of_this_node_are_explained(
    troubled: OneAgent,
) -> None:
    told = json.loads(troubled.run("explain", "--json").stdout)

    assert {found["name"] for found in told["explained"]} == {"serve", "disk-full", "RightMissing"}
    assert (told["rule"], [p["error"] for p in told["problems"]]) == ("serve", ["RightMissing"])


def test_people_read_the_single_case_as_well(troubled: OneAgent) -> None:
    done = troubled.run("explain")

    assert done.exit_code == 0
    assert "no ec2:ReplaceRoute" in done.stdout


@pytest.mark.parametrize("remedy", [LeaseMissing.remedy, "Ask a colleague."])
def test_the_general_remedy_is_printed_once(agent: OneAgent, remedy: str) -> None:
    problem = {"error": "LeaseMissing", "message": "no lease", "remedy": remedy}
    agent.answers["/cluster"] = lambda _: {"rule": "", "members": [], "problems": [problem]}

    words = " ".join(agent.run("explain").stdout.split())

    assert (words.count(LeaseMissing.remedy), words.count(remedy)) == (1, 1)


@pytest.mark.parametrize("alarms", [[], ["volume-unwritable"]])
def test_only_a_node_without_trouble_is_told_to_do_nothing(agent: OneAgent, alarms: list[str]) -> None:
    members = [{"name": "db1", "alarms": alarms}]
    agent.answers["/cluster"] = lambda _: {"rule": "following", "members": members, "problems": []}

    lines = agent.run("explain").stdout.splitlines()

    assert ("What to do: Nothing." in lines) == (not alarms)


def test_names_of_another_release_s_agent_do_no_harm(agent: OneAgent) -> None:
    agent.answers["/cluster"] = lambda _: {"rule": "of-the-future", "members": [], "problems": []}

    assert json.loads(agent.run("explain", "--json").stdout)["explained"] == []


def test_with_the_agent_down_it_says_so_and_what_to_type(agent: OneAgent) -> None:
    agent.socket.unlink()
    done = agent.run("explain", "--json")
    told = json.loads(done.stdout)

    assert (done.exit_code, told["error"]) == (1, "NoAgent")
    assert "primacy doctor" in told["remedy"]
