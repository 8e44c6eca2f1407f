"""A client in a peered VPC writes by the writer's load balancer and by its DNS name."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from ec2_lab.image.recipe import POSTGRES
from rehearsal.aws import client
from rehearsal.clients.history import double, longest_gap, lost
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.clusters import WRITER_NAME
from tests.lab.conftest import SPEC
from tests.lab.labs import CONNECT_S, LAB, WHOLE, WRITE_EVERY_S, copy_of
from tests.lab.sessions import busy_session, restart_agent, slow_start
from tests.runner.features import LOGS

pytestmark = pytest.mark.lab

CLIENT, OURS, THEIRS = "client", "10.0.0.0/16", "10.7.0.0/16"
NODES = SPEC.nodes
BALANCER, BY_NAME = "service=writer-balancer", f"service=writer host={WRITER_NAME}"
FILES = ("/etc/primacy/ca.crt", "/etc/primacy/app.pgpass", "/etc/postgresql-common/pg_service.conf")
FOLLOW_S = 120


@dataclass(frozen=True)
class Peered:
    cluster: Cluster  # its application host is the one in the peered VPC
    spec: ClusterSpec


def peer(lab: Lab) -> str:
    """Create a VPC with one instance, route between it and the cluster's, and return its ID."""
    ec2 = client(lab)
    (ours,) = (vpc["VpcId"] for vpc in ec2.describe_vpcs()["Vpcs"] if vpc["CidrBlock"] == OURS)
    theirs: str = ec2.create_vpc(CidrBlock=THEIRS)["Vpc"]["VpcId"]
    ec2.modify_vpc_attribute(VpcId=theirs, EnableDnsHostnames={"Value": True})
    subnet = ec2.create_subnet(VpcId=theirs, CidrBlock="10.7.1.0/24", AvailabilityZone=f"{lab.region}a")
    created = ec2.create_vpc_peering_connection(VpcId=theirs, PeerVpcId=ours)["VpcPeeringConnection"]
    peering = {"VpcPeeringConnectionId": created["VpcPeeringConnectionId"]}
    ec2.accept_vpc_peering_connection(**peering)
    for vpc, far in ((ours, THEIRS), (theirs, OURS)):
        for table in ec2.describe_route_tables(Filters=[{"Name": "vpc-id", "Values": [vpc]}])["RouteTables"]:
            ec2.create_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock=far, **peering)
    ec2.run_instances(
        ImageId=ec2.describe_instances()["Reservations"][0]["Instances"][0]["ImageId"],
        MinCount=1,
        MaxCount=1,
        SubnetId=subnet["Subnet"]["SubnetId"],
        TagSpecifications=[{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": CLIENT}]}],
    )
    return theirs


def equip(cluster: Cluster) -> None:
    """Give the client what its owner would: libpq, and the application host's files."""
    lab = cluster.lab
    wait_for("the client to run", lambda: lab.running(CLIENT), 300)
    install = ("apt-get", "--yes", "--no-install-recommends", "install")
    lab.execute(CLIENT, "apt-get", "update", timeout_s=300)
    lab.execute(CLIENT, *install, f"postgresql-client-{POSTGRES}", "python3-psycopg", timeout_s=600)
    for file in FILES:
        write = 'umask 077; mkdir -p "${1%/*}"; printf %s "$2" >"$1"'
        lab.execute(CLIENT, "sh", "-c", write, "sh", file, lab.execute(cluster.app, "cat", file))


def connects(cluster: Cluster, conninfo: str) -> bool:
    words = ("psql", f"{conninfo} connect_timeout=10", "-XAtc", "select 1")
    return cluster.lab.execute(cluster.app, *words, check=False).strip() == "1"


@pytest.fixture(scope="module")
def peered() -> Iterator[Peered]:
    with copy_of(clusters.SHARED, f"{LAB}-peered") as cluster:
        vpc_id = peer(cluster.lab)
        variables = {
            "primacy_client_cidrs": [OURS, THEIRS],
            "primacy_writer_balancer": True,
            "primacy_writer_dns": {"name": WRITER_NAME, "vpc_ids": [vpc_id]},
        }
        spec = replace(SPEC, reader_balancer=True, variables={**SPEC.variables, **variables})
        cluster.play("site.yml", spec, print, LOGS / "peered-vpc.log")
        equip(cluster)
        yield Peered(replace(cluster, app=CLIENT), spec)


def test_the_virtual_ip_does_not_cross_the_peering(peered: Peered) -> None:
    found = [connects(peered.cluster, way) for way in (BALANCER, BY_NAME, "service=writer")]

    assert found == [True, True, False]


# Only the load balancer resets a session on a dead node. For the name, the manual asks for fewer retries.
@pytest.mark.parametrize(("conninfo", "retries"), [(BALANCER, 15), (BY_NAME, 5)], ids=["balancer", "name"])
def test_the_client_writes_through_a_power_loss_and_a_switchover(
    peered: Peered, conninfo: str, retries: int
) -> None:
    cluster, lab = peered.cluster, peered.cluster.lab
    lab.execute(CLIENT, "sh", "-c", f"echo {retries} >/proc/sys/net/ipv4/tcp_retries2")
    old = cluster.wait_until_healthy(NODES)["holder"]

    with Recorder(lab, CLIENT, {}, every_s=WRITE_EVERY_S, connect_s=CONNECT_S, conninfo=conninfo) as recorder:

        def writes_to(nodes: set[str], since: float) -> None:
            what = f"a write on one of {sorted(nodes)}"
            wait_for(what, lambda: {ack.node for ack in recorder.sent_since(since)} & nodes, FOLLOW_S)
            print(what, "after", longest_gap(recorder.acks(), "writer", since, time.time()))

        began = time.time()
        lab.fault("crash", old)
        writes_to(cluster.nodes().keys() - {old}, began)
        lab.fault("start", old)
        cluster.wait_until_healthy(NODES)

        successor, began = cluster.successor(), time.time()
        cluster.switch_over(successor)
        writes_to({successor}, began)

        acks = recorder.acks()
        assert (lost(acks, recorder.present()), double(acks)) == ([], [])


def test_a_slow_restart_of_the_primarys_agent_ends_no_session(peered: Peered) -> None:
    cluster = peered.cluster
    primary = cluster.wait_until_healthy(NODES)["holder"]
    wait_for("the balancer to settle", lambda: all(connects(cluster, BALANCER) for _ in range(12)), FOLLOW_S)

    with busy_session(cluster, BALANCER) as ended, slow_start(cluster, primary):
        restart_agent(cluster, primary)

        assert (cluster.wait_until_healthy(NODES)["holder"], ended()) == (primary, "")


def test_a_second_run_changes_nothing(peered: Peered, tmp_path: Path) -> None:
    peered.cluster.wait_until_healthy(NODES)

    assert peered.cluster.play("site.yml", peered.spec, print, tmp_path / "log", *WHOLE)["changed"] == 0


def test_turning_both_off_leaves_the_readers_balancer_and_the_clusters_own_name(
    peered: Peered, tmp_path: Path
) -> None:
    cluster = peered.cluster
    off = {"primacy_writer_balancer": False, "primacy_writer_dns": {"name": WRITER_NAME}}
    spec = replace(peered.spec, variables={**peered.spec.variables, **off})

    cluster.play("site.yml", spec, print, tmp_path / "log")

    balancers = client(cluster.lab, "elbv2").describe_load_balancers()["LoadBalancers"]
    assert [one["LoadBalancerName"].partition("-")[0] for one in balancers] == ["reader"]
    assert (connects(cluster, BY_NAME), connects(Cluster(cluster.lab), BY_NAME)) == (False, True)
