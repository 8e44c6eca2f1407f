"""`primacy clone` up to its playbooks, with a real Ansible and the lab's API. tests/lab runs them."""

from __future__ import annotations

import json
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from primacy.cli.commands import clone
from primacy.cli.console.errors import Failure
from primacy.cli.main import main
from primacy.cli.playbook import vault
from primacy.cli.playbook.run_ansible import playbook_argv
from primacy.controller import copies, copy_routes, machines, plan_restore, read_cluster
from primacy_base.common import errors
from primacy_base.common.ownership import Owner
from primacy_base.inventory.copies import TAG
from tests.contract.provisioning.governed import DB1, REGION, Account, account
from tests.contract.provisioning.test_plan_secrets import write_vault
from tests.unit.roles.region import ROOT

__all__ = ["account"]

PRODUCTION = """
primacy_cluster: shop
primacy_backup: true
primacy_strict_inventory: true
primacy_secrets: secrets-manager
primacy_deletion_protection: true
primacy_writer_dns: {name: OF-PRODUCTION.internal}
primacy_partner: {cluster: OF-PRODUCTION, region: eu-west-1}
primacy_webhook_url: https://OF-PRODUCTION.invalid
primacy_s3_export_buckets: [OF-PRODUCTION]
primacy_iam_policies: [OF-PRODUCTION]
primacy_vpc_id: OF-PRODUCTION
postgresql_archive_command: OF-PRODUCTION
memory: 8MB
postgresql_settings:
  work_mem: "{{ memory }}"
  cron.database_name: "{{ primacy_app_database }}"
  max_parallel_workers: "{{ ansible_facts.processor_vcpus }}"
  app.jwt_secret: OF-PRODUCTION
  app.webhook_endpoint: OF-PRODUCTION
  app.hi: !unsafe "{{ x }}"
  app.stripe: "{{ vault_stripe }}"
  app.pepper: "{{ lookup('env', 'PEPPER') }}"
  app.salt: "{{ vault_salt }}-{{ ansible_facts.hostname }}"
primacy_tags: {team: shop, contract: "no. {{ vault_stripe }}"}
postgresql_roles: [{name: app, password_file: app, rotate_days: 30}]
"""


def launch(account: Account, cluster: str, **node_tags: str) -> str:
    """Provision a cluster's node, and return its data volume."""
    owner = Owner(cluster, REGION)
    account.roles(f"{cluster}-db", owner=owner)
    wish = replace(account.wish, cluster=cluster, prefix=cluster, machines=[DB1], node_tags=node_tags)
    machines.Machines(account.ec2, account.iam, owner, wish).apply()
    (node,) = read_cluster.instances(account.ec2, cluster)
    account.lab.until_state(node["InstanceId"], "running")
    (node,) = read_cluster.instances(account.ec2, cluster)
    return next(d["Ebs"]["VolumeId"] for d in node["BlockDeviceMappings"] if d["DeviceName"] == "/dev/sdf")


@pytest.mark.slow
def test_only_a_cluster_that_was_launched_as_a_copy_of_this_source_counts_as_one(account: Account) -> None:
    volume = launch(account, "staging", **{TAG: "shop"})
    launch(account, "billing")
    launch(account, "billing", **{TAG: "shop"})  # as site.yml would, after an edit of its inventory

    assert copies.data_volumes(account.ec2, "staging", "shop") == [volume]
    assert copies.data_volumes(account.ec2, "new", "shop") == []
    for cluster, source in (("billing", "shop"), ("staging", "billing")):
        with pytest.raises(errors.Failure) as refused:
            copies.data_volumes(account.ec2, cluster, source)
        assert refused.value.name == "NotACopy"


