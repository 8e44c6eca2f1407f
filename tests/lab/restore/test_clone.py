"""A copy is created, refreshed and torn down beside its source; then the source is stopped and started."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest

from primacy.controller.launch import DATA_DEVICE
from rehearsal.aws import client
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.settings_file import write_settings
from rehearsal.waiting import wait_for
from tests.lab.backups import archive_all_wal
from tests.lab.clusters import WRITER_NAME
from tests.lab.conftest import SPEC
from tests.lab.judgement import PATIENT, assert_all_there
from tests.lab.labs import inventory_of
from tests.lab.monitor.test_cloudwatch import SOON_S, Account
from tests.lab.operator.command import primacy

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster, pytest.mark.timeout(5400)]

PLAYBOOKS_S = 3600
DNS = {"primacy_writer_dns": {"name": WRITER_NAME}}


@pytest.fixture(scope="module")
def account(cluster: Cluster) -> Account:
    """The source, with CloudWatch, a topic and a DNS name."""
    made = Account(cluster)
    made.play("site.yml", **DNS)
    return made


@pytest.fixture(scope="module")
def source(account: Account, tmp_path_factory: pytest.TempPathFactory) -> Cluster:
    inventory = inventory_of("primacy", tmp_path_factory.mktemp("inventories"))
    write_settings(Path(inventory, "group_vars/all/spec.yml"), SPEC.inventory_variables() | DNS)
    return replace(account.cluster, inventory=inventory)


def records(cluster: Cluster) -> list[object]:
    route53 = client(cluster.lab, "route53")
    zones = route53.list_hosted_zones()["HostedZones"]
    return [route53.list_resource_record_sets(HostedZoneId=z["Id"])["ResourceRecordSets"] for z in zones]


def volumes_of(cluster: Cluster, name: str) -> list[str]:
    tags = {"primacy:cluster": name, "primacy:role": "db"}
    filters = [{"Name": f"tag:{key}", "Values": [value]} for key, value in tags.items()]
    found = client(cluster.lab, "ec2").describe_volumes(Filters=filters)["Volumes"]
    return [one["VolumeId"] for one in found if all(a["Device"] == DATA_DEVICE for a in one["Attachments"])]


def test_the_source_notices_nothing_of_a_copy(source: Cluster, account: Account, tmp_path: Path) -> None:
    copy = replace(source, inventory=str(Path(source.inventory).with_name("staging")))
    (mask := tmp_path / "mask.sql").write_text("update people set mail = mail::int")
    source.change("create table people (mail text); insert into people values ('ada@example.com')")
    archive_all_wal(source)
    before = (source.wait_until_healthy(SPEC.nodes)["epoch"], records(source), volumes_of(source, "primacy"))
    app = source.lab.instance_id("app1")  # the copy's hosts have the same names

    def ask(cluster: Cluster, statement: str) -> str:
        return primacy(cluster, "psql", "-XAtqc", statement).stdout.strip()

    def may_read_the_backups() -> bool:
        return "restore" in client(source.lab, "iam").list_role_policies(RoleName="staging-db")["PolicyNames"]

    with Recorder(source.lab, app, {}, conninfo=f"service=writer host={WRITER_NAME} {PATIENT}") as writer:
        clone = ("clone", "staging", "--mask", f"postgres={mask}")
        failed = primacy(source, *clone, check=False, timeout_s=PLAYBOOKS_S)
        assert ("22P02" in failed.stderr, "ada@" in failed.stdout + failed.stderr) == (True, False)
        assert not may_read_the_backups()
        assert "RestoreUnfinished" in primacy(copy, "apply", check=False, timeout_s=PLAYBOOKS_S).stderr

        mask.write_text("update people set mail = 'masked'")
        assert "public.people (1 updated)" in primacy(source, *clone, timeout_s=PLAYBOOKS_S).stdout
        first = volumes_of(source, "staging")
        assert ask(copy, "table people") == "masked"

        ask(copy, "insert into people values ('of staging')")
        ask(source, "insert into people values ('grace@example.com')")
        wal = ask(source, "select pg_walfile_name(pg_switch_wal())")
        archived = "select last_archived_wal from pg_stat_archiver"
        wait_for("the archive", lambda: ask(source, archived) >= wal, SOON_S, every_s=5)
        primacy(source, "clone", "staging", "--refresh", "--yes", timeout_s=PLAYBOOKS_S)
        second = volumes_of(source, "staging")
        assert ask(copy, "table people").split() == ["masked", "masked"]
        assert len(first) == len(second) == 1
        assert first != second
        assert not may_read_the_backups()

        request = json.dumps({"teardown_confirm": "staging", "teardown_data_volumes": second})
        copy.play("teardown.yml", ClusterSpec(nodes=1), print, tmp_path / "teardown.log", "-e", request)
        assert_all_there(writer)

    after = (source.wait_until_healthy(SPEC.nodes)["epoch"], records(source), volumes_of(source, "primacy"))
    assert after == before
    assert (volumes_of(source, "staging"), account.paged()) == ([], [])
    assert ask(source, "table people").split() == ["ada@example.com", "grace@example.com"]


def test_a_stopped_cluster_raises_no_alarm_and_starts_with_its_primary(
    source: Cluster, account: Account
) -> None:
    source.switch_over(primary := source.successor())  # not the node that would win an election by its name
    source.wait_until_healthy(SPEC.nodes)
    source.change("create table before_the_stop (); create unlogged table cart as select 1")
    wait_for("its event", lambda: any(one.get("new") == primary for one in account.published()), SOON_S)
    sent = account.published()

    told = primacy(source, "stop", "--yes", timeout_s=PLAYBOOKS_S).stderr
    assert [word in told for word in ("archiving", "WARNING")] == [True, False]
    assert source.lab.running("") == []
    wait_for("the alarm", lambda: account.alarms()["all-nodes-silent"] == "ALARM", SOON_S, every_s=5)
    primacy(source, "start", timeout_s=PLAYBOOKS_S)

    status = source.wait_until_healthy(SPEC.nodes)
    assert (status["holder"], status["paused"]) == (primary, False)
    assert source.query(primary, "select count(*) from before_the_stop") == "0"
    assert source.query(primary, "select count(*) from cart") == "1", "N10"
    source.change("drop table cart")  # later switchovers would need consent
    assert source.query(primary, "select count(*) from pg_file_settings where sourcefile ~ 'stop'") == "0"
    assert all(alarm["ActionsEnabled"] for alarm in account.cloudwatch.describe_alarms()["MetricAlarms"])
    assert account.published() == sent
    assert source.lab.execute(primary, "systemctl", "is-enabled", "failover-monitor").strip() == "enabled"
