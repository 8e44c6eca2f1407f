"""Every object is deleted or overwritten with a node's role, and the cluster is restored twice.

The tests are the steps of one story, with one host at a time. The lab's second account has no instances, so
the last cluster runs in the first, after everything of the source is gone there.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import boto3
import pytest
import yaml
from botocore.exceptions import ClientError

from ec2_lab.api import ACCOUNT, SECOND_ACCOUNT
from ec2_lab.model import REGIONS
from primacy.controller import aws
from primacy_base.common.ownership import CLUSTER
from rehearsal.aws import client
from rehearsal.cluster import ROOT, Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for
from tests.lab.backups import BACKUP_S, back_up_what_is_due, backups
from tests.lab.labs import LAB, fresh_lab
from tests.lab.operator.command import primacy
from tests.support import intrusion

pytestmark = pytest.mark.lab

VAULT_REGION, REGION = REGIONS
BUCKET = f"primacy-source-{ACCOUNT}-{REGION}"
VAULT = "source-vault"
SPEC = ClusterSpec(nodes=1, pooler="none")
SMALLEST = {"primacy_app_host": False, "primacy_egress": "nat-gateway", "primacy_vip_reader": ""}
COPIED = {
    "primacy_backup": True,
    "primacy_backup_version_days": 30,
    "primacy_backup_copy_bucket": VAULT,
    "primacy_backup_copy_account": SECOND_ACCOUNT,
    "primacy_backup_copy_region": VAULT_REGION,
}
NAMES = ("source", "from-versions", "from-vault")
ALL_ROWS = "2000|2001000|f"


@dataclass(frozen=True)
class Story:
    lab: Lab
    place: Path

    def cluster(self, name: str) -> Cluster:
        """Write the cluster's inventory, with a network of its own."""
        inventory = shutil.copytree(ROOT / "inventory/lab-partner", self.place / name, dirs_exist_ok=True)
        file = inventory / "group_vars/all/cluster.yml"
        number = 201 + NAMES.index(name)
        network = {
            "primacy_azs": [f"{REGION}a"],
            "primacy_vpc_cidr": f"10.{number}.0.0/16",
            "primacy_private_cidrs": [f"10.{number}.11.0/24"],
            "primacy_public_cidrs": [f"10.{number}.1.0/24"],
            "primacy_vip_writer": f"172.16.{number}.1",
        }
        settings = yaml.safe_load(file.read_text()) | SMALLEST | network | {"primacy_cluster": name}
        file.write_text(yaml.safe_dump(settings | (COPIED if name == "source" else {})))
        return Cluster(self.lab, inventory=str(inventory))

    def play(self, name: str, playbook: str, *words: str, **variables: object) -> str:
        log = self.place / f"{name}-{playbook}.log"
        given = json.dumps(variables | {"primacy_secrets_dir": f"{self.place}/{name}-secrets"})
        self.cluster(name).play(playbook, SPEC, print, log, "-e", given, *words)
        return log.read_text()

    def restore(self, name: str, **variables: object) -> str:
        """Restore into a new cluster, and return a summary of its rows. Its node is then terminated."""
        as_of = (self.place / "as-of").read_text()
        self.play(name, "restore.yml", restore_cluster="source", restore_as_of=as_of, **variables)
        ec2 = client(self.lab)
        (node,) = (
            one["InstanceId"] for one in aws.instances(ec2, Filters=[aws.where(f"tag:{CLUSTER}", name)])
        )
        rows = Cluster(self.lab).query(node, "select count(*), sum(n), pg_is_in_recovery() from orders")
        ec2.terminate_instances(InstanceIds=[node])
        return rows

    def s3(self, access_key: str, region: str = REGION):
        url = client(self.lab, "s3").meta.endpoint_url
        return boto3.client(
            "s3", region, endpoint_url=url, aws_access_key_id=access_key, aws_secret_access_key="x"
        )


@pytest.fixture(scope="module")
def story(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Story]:
    with fresh_lab(f"{LAB}-intruder") as lab:
        yield Story(replace(lab, region=REGION), tmp_path_factory.mktemp("intruder"))


def test_a_cluster_is_built_with_a_copy_in_another_account(story: Story) -> None:
    owner = story.s3(SECOND_ACCOUNT, VAULT_REGION)
    intrusion.create_locked_bucket(owner, VAULT)
    policy = primacy(story.cluster("source"), "iam-policy", "--backup-copy", "bucket").stdout
    owner.put_bucket_policy(Bucket=VAULT, Policy=policy)

    assert "BackupCopyAtRisk" not in story.play("source", "site.yml")


