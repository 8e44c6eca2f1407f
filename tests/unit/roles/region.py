"""Roles that speak to the region alone, run by Ansible against the lab's API: no hosts, no root."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab

ROOT = Path(__file__).parents[3]
PLAY = """
- hosts: localhost
  gather_facts: false
  module_defaults: {group/aws: {region: "{{ primacy_region }}"}}
  tasks:
    - ansible.builtin.include_role: {name: "{{ asked_role }}", tasks_from: "{{ asked_tasks }}"}
      loop: "{{ asked_for }}"
      loop_control: {loop_var: asked_tasks}
"""


class PlayFailed(AssertionError):
    """The play ended with a failed task; its words are the message."""


@dataclass
class Region:
    """A region over recording machines, and one cluster's inventory."""

    lab: Lab
    place: Path
    inventory: Path = ROOT / "inventory/lab/controller.yml"
    access_key: str = "AKIACONTROLLER"  # full access

    @property
    def ec2(self) -> Any:
        return self.lab.client("ec2")

    def play(self, role: str, *tasks: str, **settings: object) -> int:
        """Run a role, or some of its task files; how many tasks changed something."""
        wish = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text())
        given = {
            "asked_role": role,
            "asked_for": tasks or ["main"],
            "primacy_secrets_dir": str(self.place),
            "primacy_store_table": "primacy",
        }
        (self.place / "play.yml").write_text(PLAY)
        said = self.run(self.place / "play.yml", **{**wish, **given, **settings})
        (changed,) = re.findall(r"localhost\s.*\bchanged=(\d+)", said)
        return int(changed)

    def run(self, playbook: Path, **settings: object) -> str:
        """What Ansible says of a playbook. Raises PlayFailed."""
        (self.place / "settings.json").write_text(json.dumps(settings))
        done = subprocess.run(
            [
                str(Path(sys.executable).parent / "ansible-playbook"),
                f"--inventory={self.inventory}",
                f"--extra-vars=@{self.place}/settings.json",
                str(playbook),
            ],
            cwd=ROOT,
            env=self.environment(),
            capture_output=True,
            text=True,
            timeout=1800,
        )
        if done.returncode != 0:
            raise PlayFailed(done.stdout[-6000:] + done.stderr[-2000:])
        return done.stdout

    def asked(self, *actions: str) -> list[dict[str, object]]:
        """The calls of these names that the region has had, oldest first."""
        return [call for call in self.lab.api.region.history(10_000) if call["action"] in actions]

    def environment(self) -> dict[str, str]:
        """Every AWS client in it reaches this region and no other."""
        kept = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        return kept | {
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.lab.port}",
            "AWS_REGION": "eu-central-1",
            "AWS_DEFAULT_REGION": "eu-central-1",
            "PATH": f"{self.place}/bin:{os.environ['PATH']}",
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": "x",
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": "/dev/null",
            "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
            "ANSIBLE_FORCE_COLOR": "0",
            "ANSIBLE_ROLES_PATH": str(ROOT / "roles"),
        }


@contextmanager
def empty_region(place: Path) -> Iterator[Region]:
    """No VPC, no machine; an SSH key in the secrets folder."""
    key = place / "ssh/id_ed25519"
    key.parent.mkdir()
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key)], check=True)
    with fresh_lab(place) as lab:
        yield Region(lab, place)
