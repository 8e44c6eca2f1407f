"""An agent's restart never moves the lease, and only a healthy cluster ends the wait for one."""

from __future__ import annotations

import json

import pytest
from tests.support.plays import Play

PRIMARY = {"name": "db1", "state": "running", "job": ""}
STANDBY = {"name": "db2", "state": "streaming", "job": ""}
CURRENT = {"holder": "db1", "epoch": 4, "paused": False, "members": [PRIMARY, STANDBY]}


def restart(node, before, after=None):
    modules = {
        "command": {"rc": 0, "stdout": json.dumps(before)} if before else {"rc": 1, "stdout": ""},
        "agent_restart_due": {"result": {"changed": True}},
        "wait_restarted": {"result": after or before},
    }
    variables = {"inventory_hostname": node, "failover_agent__copies": {"result": {}}}
    return Play({"db": [node]}, variables, modules).run_role("failover_agent", "restart", hosts="db")


@pytest.mark.parametrize(
    ("before", "change", "error"),
    [
        (CURRENT, {"holder": "db2"}, "LeaseMoved"),
        (CURRENT, {"epoch": 5}, "LeaseMoved"),
        (CURRENT, {}, ""),
        (CURRENT | {"holder": ""}, {"holder": "db2", "epoch": 5}, ""),
    ],
)
def test_the_run_stops_if_the_lease_has_moved(before, change, error):
    assert restart("db1", before, before | change).error == error


@pytest.mark.parametrize(("before", "state", "epoch"), [(CURRENT, "streaming", 4), (None, "", 0)])
def test_the_node_must_return_to_its_previous_state(before, state, epoch):
    (wait,) = restart("db2", before).called("wait_restarted")

    assert (wait.arg("arguments", "state"), wait.arg("arguments", "epoch")) == (state, epoch)


def test_a_running_job_is_awaited_first():
    member = {"state": "initdb", "job": "initdb"}
    play = restart("db2", CURRENT | {"members": [PRIMARY, {"name": "db2"} | member]})

    assert play.called("wait_idle", "systemd_service")[0].name == "wait_idle"


def wait(arguments, command):
    modules = {"command": command}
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
    ("command", "problem"),
    [
        ({"rc": 0}, None),
        ({"rc": 1, "stdout": '{"value": "db2 is silent"}', "stderr": ""}, "db2 is silent"),
        ({"rc": 1, "stdout": "", "stderr": "no socket"}, "no socket"),
        ({"rc": 1, "stdout": "", "stderr": ""}, ""),
    ],
)
def test_only_a_healthy_cluster_passes(command, problem):
    play = wait({"timeout_s": 15}, command)

    assert play.error == ("" if problem is None else "ClusterNotWhole")
    assert problem is None or problem in play.called("assert")[0].arg("fail_msg")
