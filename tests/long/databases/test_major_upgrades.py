"""A cluster full of what ordinary databases hold goes from 15 to 17 to 18, in the order of these tests."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import power_loss
from tests.lab import clusters
from tests.lab.backups import archive_all_wal
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import copy_of, written_to
from tests.lab.restore.test_in_place import restore, target_time
from tests.lab.upgrade.playbook import UPGRADE, Controller, everywhere, versions
from tests.lab.upgrade.restores import SOURCE, restore_into_new_cluster, tear_down, wait_for_backup_of

from . import contents
from .contents import SHOP, amcheck, query
from .dump import Dump, differences, dump

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

SPEC = clusters.POSTGRES_15
WORDS = "select string_agg(word, ', ' order by word) from public.words where word like 'version %'"


@dataclass(frozen=True)
class Upgraded:
    old: int
    new: int
    before: Dump


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC) as cluster:
        contents.fill(cluster)
        yield cluster


@pytest.fixture(scope="module")
def last_moments() -> dict[int, str]:
    """By version: a time shortly before its upgrade."""
    return {}


@pytest.mark.parametrize(
    "upgraded", [(15, 17), (17, 18)], indirect=True, ids=["15-17", "17-18"], scope="class"
)
class TestEachUpgrade:
    @pytest.fixture(scope="class")
    def upgraded(self, request, cluster: Cluster, last_moments: dict[int, str], tmp_path_factory) -> Upgraded:
        old, new = request.param
        if old >= 17:  # earlier versions cannot carry logical slots over
            contents.subscribe(cluster)
        query(cluster, SHOP, contents.WRITE.format(f"version {old}"))
        last_moments[old] = target_time(cluster)
        # Both dumps are written by the new pg_dumpall.
        install = ("apt-get", "install", "-qy", "--no-install-recommends", f"postgresql-{new}")
        cluster.lab.execute(cluster.primary(), *install, timeout_s=600)
        before = dump(cluster, cluster.primary(), new)
        controller = Controller(cluster, SPEC, tmp_path_factory.mktemp("upgrade") / "playbook.log")
        with written_to(cluster, SPEC) as run:
            controller.play(UPGRADE, new, upgrade_allow_reindex=True)  # the builds link different ICUs
            assert_all_there(run.recorder)
            assert_one_writer(run.recorder)
        print(json.dumps(cluster.wait_until_healthy(SPEC.nodes)["upgrade"]))
        return Upgraded(old, new, before)

    def test_every_node_has_the_same_dump_and_sound_indexes(self, cluster: Cluster, upgraded: Upgraded):
        assert versions(cluster) == everywhere(cluster, upgraded.new)
        cluster.settle()
        for node in cluster.nodes():
            assert differences(upgraded.before, dump(cluster, node, upgraded.new)) == [], node
            assert amcheck(cluster, node) == "", node

    def test_a_linked_standby_takes_over_after_a_power_loss(self, cluster: Cluster, upgraded: Upgraded):
        if upgraded.old >= 17:
            contents.wait_until_none_is_at_risk(cluster)
        with written_to(cluster, SPEC) as run:
            assert_safe(power_loss(run))

        assert differences(upgraded.before, dump(cluster, cluster.primary(), upgraded.new)) == []
        if upgraded.old >= 17:
            contents.assert_the_subscriber_goes_on(cluster, "after the upgrade")

    def test_a_time_after_the_upgrade_is_restored_in_place(self, cluster: Cluster, upgraded: Upgraded):
        wait_for_backup_of(cluster, upgraded.new)
        kept, moment = query(cluster, SHOP, WORDS), target_time(cluster)
        query(cluster, SHOP, contents.WRITE.format("version to discard"))
        archive_all_wal(cluster)

        restore(cluster, "--to", moment, "--yes", "--lose-unlogged-rows")  # an upgrade keeps them

        cluster.wait_until_healthy(SPEC.nodes)
        assert query(cluster, SHOP, WORDS) == kept
        assert differences(upgraded.before, dump(cluster, cluster.primary(), upgraded.new)) == []


@pytest.mark.parametrize(("version", "words"), [(17, "version 15, version 17"), (15, "version 15")])
def test_a_time_before_an_upgrade_is_restored_into_a_new_cluster(
    cluster: Cluster, last_moments: dict[int, str], version: int, words: str, tmp_path: Path
) -> None:
    tear_down(cluster, replace(SPEC, postgres=18), tmp_path)

    new = restore_into_new_cluster(cluster, SOURCE, version, last_moments[version], tmp_path)

    assert versions(new) == {"db1": version}
    assert query(new, SHOP, WORDS) == words
    assert amcheck(new, "db1") == ""
