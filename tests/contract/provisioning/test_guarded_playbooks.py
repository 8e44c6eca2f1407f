"""The playbooks, run by Ansible, reach only their own cluster, and change it one at a time."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from ec2_lab.api import seed
from primacy_base.common.ownership import tag_list
from rehearsal.waiting import wait_for
from tests.contract.provisioning.locked_region import ELSEWHERE, TABLE, items, lock_of, region_with_table
from tests.unit.roles.region import ROOT, Region

pytestmark = pytest.mark.playbook

PLAYBOOKS = ROOT / "playbooks"
SETTINGS = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text())
CONTROLLER = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
# Like site.yml, it imports a playbook that locks and finishes, and then continues.
NESTED = f"""
- import_playbook: {PLAYBOOKS}/internal/check_values.yml
  vars: {{check_takes_lock: true}}
- import_playbook: {PLAYBOOKS}/internal/check_values.yml
  vars: {{check_takes_lock: true, playbook_is_imported: true}}
- import_playbook: {PLAYBOOKS}/internal/finish.yml
  vars: {{playbook_is_imported: true}}
- hosts: localhost
  gather_facts: false
  tasks:
    - shell: cd {{{{ playbook_dir }}}}; touch begun; while [ -e wait ]; do sleep 0.1; done
- import_playbook: {PLAYBOOKS}/internal/finish.yml
"""
ON_HOSTS = f"""
- import_playbook: {PLAYBOOKS}/internal/check_values.yml
  vars: {{check_takes_lock: true}}
- hosts: db
  gather_facts: false
  tasks:
    - debug: # Ansible gathers facts if a run starts at a play's first task
    - name: Work on the host
      debug:
