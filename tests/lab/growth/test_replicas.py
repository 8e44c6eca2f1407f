"""Two read replicas behind the load balancer, started and stopped by the number of sessions."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest

from rehearsal import aws, replicas
from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import power_loss
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.growth.settings import setting
from tests.lab.labs import LAB, WHOLE, copy_of, written_to
from tests.lab.reads import read, reading, wait_until_read_by

pytestmark = pytest.mark.lab

SPEC = clusters.WITH_REPLICAS
BOTH = {"read1", "read2"}


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC, f"{LAB}-replicas") as made:
        yield made


@contextmanager
def open_sessions(cluster, count):
    script = f"for n in $(seq {count}); do sleep infinity | psql -X service=reader & done; wait"
    cluster.lab.execute(cluster.app, "systemd-run", "--uid=root", "--unit=sessions", "sh", "-c", script)
    try:
        yield
    finally:
        cluster.lab.execute(cluster.app, "systemctl", "stop", "sessions")


def standby(cluster):
    return cluster.nodes().keys() - {cluster.primary()}


def alerts(cluster):
    found = cluster.lab.get(cluster.primary(), replicas.MONITOR_SOCKET, "/alerts")["alerts"]
    return {(alert["name"], alert["node"]) for alert in found}


def slots(cluster):
    listed = "select slot_name from pg_replication_slots where slot_name like '%read%'"
    return {slot[-5:] for node in cluster.nodes() for slot in cluster.query(node, listed).split()}


def test_replicas_follow_the_load_up_and_down_and_no_read_fails(cluster):
    replicas.wait_until_running(cluster, 0)
    wait_until_read_by(cluster, standby(cluster))
    assert cluster.lab.running("read") == []

    with reading(cluster) as meanwhile:
        with open_sessions(cluster, 13):
            assert replicas.wait_until_running(cluster, 2) == BOTH
            wait_until_read_by(cluster, BOTH | standby(cluster))
            spread = read(cluster, 400)
            assert set(cluster.status()["sync"]["members"]) == standby(cluster)
        replicas.wait_until_running(cluster, 0)

    print(spread, meanwhile)
    assert spread.failures + meanwhile.failures == []
    assert all(abs(spread.percent(node) - 100 / 3) <= 10 for node in BOTH | standby(cluster))
    wait_for("the replicas' slots to be dropped", lambda: not slots(cluster), 180)
    assert not {alert for alert in alerts(cluster) if alert[1] in BOTH or alert[0].startswith("replica")}


def test_a_stopped_replica_catches_up_from_the_archive(cluster):
    replicas.set_count(cluster, 0)
    wait_for("the replicas' slots to be dropped", lambda: not slots(cluster), 180)
    primary = cluster.primary()
    cluster.change("create table missed as select 'while it was stopped' as what")
    segment = cluster.query(primary, "select pg_walfile_name(pg_switch_wal())")

    def is_recycled():
        cluster.change("insert into missed values ('later'); select pg_switch_wal(); checkpoint")
        return segment not in cluster.query(primary, "select name from pg_ls_waldir()").split()

    with setting(cluster, primary, "wal_keep_size", "0"):
        wait_for("the primary to recycle the segment", is_recycled, 180)
    [replica] = replicas.set_count(cluster, 1)

    assert cluster.query(replica, "select max(what) from missed") == "while it was stopped"
    journal = cluster.lab.execute(replica, "journalctl", "-b", "-o", "cat")
    assert f'restored log file "{segment}"' in journal
    assert "name=clone" not in journal


def test_the_next_primary_completes_a_scale_out_and_no_replica_is_promoted(cluster):
    replicas.set_count(cluster, 1)
    successor = standby(cluster)

    with written_to(cluster, SPEC) as run:
        cluster.order(cluster.primary(), "replicas", "--count=2")
        step = power_loss(run)

    print(step)
    assert (step.good, step.lost) == (True, 0)
    assert {cluster.primary()} == successor
    assert replicas.wait_until_running(cluster, 2) == BOTH
    wait_until_read_by(cluster, BOTH | standby(cluster))


def test_a_manually_stopped_replica_stays_stopped_and_is_reported(cluster):
    [stopped] = replicas.set_count(cluster, 1)
    ec2, instance = aws.client(cluster.lab), [cluster.lab.instance_id(stopped)]

    def states():
        return {one["name"]: (one["state"], one["failing"]) for one in replicas.plan(cluster)["replicas"]}

    ec2.stop_instances(InstanceIds=instance)
    [other] = BOTH - {stopped}
    wait_for(
        "a substitute", lambda: states() == {stopped: ("unavailable", True), other: ("running", False)}, 300
    )

    ec2.start_instances(InstanceIds=instance)
    replicas.wait_until_running(cluster, 1)


def test_a_node_may_not_stop_another_node(cluster):
    [other] = standby(cluster)
    stop = (
        "import botocore.session, sys; from primacy.node.monitor import config;"
        " known = config.load(config.DEFAULT_PATH); botocore.session.get_session().create_client("
        "'ec2', known.store.region, endpoint_url=known.ec2_endpoint_url or None"
        ").stop_instances(InstanceIds=sys.argv[1:])"
    )
    python = ("/opt/failover-agent/current/venv/bin/python", "-c", stop, cluster.lab.instance_id(other))
    assert "UnauthorizedOperation" in cluster.lab.execute(
        cluster.primary(), "sh", "-c", '"$@" 2>&1', "sh", *python, check=False
    )


def test_site_configures_stopped_replicas_and_shrink_removes_one(cluster, tmp_path):
    replicas.set_count(cluster, 0)
    one = replace(
        SPEC,
        settings={"work_mem": "5MB"},
        variables=SPEC.variables | {"primacy_replicas": clusters.REPLICA_POLICY | {"max": 1}},
    )

    cluster.play("shrink.yml", one, print, tmp_path / "shrink", "-e", "shrink_confirm=read2")
    replicas.wait_until_running(cluster, 0)
    assert cluster.play("site.yml", one, print, tmp_path / "site", *WHOLE)["changed"] == 0

    assert replicas.set_count(cluster, 1) == {"read1"}
    assert cluster.query("read1", "show work_mem") == "5MB"
    assert [member["name"] for member in cluster.status()["members"]] == ["db1", "db2", "read1"]