def test_the_primary_finds_a_hole_in_the_copy_and_an_apply_closes_it(story: Story) -> None:
    def problem() -> str:
        back_up_what_is_due(source)
        state = story.lab.execute("db1", "cat", "/run/primacy-backup/state.json")
        return json.loads(state)["copy"]["problem"]

    source = story.cluster("source")
    owner = story.s3(SECOND_ACCOUNT, VAULT_REGION)
    assert problem() == ""
    policy = owner.get_bucket_policy(Bucket=VAULT)["Policy"]
    owner.delete_bucket_policy(Bucket=VAULT)
    source.as_superuser("db1", "pgbackrest", "--stanza=source", "check", timeout_s=BACKUP_S)
    wait_for("the hole", problem, 120)
    owner.put_bucket_policy(Bucket=VAULT, Policy=policy)
    source.as_superuser("db1", "pgbackrest", "--stanza=source", "check", timeout_s=BACKUP_S)
    assert problem()

    assert "BackupCopyAtRisk" in story.play("source", "provision.yml")

    assert problem() == ""


def test_a_nodes_role_destroys_every_object_in_both_buckets_but_no_version(story: Story) -> None:
    source = story.cluster("source")
    source.change("create table orders as select generate_series(1, 1000) n")
    assert back_up_what_is_due(source)
    source.change("insert into orders select generate_series(1001, 2000)")
    source.as_superuser("db1", "pgbackrest", "--stanza=source", "check", timeout_s=BACKUP_S)
    (story.place / "as-of").write_text(str(intrusion.next_second()))
    role = {"RoleArn": f"arn:aws:iam::{ACCOUNT}:role/source-db", "RoleSessionName": "intruder"}
    node = story.s3(client(story.lab, "sts").assume_role(**role)["Credentials"]["AccessKeyId"])
    owner = story.s3(SECOND_ACCOUNT, VAULT_REGION)
    sound = {one for one in intrusion.objects(node, BUCKET).items() if one[0].startswith("primacy/")}
    wait_for("the copy", lambda: sound <= intrusion.objects(owner, VAULT).items(), 120)

    intrusion.destroy(node, BUCKET)

    assert not sound & intrusion.objects(node, BUCKET).items()
    wait_for("the damage in the copy", lambda: not sound & intrusion.objects(owner, VAULT).items(), 120)
    for version in intrusion.versions(node, BUCKET):
        with pytest.raises(ClientError, match="AccessDenied"):
            node.delete_object(**version)
    with pytest.raises(BuildFailed, match="restore_as_of="):
        story.play("from-versions", "restore.yml", "--tags=plan", restore_cluster="source")


def test_the_runbook_gives_the_damaged_cluster_new_backups(story: Story) -> None:
    source = story.cluster("source")
    node = story.lab.instance_id("db1")
    source.change("delete from orders")  # a restore that used the new backups would show it
    s3 = client(story.lab, "s3")
    for key in intrusion.objects(s3, BUCKET):
        s3.delete_object(Bucket=BUCKET, Key=key)

    story.play("source", "site.yml")
    backups(source, node, "create")

    assert backups(source, node, "status")["last_backup"]


def test_a_teardown_leaves_the_copy(story: Story) -> None:
    said = story.play("source", "teardown.yml", teardown_confirm="source", teardown_final_snapshot=False)
    shutil.rmtree(story.place / "source-secrets")

    assert f"{VAULT}. Only its owner" in said


def test_the_cluster_is_restored_from_the_old_versions(story: Story) -> None:
    assert story.restore("from-versions") == ALL_ROWS


def test_an_administrator_destroys_the_bucket_but_no_version_of_the_copy(story: Story) -> None:
    administrator = client(story.lab, "s3")
    for version in intrusion.versions(administrator, BUCKET):
        administrator.delete_object(**version)
    administrator.delete_bucket(Bucket=BUCKET)
    for version in intrusion.versions(administrator, VAULT):
        with pytest.raises(ClientError, match="AccessDenied"):
            administrator.delete_object(**version)


def test_the_cluster_is_restored_from_the_other_account(story: Story) -> None:
    assert story.restore("from-vault", restore_bucket=VAULT) == ALL_ROWS
