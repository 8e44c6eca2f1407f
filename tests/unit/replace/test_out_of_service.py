"""A node is taken out of service, stopped and put back without a failover, a stall or an unwanted loss."""

from __future__ import annotations

import pytest
from tests.support.agents import Agents, refusal

from failover_agent.core.replication.sync_choice import MOST_MEMBERS
from primacy_base.common import wait
from primacy_base.common.errors import Failure
from primacy_base.hosts import service
from primacy_base.hosts.system import PACEMAKER, POSTGRES

pytestmark = [pytest.mark.guard, pytest.mark.usefixtures("short_waits")]
NOT_YET = {"possible": False, "would_wait": False, "standbys": []}
OFTEN = 1000


@pytest.fixture
def short_waits(monkeypatch):
    Agents.shorten_waits(monkeypatch)


def error_of(agents, host, step, **arguments):
    try:
        agents.call(host, step, **arguments)
    except Failure as failure:
        return failure.name
    return ""


def switch_over(agents, **changes):
    arguments = {"node": "db1", "reason": "test", "loses_slots": False, "loses_unlogged": False}
    return error_of(agents, "db2", service.switch_over, **arguments | changes)


@pytest.mark.parametrize(
    "answers",
    [{}, {"dry-run": [NOT_YET, refusal()]}, {"switchover": [refusal(), refusal()]}],
    ids=["at once", "not ready", "refused"],
)
def test_a_switchover_is_repeated_until_one_is_accepted(answers):
    agents = Agents(answers=answers)

    assert (switch_over(agents), agents.log, agents.holder) == ("", ["switchover"], "db2")


@pytest.mark.parametrize(("would_wait", "dry_runs_left"), [(True, OFTEN - 1), (False, 0)])
def test_only_a_switchover_that_would_wait_for_replay_begins_at_once(would_wait, dry_runs_left):
    dry_runs = [NOT_YET | {"would_wait": would_wait}] * (OFTEN if would_wait else 3)
    agents = Agents(answers={"dry-run": dry_runs})

    assert (switch_over(agents), len(dry_runs)) == ("", dry_runs_left)


@pytest.mark.parametrize(
    ("answers", "error"),
    [
        ([refusal("LogicalSlotsLost")], "LogicalSlotsLost"),
        ([refusal("UnloggedRowsLost")], "UnloggedRowsLost"),
        ([refusal("WriterUnreachable")], "AgentRefused"),
        ([refusal()] * OFTEN, "AgentRefused"),
        ([{}], "BecamePrimary"),
    ],
)
def test_a_final_refusal_is_not_repeated_and_an_answer_is_not_taken_for_success(answers, error):
    agents = Agents(answers={"switchover": list(answers)})

    assert (switch_over(agents), agents.log) == (error, [])


@pytest.mark.parametrize(("has_leader", "error"), [(True, ""), (False, "PrimaryMissing")])
def test_a_standby_cluster_switches_over_while_its_partner_is_down(has_leader, error):
    members = [
        {"name": name, "az": name, "state": "not streaming", "leader": has_leader and name == "db2"}
        for name in ("db1", "db2")
    ]
    agents = Agents(changes={"members": members, "partner": {"state": "standby", "cluster": "shop"}})

    assert switch_over(agents) == error


def test_a_handover_that_has_failed_is_not_repeated():
    statuses = [Agents().status() | {"epoch": epoch} for epoch in (1, 1, 2)]
    agents = Agents(answers={"switchover": [refusal("PeerSilent")], "status": statuses})

    assert (switch_over(agents), agents.log) == ("AgentRefused", [])


@pytest.mark.parametrize(("refused_after_s", "limits"), [(100, [3600, 3500]), (3600, [3600])])
def test_all_attempts_together_wait_no_longer_than_allowed(monkeypatch, refused_after_s, limits):
    class SlowRefusal(Agents):
        def run(self, host, argv, env):
            asked.extend(int(word.partition("=")[2]) for word in argv if word.startswith("--max-wait="))
            return super().run(host, argv, env)

    asked = []
    monkeypatch.setattr(service, "REFUSED_S", 120)
    for module in (service, wait):
        monkeypatch.setattr(module, "now", lambda: refused_after_s if asked else 0)

    switch_over(SlowRefusal(answers={"switchover": [refusal()]}), max_wait_s=3600)

    assert asked == limits


def test_no_other_primary_is_switched_over():
    at_first = Agents(holder="db3")
    meanwhile = Agents(holder="db3", answers={"status": [Agents().status()]})

    assert [(switch_over(agents), agents.log) for agents in (at_first, meanwhile)] == [("", [])] * 2


