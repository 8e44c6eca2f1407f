"""An agent's restart never moves the lease, and the wait for a healthy cluster works with any release."""

from __future__ import annotations

import json

import pytest
from tests.support.plays import Play

PRIMARY = {"name": "db1", "state": "running", "job": ""}
STANDBY = {"name": "db2", "state": "streaming", "job": ""}
OLDER = {"holder": "db1", "epoch": 4, "paused": False, "members": [PRIMARY, STANDBY]}
CURRENT = OLDER | {"restart_ttl_s": 20.0}  # this agent extends its lease for a restart
PAUSED_BY_US = {"rc": 0, "stdout": '{"changed": true}'}


def restart(node, before, after=None, pause=PAUSED_BY_US):
    def command(call):
        if call.args == "failoverctl status --json":
            return {"rc": 0, "stdout": json.dumps(before)} if before else {"rc": 1, "stdout": ""}
        return pause if call.args == "failoverctl pause --json" else {"rc": 0, "stdout": "due: agent.yml"}

    modules = {"command": command, "shell": {"rc": 0}, "wait_restarted": {"result": after or before}}
    variables = {"inventory_hostname": node, "failover_agent__copies": {"result": {}}}
    return Play({"db": [node]}, variables, modules).run_role("failover_agent", "restart", hosts="db")


def steps(play):
    """Return what was done, of `pause`, `restart` and `resume`."""
    words = {"failoverctl pause": "pause", "restarted": "restart", "failoverctl resume &&": "resume"}
    calls = play.called("command", "shell", "systemd_service")
    return [step for call in calls for text, step in words.items() if text in str(call.args)]


@pytest.mark.parametrize(
    ("node", "before", "expected"),
    [
        ("db1", OLDER, ["pause", "restart", "resume"]),
        ("db1", CURRENT, ["restart"]),
        ("db2", OLDER, ["restart"]),
        ("db1", OLDER | {"paused": True}, ["restart"]),
        ("db1", OLDER | {"stack": "pacemaker"}, ["restart"]),
        ("db1", OLDER | {"members": [PRIMARY]}, ["restart"]),
        ("db1", None, ["restart"]),
    ],
    ids=["older", "current", "standby", "paused", "pacemaker", "alone", "no answer"],
)
def test_failover_is_paused_only_for_a_primary_that_could_lose_its_lease(node, before, expected):
    play = restart(node, before)

    assert (play.error, steps(play)) == ("", expected)


@pytest.mark.parametrize(
    ("pause", "expected"),
    [
        ({"rc": 0, "stdout": '{"changed": false}'}, ["pause", "restart"]),
        ({"rc": 1, "stdout": ""}, ["pause", "resume"]),
    ],
    ids=["an operator's", "unconfirmed"],
)
def test_only_a_pause_that_may_be_ours_is_ended(pause, expected):
    assert steps(restart("db1", OLDER, pause=pause)) == expected


@pytest.mark.parametrize(
    ("before", "change", "error"),
    [
        (CURRENT, {"holder": "db2"}, "LeaseMoved"),
        (CURRENT, {"epoch": 5}, "LeaseMoved"),
        (OLDER, {"epoch": 5}, ""),  # during the pause, only the same node may claim it again
        (OLDER, {"holder": "db2", "epoch": 5}, "LeaseMoved"),
        (CURRENT | {"holder": ""}, {"holder": "db2", "epoch": 5}, ""),
    ],
)
def test_the_run_stops_if_the_lease_has_moved(before, change, error):
    assert restart("db1", before, before | change).error == error


@pytest.mark.parametrize(("before", "state", "epoch"), [(CURRENT, "streaming", 4), (None, "", 0)])
def test_the_node_must_return_to_its_previous_state(before, state, epoch):
    (wait,) = restart("db2", before).called("wait_restarted")

    assert (wait.arg("arguments", "state"), wait.arg("arguments", "epoch")) == (state, epoch)


@pytest.mark.parametrize("member", [{"state": "initdb", "job": "initdb"}, {"state": "initdb: running"}])
def test_a_running_job_is_awaited_first(member):
    play = restart("db2", CURRENT | {"members": [PRIMARY, {"name": "db2"} | member]})

    assert play.called("wait_idle", "systemd_service")[0].name == "wait_idle"


def wait(arguments, command, program=None):
    modules = {"command": command, "wait_healthy": program or {}}
    play = Play({"db": ["db1"]}, {"failover_agent__wait": arguments}, modules)
    return play.run_role("failover_agent", "wait_healthy", hosts="db")


@pytest.mark.parametrize(
    ("arguments", "options"),
    [
        ({}, ["--healthy"]),
        ({"nodes": []}, []),
        ({"nodes": ["db1", "db2"], "routed": True}, ["--node=db1", "--node=db2", "--routed"]),
    ],
)
def test_the_wait_names_its_conditions(arguments, options):
    (command,) = wait({"timeout_s": 15} | arguments, {"rc": 0}).called("command")

    assert command.arg("argv") == ["failoverctl", "wait", "--json", "--timeout", "15", *options]


@pytest.mark.parametrize(
    ("command", "program", "problem"),
    [
        ({"rc": 0}, None, None),
        ({"rc": 1, "stdout": '{"value": "db2 is silent"}', "stderr": ""}, None, "db2 is silent"),
        ({"rc": 1, "stdout": "", "stderr": "no socket"}, None, "no socket"),
        ({"rc": 1, "stdout": "", "stderr": ""}, None, ""),
        ({"rc": 2}, {"result": {"problems": ""}}, None),
        ({"rc": 2}, {"result": {"problems": "db2 is silent"}}, "db2 is silent"),
        ({"rc": 2}, {"msg": "the module failed"}, "the module failed"),
    ],
)
def test_only_a_healthy_cluster_passes_also_if_its_release_lacks_the_command(command, program, problem):
    play = wait({"timeout_s": 15}, command, program)

    assert play.error == ("" if problem is None else "ClusterNotWhole")
    assert problem is None or problem in play.called("assert")[0].arg("fail_msg")
