"""A cluster without a default port, mount point or name is built, fails over, backs up and is removed."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from rehearsal.cluster import ROOT, Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from rehearsal.waiting import wait_for
from tests.lab.adoption.test_removal import STATES_S, assert_archives_and_backs_up
from tests.lab.backups import back_up_what_is_due
from tests.lab.clusters import WITHOUT_DEFAULTS as SPEC
from tests.lab.judgement import PATIENT, assert_all_there, assert_one_writer
from tests.lab.labs import LAB, fresh_lab, written_to
from tests.runner.features import LOGS

pytestmark = pytest.mark.lab

# Everything else is in the inventory, where users write it: `-e` would outrank any default, right or wrong.
ARGUMENTS = ClusterSpec(nodes=SPEC.nodes)
CONFIRMED = ("-e", f"remove_confirm={SPEC.variables['primacy_cluster']}")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    inventory = shutil.copytree(ROOT / "inventory/lab", tmp_path_factory.mktemp("shop") / "inventory")
    file = inventory / "group_vars/all/cluster.yml"
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | SPEC.inventory_variables()))

    with fresh_lab(LAB) as lab:
        built = Cluster(lab, inventory=str(inventory), port=int(str(SPEC.variables["postgresql_port"])))
        built.play("site.yml", ARGUMENTS, print, LOGS / "without-defaults.log")
        yield built


def test_clients_reach_the_declared_database_through_every_endpoint(cluster: Cluster) -> None:
    session = "select current_user, current_database(), inet_server_port()"

    for service in ("writer", "reader", "pool"):
        found = cluster.lab.execute(cluster.app, "psql", f"service={service} {PATIENT}", "-XAtqc", session)
        assert found.strip() == "clerk|orders|6543", service
    assert cluster.query(cluster.primary(), "show data_directory").startswith("/data/")


def test_a_failover_loses_no_commit_and_the_new_primary_is_backed_up(cluster: Cluster) -> None:
    with written_to(cluster, SPEC) as run:
        old_primary = cluster.primary()

        cluster.lab.fault("crash", old_primary)
        crashed_at = time.time()
        wait_for("a write after the failover", lambda: run.recorder.acked_since(crashed_at), STATES_S)
        cluster.lab.fault("start", old_primary)

        assert cluster.wait_until_healthy(SPEC.nodes)["holder"] != old_primary
        assert_one_writer(run.recorder)
        assert_all_there(run.recorder)

    assert back_up_what_is_due(cluster)


def test_a_removal_with_another_data_directory_stops_no_agent(cluster: Cluster, tmp_path: Path) -> None:
    wrong = ("-e", json.dumps({"postgresql_data_dir": "/srv/postgresql/17/main"}))

    with pytest.raises(BuildFailed, match="WrongDataDirectory"):
        cluster.play("remove.yml", ARGUMENTS, print, tmp_path / "refused.log", *CONFIRMED, *wrong)

    assert all(cluster.status_of(node) for node in cluster.nodes())


def test_a_removal_leaves_a_primary_with_a_standby_and_backups(cluster: Cluster) -> None:
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]

    cluster.play("remove.yml", ARGUMENTS, print, LOGS / "without-defaults-remove.log", *CONFIRMED)

    assert not any(cluster.status_of(node) for node in cluster.nodes())
    write = "create table after_removal ()"
    cluster.lab.execute(cluster.app, "psql", f"service=writer {PATIENT}", "-Xqc", write)
    (standby,) = cluster.nodes().keys() - {primary}
    replayed = "select to_regclass('after_removal') is not null"
    wait_for("the standby to replay", lambda: cluster.try_query(standby, replayed, "orders") == "t", STATES_S)
    assert_archives_and_backs_up(cluster, primary)