- import_playbook: {PLAYBOOKS}/internal/finish.yml
"""


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    (tmp_path / "nested.yml").write_text(NESTED)
    (tmp_path / "hosts-play.yml").write_text(ON_HOSTS)
    (tmp_path / "ssh-client").write_text(f"#!/bin/sh\ntouch {tmp_path}/contacted\nexit 255\n")
    (tmp_path / "ssh-client").chmod(0o755)
    with region_with_table(tmp_path) as region:
        yield region
        (tmp_path / "wait").unlink(missing_ok=True)


def instance(cluster: str = "shop", zone: str = "eu-central-1a") -> dict[str, Any]:
    return {"ec2_tags": {"primacy:cluster": cluster}, "primacy_az": zone}


def start(
    region: Region, playbook: Path, *words: str, db: dict[str, Any] | None = None, **environment: str
) -> subprocess.Popen[str]:
    own = {
        "primacy_cluster": "shop",
        "primacy_secrets_dir": f"{region.place}/.secrets",
        "primacy_bakup": True,
    }
    groups = {name: {"hosts": db} for name in ("db", "up")} if db else {}
    inventory = {"all": {"vars": SETTINGS | own, "hosts": {"localhost": CONTROLLER}, "children": groups}}
    (region.place / "hosts.yml").write_text(json.dumps(inventory))
    return subprocess.Popen(
        [
            Path(sys.executable).parent / "ansible-playbook",
            "-i",
            region.place / "hosts.yml",
            playbook,
            *words,
        ],
        cwd=ROOT,
        env=region.environment()
        | {"ANSIBLE_SSH_EXECUTABLE": str(region.place / "ssh-client"), **environment},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def ended(process: subprocess.Popen[str]) -> tuple[bool, str]:
    output = process.communicate(timeout=600)[0]
    return process.returncode == 0, " ".join(output.split())


def calls(region: Region) -> list[str]:
    return [str(call["action"]) for call in region.lab.api.region.history(10_000)]


@pytest.mark.parametrize("playbook", sorted(PLAYBOOKS.glob("*.yml")), ids=lambda path: path.name)
def test_a_copied_inventory_reaches_neither_a_host_nor_aws(region: Region, playbook: Path) -> None:
    before = calls(region)

    done, said = ended(start(region, playbook, db={"db1": instance("production")}))

    assert not done
    assert "ChangeRefused: primacy_cluster is 'shop'" in said
    assert calls(region) == before
    assert not (region.place / "contacted").exists()


def test_a_plan_is_refused_in_another_region(region: Region) -> None:
    db = {"db1": instance(), "db2": instance(zone="us-west-2-lax-1a")}

    done, said = ended(start(region, PLAYBOOKS / "restore.yml", "--tags=plan", db=db))

    assert not done
    assert re.search(r"ChangeRefused: primacy_region .*? the instance db2", said)


@pytest.mark.parametrize(("has_restored", "has_nodes"), [(True, True), (True, False), (False, True)])
def test_a_restore_accepts_only_the_lease_of_its_own_interrupted_run(region, has_restored, has_nodes):
    lease = {"cluster": {"S": "shop"}, "item": {"S": "lease"}}
    region.lab.client("dynamodb").put_item(TableName=TABLE, Item=lease)
    (region.place / ".secrets").mkdir()
    if has_restored:
        (region.place / ".secrets/adopting").write_text("7000")
    given, db = ("--tags=plan", "-e", "restore_cluster=old"), {"db1": instance()} if has_nodes else None

    _, said = ended(start(region, PLAYBOOKS / "restore.yml", *given, db=db))

    assert "Check that the name is free" in said
    assert ("TASK [restore : Plan the restore]" in said) == (has_restored and has_nodes)


def test_teardown_refuses_another_name_than_its_instances_have(region: Region) -> None:
    given = ("-e", "teardown_cluster=old teardown_confirm=old primacy_backup=true")

    done, said = ended(start(region, PLAYBOOKS / "teardown.yml", *given, db={"db1": instance()}))

    assert not done
    assert "InputIgnored: No role reads the variable teardown_cluster" in said
    assert not (region.place / "contacted").exists()


@pytest.mark.parametrize("playbook", ["teardown.yml", "provision.yml"])
def test_an_inventory_that_lacks_its_clusters_nodes_is_refused(region: Region, playbook: str) -> None:
    tags = {"Name": "db1", "primacy:cluster": "shop", "primacy:role": "db"}
    region.ec2.create_key_pair(KeyName="shop")
    region.ec2.run_instances(
        ImageId=seed.OWN_IMAGE,
        InstanceType="t3.small",
        KeyName="shop",
        SubnetId=region.lab.subnet,
        MinCount=1,
        MaxCount=1,
        TagSpecifications=[{"ResourceType": "instance", "Tags": tag_list(tags)}],
    )
    (region.place / ".secrets").mkdir()
    (region.place / ".secrets/cluster-name").write_text("shop")
    (region.place / ".secrets/ca.crt").touch()
    (copy := region.place / "copy").mkdir()
    (copy / "found.yml").write_text("all: {}")

    done, said = ended(start(region, PLAYBOOKS / playbook, f"-i{copy}", "-e", "teardown_confirm=shop"))

    assert not done
    assert "NodesNotListed" in said


PARTIAL = ["--limit=db1", "--start-at-task=Work on the host", "--skip-tags=always", "--skip-tags=tagged"]


@pytest.mark.parametrize("option", [*PARTIAL, "--limit=!localhost", "--tags=work"])
def test_a_partial_run_with_another_clusters_inventory_is_refused(region: Region, option: str) -> None:
    before = calls(region)

    done, said = ended(start(region, region.place / "hosts-play.yml", option, db={"db1": instance("other")}))

    assert not done
    assert "ChangeRefused: primacy_cluster is 'shop'" in said
    assert calls(region) == before
    assert "TASK [Work on the host]" not in said


@pytest.mark.parametrize("option", PARTIAL)
def test_a_partial_run_takes_the_lock_and_releases_it(region: Region, option: str) -> None:
    done, said = ended(start(region, region.place / "hosts-play.yml", option, db={"db1": instance()}))

    assert done, said
    assert "TASK [Work on the host]" in said
    assert "UpdateItem" in calls(region)
    assert items(region) == []
    assert not (region.place / "contacted").exists()


@pytest.mark.parametrize("option", PARTIAL[:2])
def test_a_partial_run_is_kept_out_by_the_lock_unless_the_user_skips_it(region: Region, option: str) -> None:
    lock_of(region, ELSEWHERE).take()
    playbook = region.place / "hosts-play.yml"

    done, said = ended(start(region, playbook, option, db={"db1": instance()}))
    assert not done
    assert "ClusterLocked" in said

    done, said = ended(
        start(region, playbook, option, "-e", "check_may_be_skipped=true", db={"db1": instance()})
    )
    assert done, said


def test_a_limit_does_not_skip_the_confirmation_of_a_teardown(region: Region) -> None:
    given = ("--limit=db", "-e", "teardown_confirm=no primacy_backup=true")

    done, said = ended(start(region, PLAYBOOKS / "teardown.yml", *given, db={"db1": instance()}))

    assert not done
    assert "NotConfirmed" in said
    assert not (region.place / "contacted").exists()


def test_poolers_for_rds_can_be_set_up_one_at_a_time(region: Region) -> None:
    inventory = region.place / "poolers.yml"
    pool = {"hosts": {"pool1": {}, "pool2": {}}}
    inventory.write_text(json.dumps({"all": {"children": {"pool": pool}}}))
    argv = [Path(sys.executable).parent / "ansible-playbook", "-i", inventory, "--limit=pool1"]
    environment = region.environment() | {"ANSIBLE_SSH_EXECUTABLE": str(region.place / "ssh-client")}

    subprocess.run([*argv, PLAYBOOKS / "pgpool_rds.yml"], cwd=ROOT, env=environment, stdin=subprocess.DEVNULL)

    assert (region.place / "contacted").exists()


def test_a_second_run_is_refused_and_the_one_after_a_kill_is_not(region: Region) -> None:
    nested = region.place / "nested.yml"
    (region.place / "wait").touch()
    with start(region, nested) as first:
        try:
            wait_for("the first run", lambda: (region.place / "begun").exists() or first.poll(), 300)
            before = len(calls(region))
            done, said = ended(start(region, PLAYBOOKS / "site.yml"))
        finally:
            first.kill()
            (region.place / "wait").unlink()
    assert not done
    assert re.search(rf"ClusterLocked: nested.yml \(\S+@\S+, process {first.pid}, since", said)
    assert set(calls(region)[before:]) <= {"GetItem", "UpdateItem"}

    done, said = ended(start(region, nested, "--limit=localhost,db", db={"db1": instance()}))

    assert done, said
    assert items(region) == []
    end = said.rpartition("PLAY [Finish the run]")[2]
    assert (said.count("TASK [Repeat the warnings"), end.count("variable primacy_bakup")) == (1, 1)


def test_a_run_that_fails_releases_the_lock(region: Region) -> None:
    done, said = ended(start(region, PLAYBOOKS / "teardown.yml", "-e", "teardown_confirm=no"))

    assert not done
    assert "NotConfirmed" in said
    assert "UpdateItem" in calls(region)
    wait_for("the release", lambda: items(region) == [], 30)


def test_check_mode_ignores_the_lock(region: Region) -> None:
    lock_of(region, ELSEWHERE).take()

    done, said = ended(start(region, region.place / "nested.yml", "--check"))

    assert done, said
    assert lock_of(region, ELSEWHERE).read().holder == ELSEWHERE


def test_an_outage_stops_only_a_destructive_run_until_the_user_accepts_it(region: Region) -> None:
    def unavailable(_environ: Any, start_response: Any) -> list[bytes]:
        start_response("503 Service Unavailable", [("Content-Length", "2")])
        return [b"{}"]

    outage: dict[str, Any] = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{region.lab.port_of(unavailable)}"}
    nested = region.place / "nested.yml"

    done, said = ended(start(region, nested, **outage))
    assert done, said
    assert said.count("LockUnavailable: ") == 1

    teardown = (PLAYBOOKS / "teardown.yml", "-e", "teardown_confirm=no")
    _, said = ended(start(region, *teardown, **outage))
    assert "Ask for confirmation" not in said
    (remedy,) = set(re.findall(r"LockUnavailable: .*? add -e (\w+=true)", said))

    _, said = ended(start(region, *teardown, "-e", remedy, **outage))
    assert "Ask for confirmation" in said


def test_a_run_that_may_do_without_the_lock_warns_once_if_it_is_denied(region: Region) -> None:
    iam = region.lab.client("iam")
    reads = {
        "Version": "2012-10-17",
        "Statement": [{"Effect": "Allow", "Action": "dynamodb:GetItem", "Resource": "*"}],
    }
    role = iam.create_role(RoleName="reader", AssumeRolePolicyDocument=json.dumps(reads))["Role"]
    iam.put_role_policy(RoleName="reader", PolicyName="reads", PolicyDocument=json.dumps(reads))
    session = region.lab.client("sts").assume_role(RoleArn=role["Arn"], RoleSessionName="person")
    region.access_key = session["Credentials"]["AccessKeyId"]

    done, said = ended(start(region, region.place / "nested.yml"))

    assert done, said
    assert said.count("LockUnavailable: ") == 1


def test_a_first_build_is_locked_before_it_creates_anything_but_the_table(region: Region) -> None:
    """The build ends at primacy_kms_key, which the role `provision` checks before its first call."""
    region.lab.client("dynamodb").delete_table(TableName="primacy")
    before = len(calls(region))

    given = ("-e", "preflight_asks_the_account=false", "-e", "primacy_kms_key=none")
    done, said = ended(start(region, PLAYBOOKS / "provision.yml", *given))

    assert not done
    assert "KmsKeyUnknown" in said
    writes = [call for call in calls(region)[before:] if not re.match("Describe|Get|List", call)]
    assert set(writes[: writes.index("UpdateItem")]) - {"TagResource"} == {"CreateStack"}
    wait_for("the release", lambda: items(region) == [], 30)
