"""One cluster is checked, upgraded while clients write, and cleared of the old version, in this order."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from rehearsal.benchmarks.resets import POOL_VIP
from rehearsal.clients.program import Program
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import copy_of, written_to
from tests.lab.pooling import patient_clients
from tests.lab.pooling.test_pooling_transactions import LISTEN, is_settled

from .playbook import NEW, OLD, SPEC, UPGRADE, Controller, everywhere, paths, versions

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

POOLED = {"pgbouncer_pool_mode": "transaction", "primacy_vip_pool": POOL_VIP}


@pytest.fixture(scope="module")
def controller(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Controller]:
    with copy_of(SPEC) as cluster:
        made = Controller(cluster, SPEC, tmp_path_factory.mktemp("upgrade") / "playbook.log", dict(POOLED))
        if not is_settled(cluster):
            made.play("site.yml", OLD)
        yield made


def test_a_package_that_is_missing_is_refused_before_any_is_installed(controller: Controller) -> None:
    refused = controller.refusals(UPGRADE, NEW, postgresql_extension_packages=[f"postgresql-{NEW}-none"])

    assert refused == {"PackagesUnavailable"}
    assert paths(controller.cluster, "db1", "/var/lib/failover-agent/upgrade/*") == []


def test_a_check_restarts_nothing_and_permits_no_upgrade(controller: Controller) -> None:
    cluster = controller.cluster
    pids = ("systemctl", "show", "-P", "MainPID", "primacy-postgresql", "failover-agent", "failover-monitor")
    before = {node: cluster.lab.execute(node, *pids) for node in cluster.nodes()}

    controller.play(UPGRADE, NEW, upgrade_check_only=True)

    assert {node: cluster.lab.execute(node, *pids) for node in cluster.nodes()} == before
    ordered = cluster.lab.execute("db1", "failoverctl", "upgrade", "--yes", "--json", check=False)
    assert json.loads(ordered)["error"] == "UpgradeRefused"


def test_clients_lose_nothing_and_those_of_pgbouncer_see_no_error(controller: Controller) -> None:
    cluster, said = controller.cluster, list[str]()
    create = "drop table if exists patient; create table patient (client int)"
    cluster.lab.execute(cluster.app, "psql", "service=writer", "-Xqc", create)
    wait_for("each zone to be led to its own pooler", lambda: is_settled(cluster), 60)
    wait_for("poolers to listen", lambda: cluster.try_query(cluster.primary(), LISTEN) == "3", 60)

    with written_to(cluster, SPEC) as run:
        with Program(cluster.lab, cluster.app, patient_clients, "5", said.append):
            wait_for("the clients to be served", lambda: bool(said), 60)
            controller.play(UPGRADE, NEW)
        assert_all_there(run.recorder)
        assert_one_writer(run.recorder)

    print(said[-1], cluster.wait_until_healthy(3)["upgrade"])
    assert json.loads(said[-1])["errors"] == []
    assert versions(cluster) == everywhere(cluster, NEW)
    told = cluster.lab.execute(cluster.app, "psql", "service=pool", "-XAtc", r"\echo :SERVER_VERSION_NUM")
    assert int(told) // 10000 == NEW


def test_site_yml_then_changes_nothing_and_the_old_version_is_refused(controller: Controller) -> None:
    assert controller.play("site.yml", NEW, site_whole=True)["changed"] == 0
    assert controller.refusals("site.yml", OLD) == {"ChangeRefused"}
    assert controller.refusals(UPGRADE, OLD) == {"DowngradeRefused"}


def test_the_old_version_is_removed_only_on_request(controller: Controller) -> None:
    cluster = controller.cluster
    old = f"/srv/postgresql/{OLD}/* /usr/lib/postgresql/{OLD}/bin/*"
    assert controller.play(UPGRADE, NEW)["changed"] == 0
    assert all(paths(cluster, node, old) for node in cluster.nodes())

    controller.play(UPGRADE, NEW, upgrade_remove_old=True)

    assert not any(paths(cluster, node, old) for node in cluster.nodes())
    cluster.switch_over(cluster.successor())
    cluster.wait_until_healthy(3)
    assert cluster.query(cluster.primary(), "select count(*) > 0 from rehearsal", "app") == "t"
