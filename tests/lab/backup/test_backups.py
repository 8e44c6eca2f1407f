"""A cluster that is backed up."""

import pytest

from tests.lab.backups import archive_all_wal, back_up_what_is_due, backups

pytestmark = pytest.mark.lab


def test_a_backup_arrives_in_the_bucket_and_every_node_sees_it(cluster):
    back_up_what_is_due(cluster)  # otherwise the timer may start it, and hold pgBackRest's lock
    made = backups(cluster, cluster.primary(), "create", "--hurry")
    assert "label" in made, made
    archive_all_wal(cluster)

    told = backups(cluster, cluster.successor(), "status")

    assert told["last_backup"]["label"] == made["label"]
    assert told["gaps"] == []
