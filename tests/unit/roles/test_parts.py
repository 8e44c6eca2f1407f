"""Real Ansible leaves out a part of a small playbook exactly while its receipt holds."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
GREET = [
    {"name": "Remember", "set_fact": {"remembered": "{{ greeting }} there"}},
    {"name": "Tell", "debug": {"msg": "The part says {{ remembered }}"}},
]


class Site:
    """A built cluster's secrets, and a playbook on localhost whose last play prints the fact `remembered`."""

    def __init__(self, place: Path) -> None:
        self.place = place
        self.passwords = place / "secrets/passwords"
        self.passwords.mkdir(parents=True)
        for name in ("ca.key", "system-identifier"):
            (place / "secrets" / name).write_text(f"any {name}\n")
        (place / "callback_plugins").symlink_to(ROOT / "playbooks/callback_plugins")
        (place / "ansible.cfg").touch()

        self.variables: dict[str, object] = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "primacy_cluster": "shop",
            "primacy_secrets_dir": str(place / "secrets"),
            "greeting": "hello",
        }
        self.parts: dict[str, list[dict[str, Any]]] = {"greet": GREET}
        self.output = ""
        self.report: dict[str, Any] = {}

    def run(self, *options: str, **environment: str) -> list[str]:
        """Return the parts that were left out."""
        inventory = {"all": {"hosts": {"localhost": {}}, "vars": self.variables}}
        (self.place / "hosts.yml").write_text(json.dumps(inventory))
        (self.place / "site.yml").write_text(json.dumps(self._plays()))
        environment |= {
            "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "playbooks/collections"),
            "ANSIBLE_CONFIG": str(self.place / "ansible.cfg"),
            "ANSIBLE_ROLES_PATH": str(ROOT / "roles"),
            "PRIMACY_PARTS_FILE": str(self.place / "parts.json"),
            "XDG_CACHE_HOME": str(self.place / "cache"),
        }

        done = subprocess.run(
            (Path(sys.executable).parent / "ansible-playbook", "-i", "hosts.yml", "site.yml", *options),
            cwd=self.place,
            env=os.environ | environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=120,
        )

        self.output = done.stdout + done.stderr
        assert done.returncode == 0, self.output[-4000:]
        assert "WARNING" not in self.output  # all that Ansible says of an exception in a callback
        self.report = json.loads((self.place / "parts.json").read_text())
        (self.place / "parts.json").unlink()
        return list(self.report["left_out"])

    def _plays(self) -> list[dict[str, Any]]:
        def begin(name: str) -> dict[str, Any]:
            given = {"site__part": name, "site__is_whole": False}
            return {"import_playbook": str(ROOT / "playbooks/internal/part.yml"), "vars": given}

        def play(hosts: str, tasks: list[dict[str, Any]]) -> dict[str, Any]:
            return {"hosts": hosts, "gather_facts": False, "tasks": tasks}

        due = "{{ 'localhost' | primacy.primacy.if_due }}"
        parts = [one for name, tasks in self.parts.items() for one in (begin(name), play(due, tasks))]
        closing = {"debug": {"msg": "The end knows {{ remembered }}"}}
        first = play("localhost", [])  # Ansible has no hostvars before its first play
        return [first, *parts, begin("end"), play("localhost", [closing])]


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


@pytest.mark.parametrize("options", [(), ("-vvvv",)], ids=["quiet", "verbose"])
def test_a_current_part_is_left_out_and_its_fact_and_message_are_restored(
    site: Site, options: tuple[str, ...]
) -> None:
    assert site.run(*options) == []
    assert "TASK [Remember]" in site.output

    assert site.run(*options) == ["greet"]

    assert "TASK [Remember]" not in site.output
    assert "The part says hello there" in site.output
    assert "The end knows hello there" in site.output


def test_only_the_parts_that_read_a_changed_variable_run_again(site: Site) -> None:
    # The template needs a fact, so the probe cannot evaluate it. And site_mem is no option of site.yml.
    site.variables |= {"postgresql_shared_buffers": "{{ site_mem // divisor }}MB", "site_mem": 1024}
    site.parts |= {
        "size": [{"set_fact": {"divisor": 4}}, {"debug": {"msg": "{{ postgresql_shared_buffers }}"}}],
        "other": [{"debug": {"msg": "{{ primacy_cluster }}"}}],
    }
    site.run()

    site.variables["greeting"] = "goodbye"
    assert site.run() == ["size", "other"]
    assert "The end knows goodbye there" in site.output

    site.variables["site_mem"] = 2048
    assert site.run() == ["greet", "other"]
    assert "512MB" in site.output


def test_a_part_with_a_command_always_runs(site: Site) -> None:
    site.parts["command"] = [{"command": "true", "changed_when": False}]
    site.run()

    assert site.run() == ["greet"]
    assert "the module command cannot be repeated" in site.report["without_receipt"]["command"]


def test_a_deleted_password_is_generated_again(site: Site) -> None:
    generate = "{{ lookup('ansible.builtin.password', primacy_secrets_dir ~ '/passwords/app') | length }}"
    site.parts["secrets"] = [{"set_fact": {"generated": generate}}]
    password = site.passwords / "app"
    site.run()

    password.unlink()  # the directory is again as that run found it
    assert "secrets" not in site.run()
    site.run()
    assert "secrets" in site.run()

    password.unlink()
    assert "secrets" not in site.run()
    assert password.is_file()


def test_a_vaulted_password_that_nothing_reads_needs_no_vault_password(site: Site) -> None:
    (site.passwords / "former").write_bytes(VaultLib().encrypt("sesame", VaultSecret(b"forgotten")))
    site.run()

    assert site.run() == ["greet"]


def test_the_strategy_free_runs_every_part(site: Site) -> None:
    site.run()

    assert site.run(ANSIBLE_STRATEGY="free") == []
    assert "TASK [Remember]" in site.output


def test_a_lookup_of_the_inventory_that_no_task_reads_is_not_run(site: Site) -> None:
    trace = site.place / "trace"
    site.variables["unrelated"] = f"{{{{ lookup('pipe', 'touch {trace}') }}}}"
    site.run()

    assert site.run() == ["greet"]
    assert not trace.exists()
