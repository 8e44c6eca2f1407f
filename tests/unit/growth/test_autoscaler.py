"""The autoscaler, `failoverctl replicas` and a playbook's hold, against the lab's EC2 and DynamoDB."""

import time
import uuid
from types import SimpleNamespace

import pytest
from tests.unit.ec2_lab.api_lab import fresh_lab

from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.errors import ReplicasRefused
from failover_agent.journal import Journal
from primacy.controller import replicas as controller
from primacy.node.ctl.replicas import order
from primacy.node.monitor import autoscaler
from primacy.node.monitor.replicas import item, lifecycle
from primacy.node.monitor.replicas.meter import Meter
from primacy.node.monitor.replicas.model import Policy

POLICY = Policy(max=2, sessions=10)


@pytest.fixture
def lab(tmp_path_factory):
    with fresh_lab(tmp_path_factory.mktemp("replicas")) as started:
        keys = {"cluster": "HASH", "item": "RANGE"}
        started.client("dynamodb").create_table(
            TableName="primacy",
            KeySchema=[{"AttributeName": name, "KeyType": kind} for name, kind in keys.items()],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in keys],
            BillingMode="PAY_PER_REQUEST",
        )
        yield started


class Cluster:
    """Two nodes and two replicas, whose agents and monitors answer while their instances run."""

    def __init__(self, lab, place):
        self.lab, self.place, self.ec2, self.holder = lab, place, lab.client("ec2"), "db1"
        self.item = controller.Item(lab.client("dynamodb"), "primacy", uuid.uuid4().hex)
        self.store = DynamoLeaseStore(
            self.item.dynamodb, table="primacy", cluster=self.item.cluster, request_timeout_s=30
        )
        self.ids = {name: lab.run(name)[0] for name in ("read1", "read2")}
        for name in self.ids:
            self.until(name, "running")

    def until(self, name, state):
        self.lab.until_state(self.ids[name], state)

    def instances(self):
        return [self.lab.state(one) for one in self.ids.values()]

    def states(self):
        return [one.state for one in item.plan(item.ITEM.read(self.store)).replicas.values()]

    def status(self):
        members = [
            {"name": n, "state": "running" if n == self.holder else "streaming"} for n in ("db1", "db2")
        ]
        for name, instance in zip(self.ids, self.instances(), strict=True):
            drained = (self.place / name / autoscaler.DRAIN).exists()
            state = "streaming" if instance == "running" else "silent"
            members.append({"name": name, "state": state, "drained": drained})
        return {"holder": self.holder, "members": members, "lease": {"lsn": "0/0", "timeline": 1}}

    def on(self, node):
        (self.place / node).mkdir(exist_ok=True)
        members = [
            SimpleNamespace(name=name, az="a", replica=name in self.ids, instance_id=self.ids.get(name, ""))
            for name in ("db1", "db2", *self.ids)
        ]
        monitor = SimpleNamespace(
            config=SimpleNamespace(
                node=node,
                members=members,
                autoscaling=POLICY,
                state_dir=self.place / node,
                ec2_endpoint_url="",
            ),
            status=self.status,
            store=lambda: self.store,
            aws_client=lambda *_: self.ec2,
            ask=lambda *_: {"serves": True, "cpu_percent": 0, "sessions": 0, "open_sessions": 0},
            connect=print,
            journal=Journal(time.time),
        )
        return autoscaler.Autoscaler(monitor)

    def rounds(self, count):
        for _ in range(count):
            for node in ("db1", "db2", *self.ids):
                self.on(node).run_once()

    def scale_in(self):
        self.rounds(3)
        for name in self.ids:
            self.until(name, "stopped")
        self.rounds(1)
        assert self.states() == ["stopped", "stopped"]


@pytest.fixture
def cluster(lab, tmp_path, monkeypatch):
    monkeypatch.setattr(lifecycle, "QUIET_S", 0)
    monkeypatch.setattr("primacy.node.monitor.replicas.decision.QUIET_S", 0)
    return Cluster(lab, tmp_path)


