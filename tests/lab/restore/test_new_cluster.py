"""Point-in-time recovery into a new cluster, after only the bucket is left of the old one."""

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.waiting import wait_for
from tests.lab.backups import archive_all_wal
from tests.lab.conftest import SPEC
from tests.lab.labs import inventory_of

from .test_in_place import rows, target_time, write

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

NEW = ClusterSpec(nodes=1, pooler="pgbouncer")  # not the pooler of the source


def cut_ssh_during_the_restore(lab):
    """Resets SSH under the task that waits, as an Instance Connect Endpoint does after an hour.

    Returns the connections that were reset.
    """

    def on_db1(script):
        return lab.execute("db1", "sh", "-c", script, check=False)

    def signal(name):
        return f"systemctl kill -s {name} 'primacy-restore-*.scope'"

    wait_for("the restore", lambda: on_db1("systemctl list-units --no-legend 'primacy-restore-*.scope'"), 120)
    on_db1(signal("STOP"))
    return on_db1(f"ss -HK sport = :22; {signal('CONT')}").splitlines()


def test_a_new_cluster_has_the_rows_of_the_target_time_and_no_later_ones(cluster, tmp_path):
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    target = target_time(cluster)
    write(cluster, "2 thrown away")
    archive_all_wal(cluster)
    removed = ("-e", "teardown_confirm=primacy", "-e", "teardown_final_snapshot=false")
    cluster.play("teardown.yml", SPEC, print, tmp_path / "teardown.log", *removed)
    assert cluster.lab.running("") == []
    new = Cluster(cluster.lab, inventory=inventory_of("copy", tmp_path))

    words = ("-e", f"restore_cluster=primacy restore_to='{target}' primacy_secrets_dir={tmp_path}/secrets")
    cut = []

    def on_task(name):
        print(name)
        # The task before the restore: Ansible names a task only when that has a result.
        if name == "failover_agent : Activate the release" and not cut:
            cut.extend(cut_ssh_during_the_restore(cluster.lab))

    new.play("restore.yml", NEW, on_task, tmp_path / "restore.log", *words)

    assert cut
    assert new.wait_until_healthy(NEW.nodes)["cluster"] == "copy"
    assert rows(new, "db1") == ["1 kept"]
    assert cluster.lab.execute(new.app, "psql", "service=pool", "-XAtc", "select 1") == "1\n"
