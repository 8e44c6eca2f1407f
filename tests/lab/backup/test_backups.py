"""A cluster that is backed up."""

import pytest

from tests.lab.backups import archive_all_wal, backups

pytestmark = pytest.mark.lab


def test_a_backup_arrives_in_the_bucket_and_every_node_sees_it(cluster):
    made = backups(cluster, cluster.primary(), "create", "--hurry")
    archive_all_wal(cluster)

    told = backups(cluster, cluster.successor(), "status")

    assert told["last_backup"]["label"] == made["label"]
    assert told["gaps"] == []