def hold(cluster):
    return controller.hold(cluster.item, cluster.ec2, cluster.ids, lambda seconds: time.sleep(seconds / 50))


def test_the_next_primary_starts_a_replica_if_the_last_one_crashed_before_it_called_ec2(cluster):
    cluster.scale_in()
    order(cluster.store, POLICY, 1)
    crashing = cluster.on("db1")
    crashing._request = lambda *_: 1 / 0
    with pytest.raises(ZeroDivisionError):
        crashing.run_once()
    assert cluster.instances() == ["stopped", "stopped"]

    cluster.holder = "db2"
    cluster.rounds(1)
    cluster.until("read1", "running")
    cluster.rounds(2)
    assert cluster.states() == ["running", "stopped"]


def test_a_decision_that_has_not_seen_the_hold_stops_nothing(cluster):
    cluster.rounds(1)
    assert cluster.states() == ["draining", "draining"]
    late = cluster.on("db1")
    observe = late._instance_states
    late._instance_states = lambda: hold(cluster) or observe()
    late.run_once()
    cluster.rounds(3)
    assert cluster.instances() == cluster.states() == ["running", "running"]
    assert not list(cluster.place.glob(f"*/{autoscaler.DRAIN}"))


def test_a_playbook_starts_the_replicas_but_not_one_that_was_stopped_manually(cluster):
    order(cluster.store, POLICY, 1)
    cluster.rounds(3)
    cluster.until("read2", "stopped")
    cluster.ec2.stop_instances(InstanceIds=[cluster.ids["read1"]])
    cluster.until("read1", "stopped")
    order(cluster.store, POLICY, 0)
    cluster.rounds(1)

    assert list(hold(cluster)) == ["read1"]
    assert cluster.instances() == ["stopped", "running"]

    cluster.ec2.start_instances(InstanceIds=[cluster.ids["read1"]])
    cluster.until("read1", "running")
    for configured, skipped in (([], ("read1",)), (["read1"], ())):
        assert hold(cluster) == {}
        controller.release(cluster.item, configured)
        assert item.orders(item.ITEM.read(cluster.store)).skipped == skipped


@pytest.mark.parametrize(("job", "is_extended"), [("clone", True), ("", False)])
def test_a_hold_outlasts_a_clone(cluster, job, is_extended):
    until = time.time() + 600
    cluster.item.update(held_until=str(until))
    status = cluster.status()
    status["members"][-1]["job"] = job
    cluster.status = lambda: status
    cluster.rounds(1)
    assert (item.orders(item.ITEM.read(cluster.store)).held_until > until) == is_extended


def test_a_refused_start_is_reported(cluster, lab):
    cluster.scale_in()
    quotas, primary = lab.client("service-quotas"), cluster.on("db1")
    quota = {"ServiceCode": "ec2", "QuotaCode": "L-1216C47A"}
    quotas.request_service_quota_increase(**quota, DesiredValue=0)
    try:
        order(cluster.store, POLICY, 1)
        primary.run_once()
        primary.run_once()
        found = item.describe(item.ITEM.read(cluster.store), POLICY, time.time())["replicas"]
        assert list(hold(cluster)) == ["read1", "read2"]
    finally:
        quotas.request_service_quota_increase(**quota, DesiredValue=64)
    assert [(one["state"], one["failing"]) for one in found] == [("stopped", True), ("starting", False)]
    assert "VcpuLimitExceeded" in found[0]["why"]


def test_a_count_above_the_maximum_is_refused(cluster):
    with pytest.raises(ReplicasRefused):
        order(cluster.store, POLICY, 3)
    assert item.ITEM.read(cluster.store) is None


def test_stolen_time_is_busy_and_waiting_for_a_volume_is_not(tmp_path):
    stat = tmp_path / "stat"
    stat.write_text("cpu  0 0 0 0 0 0 0 0 0 0\n")
    meter = Meter(print, 2, stat)
    meter._count_sessions = lambda: 0
    stat.write_text("cpu  20 0 10 30 20 0 0 20 15 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n")
    assert meter.measure(serves=True).cpu_percent == 50