@pytest.mark.parametrize("is_given", [False, True])
def test_the_agent_gets_the_consent_and_the_time_limit(is_given):
    agents = Agents()

    switch_over(agents, loses_slots=is_given, loses_unlogged=is_given, max_wait_s=60 if is_given else None)

    words = {"PRIMACY_LOSE_LOGICAL_SLOTS=True", "PRIMACY_LOSE_UNLOGGED_ROWS=True", "--max-wait=60"}
    assert (words | {"--keep-slots"}) & {*agents.switchovers[0]} == (words if is_given else {"--keep-slots"})


@pytest.mark.parametrize(
    ("step", "arguments"), [(service.take_out, {"has_balancer": False}), (service.stop, {})]
)
def test_the_primary_is_neither_drained_nor_stopped(step, arguments):
    agents = Agents()

    assert (error_of(agents, "db1", step, node="db1", **arguments), agents.log) == ("BecamePrimary", [])


@pytest.mark.parametrize(
    ("refusals", "drained", "error", "log"),
    [
        (2, set(), "", ["drain db2"]),
        (OFTEN, set(), "AgentRefused", ["undrain db2"]),
        (OFTEN, {"db2"}, "AgentRefused", []),
    ],
    ids=["at first", "for good", "an operator's drain"],
)
def test_a_refused_drain_is_repeated_and_then_undone(refusals, drained, error, log):
    agents = Agents(drained=drained, answers={"drain": [refusal()] * refusals})

    assert error_of(agents, "db2", service.take_out, node="db2", has_balancer=False) == error
    assert agents.log == log


@pytest.mark.parametrize("has_balancer", [False, True])
def test_a_balancers_health_checks_get_time_to_notice_the_drain(monkeypatch, has_balancer):
    sleeps = []
    monkeypatch.setattr(service.time, "sleep", sleeps.append)

    Agents().call("db2", service.take_out, node="db2", has_balancer=has_balancer)

    assert sleeps == [service.HEALTH_CHECKS_S] * has_balancer


@pytest.mark.parametrize("stack", [PACEMAKER, ("corosync.service", "pacemaker.service"), ()])
def test_a_node_returns_to_service_with_all_that_supervised_it(stack):
    agents = Agents(enabled={*stack})

    agents.call("db2", service.stop, node="db2")
    agents.call("db2", service.start)

    stopped = [f"stop {unit}" for unit in (*reversed(stack), service.AGENT, POSTGRES)]
    assert agents.log == [*stopped, *(f"start {unit}" for unit in (*stack, service.AGENT)), "undrain db2"]


def test_a_node_that_does_not_stream_stays_drained():
    members = [{"name": "db1", "state": "running"}, {"name": "db2", "state": "stopped"}]
    agents = Agents(changes={"members": members})

    assert (error_of(agents, "db2", service.put_back, node="db2"), agents.log) == ("ClusterNotWhole", [])


@pytest.mark.parametrize(("late", "is_awaited"), [(3, True), (OFTEN, False)])
def test_the_sync_set_is_awaited_but_a_lagging_standby_holds_up_no_run(late, is_awaited):
    statuses = [Agents(drained={"db2"}).status()] * late
    agents = Agents(answers={"status": statuses})

    assert (error_of(agents, "db2", service.put_back, node="db2"), not statuses) == ("", is_awaited)


def test_the_limit_of_the_sync_set_is_the_agents():
    assert service.MOST_IN_SYNC == MOST_MEMBERS


@pytest.mark.parametrize(
    ("was_paused", "answers", "log"),
    [
        (False, {}, ["timer", "pause", "resume"]),
        (True, {}, ["pause"]),
        (False, {"pause": [{"changed": False}]}, ["timer"]),
        (False, {"pause": [refusal()]}, ["timer", "resume"]),
        (False, {"resume": [refusal()]}, ["timer", "pause", "resume"]),
    ],
    ids=["ours", "an operator's", "an operator's meanwhile", "unconfirmed", "resume refused at first"],
)
def test_only_our_own_pause_is_ended_even_after_a_failure(was_paused, answers, log):
    def fail_in_a_pause():
        service.resume_later()
        with service.paused():
            raise Failure("PrimaryNotBack", "")

    agents = Agents(is_paused=was_paused, answers=answers)

    assert error_of(agents, "db1", fail_in_a_pause)
    assert [step for step in agents.log if not step.startswith("stop ")] == log
