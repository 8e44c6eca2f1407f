"""Every command of the backup guide works as printed. Each test leaves what the next begins with."""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

from rehearsal.aws import client
from rehearsal.benchmarks.copies import RESTORE_S
from rehearsal.cluster import Cluster
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for, wait_until
from tests.lab.backups import archive_all_wal, back_up_what_is_due, backups
from tests.lab.labs import LAB, fresh_lab
from tests.lab.restore.test_in_place import has_rows, restore, rows, target_time, write

from .reader import PRINTED, Reader

pytestmark = pytest.mark.long

NODES = 3
SITE = "ansible-playbook playbooks/site.yml -i inventory/NAME"
KEPT, BOTH = ["1 kept"], ["1 kept", "2 thrown away"]
# What a timer does each minute; moments are whole seconds.
MINUTES = (
    "for n in 1 2 3 4 5; do psql -h /run/postgresql -XAtqc 'select pg_current_xact_id()' >/dev/null;"
    " failover-backup --ledger; sleep 2; done; psql -h /run/postgresql -XAtqc 'select pg_switch_wal()'"
)


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    with fresh_lab(f"{LAB}-page") as lab:
        made = Reader(Cluster(lab), tmp_path_factory.mktemp("inventory"))
        made.make_inventory("NAME", "primacy", NODES)
        made.on_the_controller(SITE)
        yield made


def test_switch_backups_on_and_look(reader: Reader) -> None:
    reader.edit("NAME/group_vars/all/cluster.yml", "primacy_backup", "true")

    reader.on_the_controller(reader.copy("backup enable"))

    last = back_up_what_is_due(reader.cluster)
    reader.on_the_primary("failoverctl backup status")
    assert last["label"] in reader.on_the_primary("failoverctl backup list")


def test_a_whole_bucket_passes_the_proof(reader: Reader) -> None:
    cluster = reader.cluster
    cluster.as_superuser(cluster.primary(), "sh", "-c", MINUTES, timeout_s=RESTORE_S)
    make_a_mistake(reader)
    cluster.as_superuser(cluster.primary(), "sh", "-c", MINUTES, timeout_s=RESTORE_S)
    printed = reader.copy("backup test")

    for command in (printed, f"{printed} --to '{reader.moment}'"):
        reader.on_the_controller(command)

        proved = told(cluster, "status")["proved"]
        assert (proved["wrong"], proved["compared"] > 1) == ("", True)
        assert machines(cluster.lab) == []


def test_a_bucket_that_lost_wal_fails_it(reader: Reader, capfd: pytest.CaptureFixture[str]) -> None:
    cluster = reader.cluster
    cluster.lab.execute(cluster.primary(), "systemctl", "stop", "failover-backup.timer")  # it would mend that
    lost = lose_a_segment(cluster.lab)

    with pytest.raises(subprocess.CalledProcessError):
        reader.on_the_controller(reader.copy("backup test"))

    assert "ProofFailed" in capfd.readouterr().err
    assert lost in told(cluster, "status")["proved"]["wrong"]
    assert machines(cluster.lab) == []


def test_keep_a_snapshot(reader: Reader) -> None:
    for verb, kept in (("create", ["before-upgrade"]), ("delete", [])):
        reader.on_the_primary(reader.copy(f"{verb} before-upgrade"))
        assert [snapshot["name"] for snapshot in told(reader.cluster, "list")["snapshots"]] == kept


def test_go_back_in_place(reader: Reader) -> None:
    make_a_mistake(reader)

    reader.on_the_primary(reader.copy("--dry-run"))
    assert_everywhere(reader.cluster, BOTH)
    reader.on_the_primary(reader.copy("UTC'"))
    assert_everywhere(reader.cluster, KEPT)


def test_go_back_by_a_late_standby_and_forward_again(reader: Reader) -> None:
    cluster = reader.cluster
    if cluster.primary() == "db3":
        cluster.switch_over("db1")
    (reader.place / "NAME/host_vars").mkdir(exist_ok=True)
    (reader.place / "NAME/host_vars/db3.yml").write_text("postgresql_replay_delay_min: 60\n")
    reader.on_the_controller(SITE)
    back_up_what_is_due(cluster)
    make_a_mistake(reader)

    assert restore(cluster, "--to", reader.moment, "--dry-run")["by"] == "db3"
    said = reader.on_the_primary(reader.copy("UTC'"))

    assert cluster.primary() == "db3"
    assert_everywhere(cluster, KEPT)
    reader.on_the_primary(re.findall(r"`(primacy restore [^`]*)`", said)[-1])
    assert_everywhere(cluster, BOTH)
    cluster.successor()
    reader.on_the_primary("failoverctl switchover")
    wait_for(
        "db3 to replay late",
        lambda: cluster.try_query("db3", "show recovery_min_apply_delay") == "1h",
        RESTORE_S,
    )
    write(cluster, "3 late")
    wait_until(time.time() + 2)  # the time is what is tried: any other standby has the row by then
    assert "3 late" in rows(cluster, cluster.primary())
    assert "3 late" not in rows(cluster, "db3")


def test_a_new_cluster_begins_where_only_the_bucket_is_left(reader: Reader) -> None:
    cluster = reader.cluster
    assert back_up_what_is_due(cluster)["kind"] == "full"
    make_a_mistake(reader)
    reader.on_the_controller(SITE.replace("site", "teardown") + " -e teardown_confirm=primacy")
    reader.make_inventory("NEW", "copy", 2)
    command = reader.copy("+00'")

    reader.on_the_controller(command)
    assert cluster.lab.running("") == []
    reader.on_the_controller(command.replace(" --dry-run", ""))

    status = cluster.wait_until_healthy(2)
    assert (status["cluster"], status["epoch"]) == ("copy", 1)
    assert rows(cluster, "db1") == rows(cluster, "db2") == KEPT


def test_no_command_was_left_out(reader: Reader) -> None:
    assert reader.typed == PRINTED


def make_a_mistake(reader: Reader) -> None:
    """The reader knows a second before it, and the archive has all."""
    cluster = reader.cluster
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, BOTH[0])
    reader.moment = target_time(cluster).removesuffix("+00")
    write(cluster, BOTH[1])
    archive_all_wal(cluster)


def assert_everywhere(cluster: Cluster, wanted: list[str]) -> None:
    assert not cluster.wait_until_healthy(NODES, RESTORE_S)["paused"]
    for node in cluster.nodes():
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, wanted), 180)


def told(cluster: Cluster, what: str) -> Any:
    return backups(cluster, cluster.primary(), what)


def machines(lab: Lab) -> list[str]:
    """Those of proofs that still cost money."""
    ended = ("shutting-down", "terminated")
    tagged = [{"Name": "tag-key", "Values": ["primacy:proof"]}]
    found = client(lab).describe_instances(Filters=tagged)["Reservations"]
    return [i["InstanceId"] for r in found for i in r["Instances"] if i["State"]["Name"] not in ended]


def lose_a_segment(lab: Lab) -> str:
    """One that has younger ones. Its name."""
    s3 = client(lab, "s3")
    (bucket,) = (b["Name"] for b in s3.list_buckets()["Buckets"] if b["Name"].startswith("primacy-"))
    listed = s3.list_objects_v2(Bucket=bucket, Prefix="primacy/archive/primacy/")["Contents"]
    segments = sorted(o["Key"] for o in listed if "-" in o["Key"].rsplit("/", 1)[1])
    s3.delete_object(Bucket=bucket, Key=segments[-2])
    return str(segments[-2].rsplit("/", 1)[1][:24])
