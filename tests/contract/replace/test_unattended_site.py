"""The parts of site.yml that limit an unattended replacement, run by Ansible against the lab's API."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from ec2_lab.api import connect_endpoints
from primacy.cli.cluster import inventory_files
from primacy.cli.commands.maintain import repairs
from primacy.controller import applied
from tests.contract.provisioning.locked_region import TABLE, region_with_table
from tests.contract.provisioning.test_lost_zone import Survivor
from tests.unit.ec2_lab.api_lab import fresh_lab
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

NOT_INSTALLED = shutil.ignore_patterns("__pycache__", "collections", "ec2_lab")
CLUSTER = "primacy_cluster: shop\nprimacy_region: eu-central-1\nprimacy_azs: [eu-central-1a]\n"


@pytest.fixture
def region(tmp_path):
    with region_with_table(tmp_path) as made:
        yield made


def test_another_controller_sees_what_differs_from_the_last_complete_run(region, tmp_path, monkeypatch):
    def play(*options):
        argv = [Path(sys.executable).with_name("ansible-playbook"), "-i", "first", "play.yml", *options]
        env = region.environment() | {"ANSIBLE_CONFIG": str(ROOT / "ansible.cfg")}
        subprocess.run(argv, cwd=tmp_path, env=env, input=b"", check=True)

    def pending(collection=ROOT):
        return applied.pending(region.lab.client("dynamodb"), TABLE, "shop", sources, collection)

    first = tmp_path / "first"
    (first / "group_vars").mkdir(parents=True)
    (first / "group_vars/all.yml").write_text(CLUSTER)
    shutil.copy(region.inventory, first)
    second = shutil.copytree(first, tmp_path / "second")
    monkeypatch.setenv("ANSIBLE_INVENTORY", str(second))
    sources = inventory_files.variables((), repairs.VARIABLES)["ansible_inventory_sources"]
    task = {"ansible.builtin.include_role": {"name": "primacy", "tasks_from": "record_applied"}}
    (tmp_path / "play.yml").write_text(
        json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": [task]}])
    )

    play("--limit=localhost")
    assert pending() == ["inventory", "release"]
    play()
    (second / "group_vars/all.yml").write_text(f"# A comment\nprimacy_auto_replace: true\n{CLUSTER}")
    assert pending() == []

    installed = tmp_path / "collection"
    for name in ("inventory", "playbooks", "plugins", "roles", "src"):
        shutil.copytree(ROOT / name, installed / name, symlinks=True, ignore=NOT_INSTALLED)
    assert pending(installed) == []
    (installed / "roles/postgresql/tasks/main.yml").write_text("[]")
    assert pending(installed) == ["release"]

    for text in ("primacy_mode: strict", "$ANSIBLE_VAULT;1.1;AES256\n3132"):
        (second / "group_vars/db.yml").write_text(text)
        assert pending() == ["inventory"]

    (second / "group_vars/db.yml").unlink()
    (first / "group_vars/db.yml").write_text("primacy_mode: strict")
    (first / "nodes.yml").write_text("db: {hosts: {db1: , db2: }}")
    of_update = yaml.safe_load((ROOT / "roles/update/tasks/settings.yml").read_text())
    tasks = [one for one in of_update if "record_applied" in str(one)]
    on_nodes = {"hosts": "db", "become": True, "gather_facts": False, "tasks": tasks}
    (tmp_path / "play.yml").write_text(json.dumps([on_nodes]))
    play("-e", json.dumps({"postgresql__to_write": ["work_mem"]}))
    assert pending() == []
    assert applied.is_superseded(region.lab.client("dynamodb"), TABLE, "shop", sources)


def test_postponed_hosts_are_not_launched_and_the_new_node_has_egress(tmp_path, monkeypatch):
    monkeypatch.setattr(connect_endpoints, "CHANGING_S", 0)
    monkeypatch.setattr(connect_endpoints, "UNLISTED_S", 0)
    with fresh_lab(tmp_path) as lab:
        operator = Survivor(lab, tmp_path, egress="nat-instances")
        operator.sets(primacy_node_count=3)

        operator.runs("provision.yml", replace_postponed=["db3", "nat-b"])

        instances = operator.instances()
        assert set(instances) == {"db1", "db2", "nat-a", "nat-c"}
        assert operator.egress_zone(instances["db2"]["SubnetId"]) == "eu-central-1a"
