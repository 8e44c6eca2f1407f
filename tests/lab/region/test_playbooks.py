"""The playbooks in a pair, from a switchover to its end. The tests build on each other."""

from dataclasses import replace

import pytest

from rehearsal import aws
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.pair import SETTLE_S, WITNESS_REGION, partner, region
from rehearsal.waiting import wait_for
from tests.lab.labs import WHOLE
from tests.support.releases import CHANGED_VERSION, another_release

from .promises import NODES, SPEC, assert_replicates

pytestmark = pytest.mark.lab

ALONE = replace(SPEC, variables={**SPEC.variables, "primacy_writer_dns": {}})


@pytest.fixture
def play(copy, tmp_path):
    def run(cluster, playbook, *words, spec=None):
        return cluster.play(playbook, spec or copy.spec_of(cluster, SPEC), print, tmp_path / "log", *words)

    return run


def test_site_changes_nothing_after_a_switchover(pair, play):
    _, standby = pair.wait_until_healthy(NODES)
    pair.switch_over(standby)
    pair.wait_until_healthy(NODES, standby)
    play(standby, "site.yml")  # may create the stanza

    assert [play(cluster, "site.yml", *WHOLE)["changed"] for cluster in pair.both] == [0, 0]


def test_operations_that_an_attached_pair_does_not_support_are_refused(pair, play):
    writing, standby = pair.wait_until_healthy(NODES)

    with pytest.raises(BuildFailed, match="StillAttached"):
        play(writing, "site.yml", spec=ALONE)
    with pytest.raises(BuildFailed, match="StillAttached"):
        play(standby, "teardown.yml", "-e", f"teardown_confirm={partner(writing)['cluster']}")
    with pytest.raises(BuildFailed, match="NotInAPair"):
        play(writing, "rotate_certificates.yml", "-e", "rotate_authority=true")
    with pytest.raises(BuildFailed, match="max_connections is 300"):
        play(writing, "provision.yml", "-e", "postgresql_max_connections=300")


def test_the_standby_cluster_restarts_for_a_setting_and_gets_new_certificates(pair, play):
    writing, standby = pair.wait_until_healthy(NODES)
    raised = ("-e", "postgresql_max_connections=250")

    play(standby, "update.yml", "-e", "update_packages=none", *raised)
    play(standby, "rotate_certificates.yml", *raised)

    assert {standby.query(node, "show max_connections") for node in standby.nodes()} == {"250"}
    assert_replicates(writing, standby)


def test_the_agents_of_both_clusters_are_upgraded_without_a_failover(pair, play, tmp_path):
    writing, standby = pair.wait_until_healthy(NODES)
    source, epochs = another_release(tmp_path / "source"), [one.status()["epoch"] for one in pair.both]

    for cluster in (standby, writing):
        play(cluster, "upgrade_agent.yml", "-e", f"failover_agent_source={source}")

    after = [one.status() for one in pair.both]
    assert [status["epoch"] for status in after] == epochs
    assert all(m["version"].startswith(CHANGED_VERSION) for status in after for m in status["members"])
    assert_replicates(writing, standby)


def test_site_keeps_a_partner_whose_region_is_lost(pair, play):
    writing, standby = pair.wait_until_healthy(NODES)
    pair.fault("region", "down", standby.lab.region)

    play(writing, "site.yml")

    assert partner(writing)["state"] == "writer"
    pair.fault("region", "up", standby.lab.region)
    pair.wait_until_healthy(NODES, writing)


def test_a_detached_pair_leaves_no_peering_no_witness_and_no_shared_replication_password(pair, play):
    writing, standby = pair.wait_until_healthy(NODES)
    region(standby, "detach", "--yes")
    wait_for("the writer to detach", lambda: partner(writing).get("state") == "detached", SETTLE_S)

    for cluster in (standby, writing):
        play(cluster, "site.yml", spec=ALONE)

    peerings = aws.client(writing.lab).describe_vpc_peering_connections()["VpcPeeringConnections"]
    assert [one["Status"]["Code"] for one in peerings] == ["deleted"]
    assert aws.client(Lab(writing.lab.name, WITNESS_REGION), "dynamodb").list_tables()["TableNames"] == []
    assert len({(cluster.lab.secrets / "passwords/replication").read_text() for cluster in pair.both}) == 2
    assert [cluster.wait_until_healthy(NODES)["partner"] for cluster in pair.both] == [None, None]
