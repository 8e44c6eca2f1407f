"""shrink.yml terminates only the confirmed surplus nodes, and only after they have left the cluster."""

from __future__ import annotations

import pytest
from tests.support.agents import Agents
from tests.support.plays import Play

from primacy_base.hosts import service

pytestmark = pytest.mark.guard

CHANGING = ("ec2_instance", "terminate_instances", "systemd_service", "lineinfile", "provision/balancer")


@pytest.fixture(autouse=True)
def short_waits(monkeypatch, tmp_path):
    Agents.shorten_waits(monkeypatch)
    monkeypatch.setattr(service, "LEAVING", tmp_path / "drained-to-leave")


def shrink(
    *, nodes=("db1", "db2", "db3", "db10"), holder="db1", mode="quorum", status=None, lock=None, **extra
):
    agents = Agents(nodes, holder, changes=status or {})
    hosts = {node: {"primacy_instance": {"id": f"i-{node}"}, "ec2_tags": {}} for node in nodes}
    hosts[nodes[-1]]["ec2_tags"] = {"primacy:deletion-protection": "true"}
    hosts["localhost"] = {"primacy__lock": lock or {}}
    play = Play(
        {"db": nodes, "up": nodes},
        {"primacy_node_count": 2, "failover_agent__healthy": {"mode": mode}},
        {"service": agents.module(service.run_step)},
        extra={"shrink_confirm": "db3,db10"} | extra,
        host_variables=hosts,
        skipped_roles=("failover_agent", "provision"),
    )
    play.done, play.switchovers = agents.log, agents.switchovers
    return play.run_playbook("shrink.yml")


@pytest.mark.parametrize(
    ("case", "error"),
    [
        ({"shrink_confirm": ""}, "NotConfirmed"),
        ({"shrink_confirm": "db3"}, "NotConfirmed"),
        ({"shrink_confirm": "db3,db1"}, "NotConfirmed"),
        ({"shrink_confirm": "db3,db10,db1"}, "NotConfirmed"),
        ({"nodes": ("db1", "db3", "db10")}, "NodesMissing"),
        ({"primacy_node_count": 1, "mode": "strict", "shrink_confirm": "db2 db3 db10"}, "StrictAlone"),
        ({"primacy_ha_stack": "pacemaker"}, "QuorumHostMissing"),
    ],
)
def test_a_refusal_changes_nothing(case, error):
    play = shrink(**case)

    assert (play.error, play.called(*CHANGING), play.done) == (error, [], [])


def test_the_surplus_primary_switches_over_and_only_the_surplus_is_terminated():
    play = shrink(holder="db3")

    stops = ["stop failover-agent.service", "stop primacy-postgresql.service"]
    changes = [(call.arg("instance_ids"), call.arg("state")) for call in play.called("ec2_instance")]
    ended = [call.arg("request", "instance_ids") for call in play.called("terminate_instances")]
    assert (play.error, play.done) == ("", ["drain db10", *stops, "switchover", "drain db3", *stops])
    assert (changes, sorted(ended)) == ([(["i-db10"], "present")], [["i-db10"], ["i-db3"]])
    assert {call.host for call in play.called("systemd_service", "lineinfile")} == {"db3", "db10"}
    assert sorted(play.called("failover_agent/wait_healthy")[0].arg("failover_agent__wait", "nodes")) == [
        "db1",
        "db2",
    ]


def test_a_switchover_gives_its_playbook_as_the_reason():
    play = shrink(holder="db3", lock={"playbook": "shrink.yml"})

    assert "--reason=shrink.yml" in play.switchovers[0]


@pytest.mark.parametrize("status", [{"holder": "db3"}, {"holder": ""}, {"sync": {"members": ["db3"]}}])
def test_a_node_is_not_stopped_while_the_cluster_depends_on_it(status):
    play = shrink(nodes=("db1", "db2", "db3"), shrink_confirm="db3", status=status)

    assert play.error
    assert [call.arg("state") for call in play.called("systemd_service", "ec2_instance")] == ["restarted"]
    assert [step for step in play.done if step.startswith("stop")] == []
    assert play.called("terminate_instances") == []


def test_nothing_is_terminated_without_a_surplus_or_stopped_in_a_dry_run():
    assert shrink(nodes=("db1", "db2")).called(*CHANGING) == []
    dry_run = shrink(holder="db3", ansible_check_mode=True)
    assert (dry_run.called("systemd_service", "command"), dry_run.done) == ([], [])


@pytest.mark.parametrize(
    ("was_drained", "is_drained_again", "is_dry_run", "stays_drained"),
    [
        pytest.param(False, False, False, False, id="by shrink"),
        pytest.param(False, False, True, True, id="in a dry run"),
        pytest.param(True, False, False, True, id="before shrink"),
        pytest.param(False, True, False, True, id="by a later update"),
    ],
)
def test_apply_ends_only_the_drain_of_an_abandoned_shrink(
    was_drained, is_drained_again, is_dry_run, stays_drained
):
    agents = Agents(drained={"db3"} if was_drained else set())
    for _attempt in range(2):
        agents.call("db3", service.take_out, node="db3", has_balancer=False, may_block_commits=False)
    if is_drained_again:
        agents.call("db3", service.take_out, node="db3", has_balancer=False)
    modules = {"service": agents.module(service.run_step)}

    play = Play({"db": ["db3"]}, {"ansible_check_mode": is_dry_run}, modules)
    play.run_role("scaling", "cancel_leave", "db")

    assert (play.error, "db3" in agents.drained) == ("", stays_drained)
    assert service.LEAVING.exists() is is_dry_run
