"""A cluster is removed while clients write. Its name is not reused, and its copy has every commit."""

import json
import re

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from tests.lab.conftest import SPEC
from tests.lab.labs import inventory_of, written_to

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

NEW = ClusterSpec(nodes=1)
COPY = "primacy-primacy-123456789012-eu-west-1-copy"


def test_the_last_named_backup_is_restored_from_the_copy_in_a_second_region(cluster, tmp_path):
    def play(on, playbook, spec, **variables):
        return on.play(playbook, spec, print, tmp_path / f"{playbook}.log", "-e", json.dumps(variables))

    play(cluster, "provision.yml", SPEC, primacy_backup_copy_region="eu-west-1")
    with written_to(cluster, SPEC) as run:
        play(cluster, "teardown.yml", SPEC, teardown_confirm="primacy")
        acknowledged = {f"{ack.via}|{ack.id}" for ack in run.recorder.acks()}
    name = re.search(r"--to-backup\s+([\w-]+)", (tmp_path / "teardown.yml.log").read_text())[1]

    with pytest.raises(BuildFailed):
        play(cluster, "provision.yml", SPEC, primacy_secrets_dir=f"{tmp_path}/unused")
    assert "BackupsOfAnotherCluster" in (tmp_path / "provision.yml.log").read_text()
    assert cluster.lab.running("") == []

    new = Cluster(cluster.lab, inventory=inventory_of("copy", tmp_path))
    source = {
        "restore_cluster": "primacy",
        "restore_bucket": COPY,
        "primacy_secrets_dir": f"{tmp_path}/secrets",
    }
    cut = ("-e", json.dumps(source), "-e", "restore_to=2026-12-24T16:05 CET")
    with pytest.raises(BuildFailed):
        new.play("restore.yml", NEW, print, tmp_path / "cut.log", *cut)
    assert "InputIgnored" in (tmp_path / "cut.log").read_text()
    play(new, "restore.yml", NEW, restore_snapshot=name, **source)

    restored = new.as_superuser("db1", "psql", "-XAt", "app", "-c", "select via, id from rehearsal").split()
    assert acknowledged
    assert acknowledged <= set(restored)
