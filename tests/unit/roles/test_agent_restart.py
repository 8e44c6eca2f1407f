"""An agent's restart never moves the lease, and only a healthy cluster ends the wait for one."""

from __future__ import annotations

import json
import os

import pytest
from tests.support.plays import Play

from primacy_base.common.errors import Failure
from primacy_base.hosts import installed_agent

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


@pytest.fixture
def wait(tmp_path, monkeypatch):
    """Run the role's wait against a `failoverctl` with this body, and return the status."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def run(arguments, body):
        (tmp_path / "failoverctl").write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / "failoverctl").chmod(0o755)
        play = Play({"db": ["db1"]}, {"failover_agent__wait": {"timeout_s": 15} | arguments}, {})
        (call,) = play.run_role("failover_agent", "wait_healthy", hosts="db").called("require_healthy")
        return installed_agent.require_healthy(**call.arg("arguments"))

    return run


@pytest.mark.parametrize(
    ("arguments", "options"),
    [
        ({}, ["--healthy"]),
        ({"nodes": []}, []),
        ({"nodes": ["db1", "db2"], "routed": True}, ["--node=db1", "--node=db2", "--routed"]),
    ],
)
def test_the_wait_names_its_conditions(wait, arguments, options):
    assert wait(arguments, 'echo "\\"$*\\""').split() == ["wait", "--json", "--timeout", "15", *options]


@pytest.mark.parametrize("partner", [None, {"state": "standby", "lag_bytes": 7}])
def test_a_brief_status_has_nothing_that_varies(wait, partner):
    members = [{"name": "db2", "lag_bytes": 3}, {"name": "db1", "lsn": "0/1"}]
    stable = {"holder": "db1", "system_identifier": "7"}
    status = json.dumps(stable | {"epoch": 4, "members": members, "partner": partner})

    assert wait({"brief": True, "timeout_s": 0}, f"echo '{status}'") == stable | {
        "members": [{"name": "db1"}, {"name": "db2"}],
        "partner": partner and {"state": "standby"},
    }


@pytest.mark.parametrize(
    ("output", "problem"),
    [
        ("""echo '{"value": "db2 is silent"}'""", "db2 is silent"),
        ("echo no socket >&2", "no socket"),
        ("true", "exit status 1"),
    ],
)
def test_only_a_healthy_cluster_passes(wait, output, problem):
    with pytest.raises(Failure, match=problem) as refusal:
        wait({}, f"{output}; exit 1")

    assert refusal.value.name == "ClusterNotWhole"
