"""remove.yml never leaves two writers, and touches only the hosts that it was asked to."""

from __future__ import annotations

import json

import pytest
from tests.support.plays import Play

pytestmark = pytest.mark.guard

NODES = ("db1", "db2", "db3")
STANDBY = {
    **dict.fromkeys(("agent", "agent_runs", "follows", "has_data", "backups"), True),
    **dict.fromkeys(("iam", "data_is_elsewhere"), False),
    "server": "standby",
    "data_dir": "/data",
}
CHANGING = ("systemd_service", "plain_server", "ec2_tag", "copy", "monitor/cloudwatch")


def remove(*, holder="db1", inspected=None, up=NODES, retirement=None, **extra):
    def inspect(call):
        node = STANDBY | ({"server": "primary"} if call.host == "db1" else {})
        return {"stdout": json.dumps(node | (inspected or {}).get(call.host, {}))}

    def lease(call):
        is_retiring = "node" in call.arg("request")
        return (is_retiring and retirement) or {"result": {"removed": "", "holder": holder}}

    play = Play(
        {"db": NODES, "up": up},
        {"primacy_backup": True, "primacy_node_count": 3},
        {"script": inspect, "retire_lease": lease, "command": {"rc": 0, "stdout": '{"endpoints": []}'}},
        extra={"remove_confirm": "shop", "remove_archive_command": "archive %p"} | extra,
        host_variables={node: {"primacy_instance": {"id": f"i-{node}"}} for node in NODES},
        skipped_roles=("monitor", "exporters"),
    )
    return play.run_playbook("remove.yml")


def steps(play):
    """Return the steps that decide who may write, in their order."""
    calls = play.called("systemd_service", "plain_server", "retire_lease")
    return [(call.name, call.host) for call in calls[1:]]  # the first reads the lease


@pytest.mark.parametrize(
    ("case", "error"),
    [
        ({"up": ()}, "NoMachines"),
        ({"remove_confirm": ""}, "NotConfirmed"),
        ({"remove_confirm": "shop-eu"}, "NotConfirmed"),
        ({"remove_hosts": ["db2", "db4"]}, "NoSuchHost"),
        ({"inspected": {"db3": {"server": "primary"}}}, "TwoWriters"),
        ({"holder": "db2"}, "TwoWriters"),
        ({"remove_hosts": ["db1"]}, "PrimaryStays"),
        ({"up": ("db2", "db3")}, "PrimaryStays"),
        ({"inspected": {"db3": {"follows": False}}}, "ClusterNotWhole"),
        ({"inspected": {"db3": {"server": "silent"}}}, "ClusterNotWhole"),
        ({"inspected": {"db1": {"backups": False}}}, "BackupsDiffer"),
        ({"primacy_backup": False}, "BackupsDiffer"),
        ({"inspected": {"db3": {"data_is_elsewhere": True}}}, "WrongDataDirectory"),
        ({"inspected": {"db3": {"has_data": False}}}, "DataDirectoryEmpty"),
        ({"inspected": {"db1": {"has_data": False}}, "remove_standbys": "stop"}, "DataDirectoryEmpty"),
    ],
)
def test_a_refusal_changes_nothing(case, error):
    play = remove(**case)

    assert (play.error, play.called(*CHANGING), steps(play)) == (error, [], [])


def test_the_writers_load_balancer_must_go_first(tmp_path):
    (tmp_path / "writer-balancer").touch()

    play = remove(primacy_secrets_dir=str(tmp_path))

    assert (play.error, play.called(*CHANGING)) == ("BalancerRemains", [])


def test_all_agents_stop_and_the_lease_ends_before_the_primary_loses_its_gate():
    play = remove()

    assert steps(play) == [
        *(("systemd_service", "db2"), ("systemd_service", "db3")),
        *(("plain_server", "db2"), ("plain_server", "db3")),
        *(("systemd_service", "db1"), ("retire_lease", "db1"), ("plain_server", "db1")),
    ]
    assert [call.arg("arguments", "role") for call in play.called("plain_server")] == [
        *("standby", "standby", "primary")
    ]
    assert {(call.arg("state"), call.arg("enabled")) for call in play.called("systemd_service")} == {
        ("stopped", False)
    }
    assert (play.error, play.called("ec2_tag")) == ("", [])


def test_the_primary_keeps_its_gate_if_the_lease_has_moved():
    play = remove(retirement={"failed": True, "msg": "LeaseMovedOn: db2"}, primacy_generation=2)

    assert (play.error, steps(play)[-1]) == ("LeaseMovedOn", ("retire_lease", "db1"))
    assert {call.arg("request", "cluster") for call in play.called("retire_lease")} == {"shop#2"}


def test_one_standby_leaves_alone_and_stops_writing_to_the_clusters_archive():
    play = remove(remove_hosts=["db3"])

    (converted,) = play.called("plain_server")
    assert (play.error, steps(play)) == ("", [("systemd_service", "db3"), ("plain_server", "db3")])
    assert converted.arg("arguments", "archive")["archive_command"] == ""
    assert converted.arg("arguments", "backup") == {}
    assert [call.arg("resource") for call in play.called("ec2_tag")] == ["i-db3"]
    assert play.called("copy", "monitor/cloudwatch") == []


@pytest.mark.parametrize(("named", "converted"), [([], ["db2", "db1"]), (["db3"], [])])
def test_a_server_that_is_plain_already_is_not_made_a_standby_again(named, converted):
    play = remove(remove_hosts=named, inspected={"db3": {"agent": False, "agent_runs": False}})

    assert play.error == ""
    assert [call.host for call in play.called("plain_server")] == converted
    assert [call.host for call in play.called("systemd_service")] == converted


def test_a_dry_run_waits_for_nothing_that_only_a_real_run_would_change():
    play = remove(ansible_check_mode=True)

    assert (play.error, [call.host for call in play.called("script")]) == ("", list(NODES))
    assert "failoverctl status --json" not in [call.args for call in play.called("command")]