@pytest.mark.playbook
def test_a_copy_has_a_valid_inventory_of_its_own_and_a_refresh_deletes_only_its_volume(
    account: Account, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, copy = shutil.copytree(ROOT / "inventory/lab", tmp_path / "shop"), tmp_path / "staging"
    (source / "group_vars/all/production.yml").write_text(PRODUCTION)
    (script := tmp_path / "mask.sql").write_text("select '{{ 1 }}'")
    launch(account, "shop")
    played = []
    printed = []
    environment = {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{account.lab.port}",
        "XDG_CACHE_HOME": str(tmp_path),
        "ANSIBLE_VAULT_PASSWORD_FILE": write_vault(
            source, vault_stripe="OF-PRODUCTION-1", vault_salt="OF-PRODUCTION-3"
        ),
        "PEPPER": "OF-PRODUCTION-2",
        "EC2_LAB_PGDG_FINGERPRINT": "AB" * 20,
    }
    environment |= {"AWS_ACCESS_KEY_ID": "AKIACONTROLLER", "AWS_SECRET_ACCESS_KEY": "x"}
    for name, value in (environment | {"PRIMACY_SECRETS_DIR": str(source / ".secrets")}).items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr("primacy.cli.cluster.inventory._fetch_secrets", lambda _: None)
    monkeypatch.setattr(
        clone, "play", lambda name, _sources, _e, given, **_: played.append((name, json.loads(given)))
    )
    monkeypatch.setattr(plan_restore, "main", lambda *_, **__: {"refused": "", "answer": {"summary": ""}})

    def primacy(*words: str) -> str:
        done = CliRunner().invoke(main, ["-i", str(source), "clone", *words], standalone_mode=False)
        assert isinstance(done.exception, Failure | None), done.exception
        printed.append(done.output)
        return done.exception.name if done.exception else ""

    assert primacy("shop") == primacy("../x") == "BadArgument"
    assert primacy("staging", "--mask", f"app={script}") == ""

    written = "".join(file.read_text() for file in copy.rglob("*.yml"))
    for word in (
        "OF-PRODUCTION",
        "ABAB",
        "172.16.52.",
        "10.0.",
        "rotate_days",
        "PRIMACY_SECRETS_DIR",
        "secrets-manager",
    ):
        assert word not in written
    for kept in ("work_mem: 8MB", "team: shop", "app.hi: !unsafe", "EC2_LAB_PGDG_FINGERPRINT"):
        assert kept in written
    assert "max_parallel_workers: '{{ ansible_facts.processor_vcpus }}'" in written
    assert "OF-PRODUCTION" not in printed[-1]
    assert [line.partition(": ")[2] for line in printed[-1].splitlines() if line.startswith("Left out")] == [
        "primacy_tags[contract], postgresql_settings[app.stripe], postgresql_settings[app.pepper],"
        " postgresql_settings[app.salt]",
        "postgresql_settings[app.jwt_secret], postgresql_settings[app.webhook_endpoint]",
    ]
    hidden = {"OF-PRODUCTION-1", "no. OF-PRODUCTION-1", "OF-PRODUCTION-2", "OF-PRODUCTION-3", "AB" * 20}
    found = {one for one in vault.indirect_values([str(source)]) if "ec2-lab tunnel" not in one}
    assert found == hidden, "what `plan` and `bundle` remove"
    assert "primacy_data_volume_gib: 20\n" in written, "the size of the source's volume, not the declared 8"
    assert "api_networks" in yaml.safe_load((copy / "aws_ec2.yml").read_text())
    checked = subprocess.run(
        playbook_argv("internal/check_inventory", [str(copy)]), capture_output=True, text=True, cwd=ROOT
    )
    assert (checked.returncode, "Nothing reads" in checked.stderr) == (0, False), (
        checked.stdout + checked.stderr
    )

    volume = launch(account, "staging", **{TAG: "shop"})
    for secrets in (copy / ".secrets", source / ".secrets"):
        secrets.mkdir()
        (secrets / "system-identifier").touch()
    assert primacy("staging", "--refresh") == "NotConfirmed"
    script.write_text("select 1", encoding="utf-16")
    assert primacy("staging", "--refresh", "--yes") == "BadArgument"
    script.write_text("select 1")
    assert primacy("staging", "--refresh", "--yes") == ""

    assert [name for name, _ in played] == ["restore", "teardown", "restore"]
    assert played[1][1]["teardown_data_volumes"] == [volume]
    assert [file.parts[-3] for file in tmp_path.glob("*/.secrets/system-identifier")] == ["shop"]
    assert yaml.safe_load((copy / clone.MASKING).read_text()) == {"restore_masking": {"app": "../mask.sql"}}

    write_vault(source, vault_stripe="x", primacy_kms_key="OF-PRODUCTION")
    assert (primacy("qa"), len(played)) == ("NotConfigured", 3)


@pytest.mark.slow
def test_the_routes_that_were_added_to_a_copy_outlive_their_table(account: Account, tmp_path: Path) -> None:
    ec2 = account.ec2
    own, theirs = (ec2.create_vpc(CidrBlock=f"10.{number}.0.0/16")["Vpc"]["VpcId"] for number in (200, 201))
    peering = ec2.create_vpc_peering_connection(VpcId=own, PeerVpcId=theirs)["VpcPeeringConnection"]
    target = {"VpcPeeringConnectionId": peering["VpcPeeringConnectionId"]}
    ec2.accept_vpc_peering_connection(**target)
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=own)

    def table(name: str) -> str:
        tags = [{"Key": "primacy:cluster", "Value": "peered"}, {"Key": "Name", "Value": name}]
        made = ec2.create_route_table(
            VpcId=own, TagSpecifications=[{"ResourceType": "route-table", "Tags": tags}]
        )
        return str(made["RouteTable"]["RouteTableId"])

    old = [table("private-a"), table("private-b")]
    for one in old:
        ec2.create_route(RouteTableId=one, DestinationCidrBlock="10.201.0.0/16", **target)
        ec2.create_route(RouteTableId=one, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    copy_routes.remember(tmp_path, copy_routes.added(ec2, "peered"))
    for one in old:
        ec2.delete_route_table(RouteTableId=one)
    copy_routes.remember(tmp_path, copy_routes.added(ec2, "peered"))  # a refresh that is repeated
    new = table("private-a")

    lost = copy_routes.restore(ec2, "peered", tmp_path)

    (found,) = ec2.describe_route_tables(RouteTableIds=[new])["RouteTables"]
    routes = {one["DestinationCidrBlock"]: one.get("VpcPeeringConnectionId") for one in found["Routes"]}
    assert routes == {"10.200.0.0/16": None, "10.201.0.0/16": target["VpcPeeringConnectionId"]}
    assert ["private-b" in sentence for sentence in lost] == [True]
