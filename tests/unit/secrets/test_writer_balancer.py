"""The playbooks publish the writer's load balancer only while it serves, and keep a released `host`."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.roles.region import ROOT, Region
from tests.unit.secrets.controllers import APP, Controller
from tests.unit.secrets.test_applications import NAME, VIP, as_released

pytestmark = pytest.mark.playbook

PUBLISH = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: cluster_secrets, tasks_from: publish}
"""
# The steps of site.yml in its order, without those on hosts.
SITE = """
- hosts: localhost
  gather_facts: false
  roles: [primacy]
  tasks:
    - ansible.builtin.include_role: {name: provision, tasks_from: balancer}
      loop: "{{ primacy_balancers }}"
      loop_control: {loop_var: provision__side}
      vars: {provision__balancer: [create, "{{ vpc }}", 5432, 8010, "{{ subnet }}"]}
    - ansible.builtin.include_role: {name: cluster_secrets, tasks_from: publish}
- ansible.builtin.import_playbook: %s/playbooks/internal/balancer.yml
"""


def test_the_secret_follows_the_registration_and_the_deletion(
    lab: Lab, first: Controller, tmp_path: Path
) -> None:
    node, replica = lab.run("db1")[0], lab.run("read1")[0]
    for instance in (node, replica):
        lab.until_state(instance, "running")
    lab.wires.states[node] = "healthy"
    elb, site = lab.client("elbv2"), tmp_path / "site.yml"
    site.write_text(SITE % ROOT)
    settings = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text()) | {
        "primacy_cluster": "main",
        "primacy_secrets": "secrets-manager",
        "primacy_secrets_dir": str(first.root),
        "primacy_members": [{"instance_id": node}, {"instance_id": replica, "replica": True}],
        "vpc": lab.vpc,
        "subnet": lab.subnet,
    }

    Region(lab, tmp_path).run(site, **settings, primacy_writer_balancer=True)

    (balancer,) = lab.wires.network.balancers
    assert [target.instance_id for target in balancer.listeners[0].targets] == [node]
    hosts = [first.login("app", stage)["host"] for stage in ("AWSPREVIOUS", "AWSCURRENT")]
    assert hosts == [settings["primacy_vip_writer"], balancer.dns_name]

    Region(lab, tmp_path).run(site, **settings)

    assert first.login("app")["host"] == settings["primacy_vip_writer"]
    assert (elb.describe_load_balancers()["LoadBalancers"], list(first.root.glob("writer-*"))) == ([], [])


def test_the_playbook_warns_while_a_released_secret_keeps_its_virtual_ip(
    lab: Lab, first: Controller, tmp_path: Path
) -> None:
    first.step("publish", APP)
    as_released(first, "app", VIP)
    region = Region(lab, tmp_path)
    (tmp_path / "publish.yml").write_text(PUBLISH)
    settings = {
        "primacy_cluster": "main",
        "primacy_secrets": "secrets-manager",
        "primacy_secrets_dir": str(first.root),
        "primacy_vip_writer": VIP,
        "primacy_writer_dns": {"name": NAME},
    }

    assert "SecretHostKept" in region.run(tmp_path / "publish.yml", **settings)
    assert first.login("app")["host"] == VIP

    assert "SecretHostKept" not in region.run(
        tmp_path / "publish.yml", **settings, primacy_secrets_host="name"
    )
    assert first.login("app")["host"] == NAME
