"""`failoverctl wait` ends when the cluster is healthy, and otherwise names what is not."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from tests.support import pair_status
from tests.support.one_agent import OneAgent

from primacy_base.hosts import healthy


def status(holder="db1", routed_to="db1", **states):
    members = {"db1": "running", "db2": "streaming", "db3": "delayed"} | states
    return {
        "holder": holder,
        "members": [{"name": name, "state": state} for name, state in members.items()],
        "endpoints": [{"name": "writer", "target": routed_to}, {"name": "reader", "target": "db2"}],
    }


@pytest.mark.parametrize(
    ("seen", "nodes", "routed", "is_healthy"),
    [
        (status(), None, True, True),
        (status(db2="clone 40 %"), None, False, False),
        (status(db2="clone 40 %"), ["db1", "db3"], False, True),
        (status(db2="stopped", db3="silent"), [], False, True),
        (status(db1="streaming"), [], False, False),
        (status(db2="running"), [], False, False),
        (status(holder=""), [], False, False),
        (status() | {"endpoints": []}, None, True, False),
        (status(holder="db2"), None, False, False),
        (status(), ["db4"], False, False),
        (status(routed_to="db2"), None, False, True),
        (status(routed_to="db2"), None, True, False),
    ],
)
def test_a_healthy_cluster_has_one_primary_and_the_awaited_nodes_stream(seen, nodes, routed, is_healthy):
    assert (healthy.wait(lambda _: seen, nodes, routed, timeout_s=0)[1] == []) is is_healthy


@pytest.mark.parametrize(
    ("seen", "wrong"),
    [
        (pair_status.status("standby"), []),
        (pair_status.status("writer", reachable=False, streaming=False), []),
        (pair_status.status("standby") | {"holder": ""}, ["no standby leader"]),
        (pair_status.status("standby", "not streaming"), ["the standby leader does not stream from far"]),
        (pair_status.status("standby", "running"), ["a primary runs in the standby cluster"]),
        (pair_status.status("taking over"), ["no running primaries"]),
    ],
)
def test_a_standby_cluster_is_healthy_while_its_leader_streams_and_a_writer_without_its_partner(seen, wrong):
    assert list(healthy.problems(seen, ["db2"], routed=True)) == wrong


def test_wait_outlasts_an_agent_that_restarts_and_a_standby_that_rejoins():
    answers = iter([None, status(db2="rewind"), status()])

    assert healthy.wait(lambda _: next(answers), None, False, timeout_s=600) == (status(), [])


@pytest.mark.parametrize(("seen", "problems"), [(status(), ""), (status(db2="stopped"), "db2 stopped")])
def test_playbooks_wait_on_a_node_of_an_earlier_release(tmp_path, monkeypatch, seen, problems):
    (tmp_path / "failoverctl").write_text(f"#!/bin/sh\necho '{json.dumps(seen)}'\n")
    (tmp_path / "failoverctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.defpath}")

    assert healthy.wait_healthy(timeout_s=0) == {"problems": problems, "progress": {}}


@pytest.mark.parametrize(
    ("answers", "error"),
    [({"/cluster": lambda _: status(db2="stopped")}, "ClusterNotWhole"), ({}, "PeerRefused")],
)
def test_an_unhealthy_cluster_and_an_unreachable_agent_are_different_errors(agent, answers, error):
    agent.answers.update(answers)

    done = agent.run("wait", "--healthy", "--timeout", "0", "--json")

    assert (done.exit_code, json.loads(done.stdout)["error"]) == (1, error)


def test_a_hung_agent_gets_no_more_time_than_is_left(tmp_path, monkeypatch):
    hung, granted = OneAgent(tmp_path), []

    class Watched(socket.socket):
        def settimeout(self, seconds):
            granted.append(seconds)
            super().settimeout(seconds)

    with socket.socket(socket.AF_UNIX) as never_accepts:
        never_accepts.bind(str(hung.socket))
        never_accepts.listen()
        monkeypatch.setattr(socket, "socket", Watched)
        done = hung.run("wait", "--timeout", "1", "--json")

    assert (done.exit_code, json.loads(done.stdout)["error"]) == (1, "NoAgent")
    assert max(granted) <= 1


@pytest.mark.parametrize("args", [("status", "--json"), ("wait",), ("explain", "streaming"), ("--help",)])
def test_output_that_cannot_be_written_is_an_error_without_a_traceback(agent, args):
    agent.answers["/cluster"] = lambda _: status()
    command = (sys.executable, "-m", "primacy.node.ctl.main", "--config", agent.config, *args)

    with Path("/dev/full").open("w") as full:
        done = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True)

    assert done.returncode == 1
    assert "No space left" in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.parametrize(
    ("failures", "exit_status"), [({}, 0), ({"db2": "172.16.52.1: Connection refused"}, 1)]
)
def test_a_route_counts_only_once_other_nodes_reach_the_primary_by_it(agent: OneAgent, failures, exit_status):
    after_s = None if failures else 0.0
    answer = {"ok": True, "has_clients": True, "reached_after_s": after_s, "failures": failures}
    agent.answers["/cluster"] = lambda _: status()
    agent.answers["/await-writer"] = lambda _: answer

    done = agent.run("wait", "--routed", "--timeout", "0", "--json")

    assert done.exit_code == exit_status
    assert json.loads(done.stdout).get("error") == ("WriterUnreachable" if failures else None)
