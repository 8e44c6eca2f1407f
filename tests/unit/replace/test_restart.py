"""A restart stops the primary's instance only once a standby has taken over."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
from tests.unit.replace.surveys import error_of, instance

from primacy.cli.cluster.connection import Result
from primacy.cli.cluster.inventory import Host
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.hosts import restart
from primacy.cli.hosts.switchover import NO_CONSENT

pytestmark = pytest.mark.guard

HOSTS = {
    name: Host(name, role, f"i-{name}", "", "", (), 1)
    for name, role in {"db1": "db", "db2": "db", "nat-a": "nat"}.items()
}


@pytest.fixture
def parts(monkeypatch):
    """The cluster and AWS. db1 holds the lease. tests/contract/update has the lab's API."""
    parts = Mock()
    parts.cluster.nodes = [HOSTS["db1"], HOSTS["db2"]]
    parts.cluster.hosts = list(HOSTS.values())
    parts.cluster.on_each.return_value = [(HOSTS["db2"], Result("db2", 0, b"", ""))]
    parts.ec2.stop_instances.return_value = {"StoppingInstances": []}
    parts.switchover.perform.return_value = []
    parts.lease.side_effect = lambda *_: {"holder": "db2" if parts.switchover.perform.called else "db1"}

    monkeypatch.setattr(restart.aws, "session", Mock())
    monkeypatch.setattr(restart.aws, "clients", lambda _: lambda _: parts.ec2)
    monkeypatch.setattr(restart, "Power", Mock())
    for name in ("egress", "node", "switchover"):
        monkeypatch.setattr(restart, name, getattr(parts, name))
    monkeypatch.setattr(restart.retire_lease, "read", parts.lease)
    monkeypatch.setattr(restart.read_cluster, "instances", lambda *_: [instance(name) for name in HOSTS])
    return parts


def steps(parts):
    deciding = (
        "switchover.perform",
        "node.take_out",
        "node.start",
        "ec2.stop_instances",
        "egress.move_away",
        "egress.move_back",
    )
    return [name for name, _, _ in parts.mock_calls if name in deciding]


@pytest.mark.parametrize(
    ("name", "before"),
    [
        ("db1", ["switchover.perform", "node.take_out"]),
        ("db2", ["node.take_out"]),
        ("nat-a", ["egress.move_away"]),
    ],
)
def test_a_host_hands_over_its_work_before_it_stops(parts, name, before):
    restart.Restarter(parts.cluster).stop(HOSTS[name], (), NO_CONSENT)

    assert steps(parts) == [*before, "ec2.stop_instances"]
    parts.ec2.stop_instances.assert_called_once_with(InstanceIds=[f"i-{name}"])


@pytest.mark.parametrize("fault", ["no standby", "refused", "primary again"])
def test_the_primary_runs_on_if_no_standby_takes_over(parts, fault):
    if fault == "no standby":
        parts.cluster.on_each.return_value = [(HOSTS["db2"], Unreachable("db2", "no answer"))]
    elif fault == "refused":
        parts.switchover.perform.side_effect = Failure("AgentRefused", "refused")
    else:
        parts.lease.side_effect = lambda *_: {"holder": "db1"}

    error = error_of(restart.Restarter(parts.cluster).stop, HOSTS["db1"], (), NO_CONSENT)

    assert error == ("AgentRefused" if fault == "refused" else "RestartFailed")
    parts.ec2.stop_instances.assert_not_called()


def test_a_standby_whose_stop_is_refused_serves_again(parts):
    parts.ec2.stop_instances.side_effect = Failure("AwsCallFailed", "refused")
    restarter = restart.Restarter(parts.cluster)
    error_of(restarter.stop, HOSTS["db2"], (), NO_CONSENT)

    (safeguard,) = restarter.left_stopped()
    safeguard.restore()

    assert steps(parts) == ["node.take_out", "ec2.stop_instances", "node.start"]


@pytest.mark.parametrize(("name", "undo"), [("db2", "node.start"), ("nat-a", "egress.move_back")])
def test_a_host_gets_its_work_back_after_ctrl_c_while_it_hands_that_over(parts, name, undo):
    parts.node.take_out.side_effect = parts.egress.move_away.side_effect = KeyboardInterrupt
    restarter = restart.Restarter(parts.cluster)
    with pytest.raises(KeyboardInterrupt):
        restarter.stop(HOSTS[name], (), NO_CONSENT)

    (safeguard,) = restarter.left_stopped()
    safeguard.restore()

    assert steps(parts)[1:] == [undo]


def test_a_nat_instance_that_a_failure_has_left_stopped_gets_its_routes_back(parts):
    restarter = restart.Restarter(parts.cluster)
    restarter.stop(HOSTS["nat-a"], (), NO_CONSENT)

    (safeguard,) = restarter.left_stopped()
    safeguard.restore()

    assert steps(parts)[-1] == "egress.move_back"
    assert restarter.interrupted() == []


def test_a_primary_on_instance_store_is_refused_before_its_switchover(parts, monkeypatch):
    local = [instance(name, tags={"primacy:storage": "instance-store"}) for name in HOSTS]
    monkeypatch.setattr(restart.read_cluster, "instances", lambda *_: local)

    error = error_of(restart.Restarter(parts.cluster).stop, HOSTS["db1"], (), NO_CONSENT)

    assert (error, steps(parts)) == ("StopWouldErase", [])
