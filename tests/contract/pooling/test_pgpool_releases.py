"""A pooler splits reads as the release that installed it did, until `pgpool_split_roles` is set."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from rehearsal.cluster import ROOT
from tests.contract.pooling.pgpool_server import configuration

CONF = "etc/primacy/pgpool/pgpool.conf"
RDS: dict[str, Any] = {
    "pgpool_writer": "writer.example",
    "pgpool_readers": [{"host": "one.example", "weight": 3}, {"host": "two.example"}],
    "pgpool_postgres_port": 5432,
    "pgpool_port": 9999,
    "pgpool_connections": 100,
    "pgpool_poolers": 1,
    "ansible_managed": "Ansible managed",
}
# The role's own decision and template. Each host's files are in a directory of its name.
HOSTS = """
- hosts: pool
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: pgpool, tasks_from: splitting, public: true}
      vars:
        pgpool__root: "{{ inventory_dir }}/{{ item | default(inventory_hostname) }}"
        pgpool__peers: "{{ groups.pool | difference([inventory_hostname]) }}"
    - ansible.builtin.template:
        src: "%s/roles/pgpool/templates/pgpool.conf.j2"
        dest: "{{ inventory_dir }}/{{ inventory_hostname }}.conf"
"""


def install(root: Path, release: str) -> None:
    (root / CONF).parent.mkdir(parents=True)
    (root / CONF).write_text(configuration(release, **RDS))


def run(place: Path, *arguments: str, **variables: object) -> str:
    """Run ansible-playbook on localhost, which also stands in for pool1 and pool2."""
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    own = {"primacy_cluster": "orders", "primacy_secrets_dir": str(place / ".secrets")}
    inventory = {
        "vars": RDS | local | own | {"primacy_client_cidrs": ["10.0.0.0/16"]} | variables,
        "hosts": {"localhost": None},
        "children": {"pool": {"hosts": {"pool1": None, "pool2": None}}},
    }
    (place / "hosts.yml").write_text(yaml.safe_dump({"all": inventory}))

    command = (Path(sys.executable).parent / "ansible-playbook", "-i", place / "hosts.yml", *arguments)
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def settings(conf: str) -> list[str]:
    return [line for line in conf.splitlines() if line and not line.startswith("#")]


@pytest.mark.parametrize("release", ["345bc99b", "c2989b77"])
@pytest.mark.parametrize(
    "more",
    [{}, {"pgpool_writer_weight": 2}, {"pgpool_readers": [{"host": "one.example"}]}],
    ids=str,
)
def test_the_file_does_not_change_so_pgpool_is_not_restarted(release: str, more: dict[str, Any]) -> None:
    installed = configuration(release, **RDS | more)

    assert configuration(**RDS | more, pgpool__installed={"stdout": installed}) == installed


def test_a_released_poolers_own_list_of_users_is_not_taken_for_the_roles() -> None:
    own_list = "user_redirect_preference_list = 'app:primary'"
    installed = configuration("345bc99b", **RDS) + own_list
    declared = {"user_redirect_preference_list": "app:primary"}

    written = configuration(**RDS, pgpool_settings=declared, pgpool__installed={"stdout": installed})

    assert settings(written) == settings(installed)


@pytest.mark.parametrize(
    ("release", "variables", "expected"),
    [
        ("345bc99b", {}, "345bc99b"),
        ("345bc99b", {"pgpool_split_roles": []}, "c2989b77"),
        ("c2989b77", {}, "c2989b77"),
    ],
)
def test_a_new_pooler_follows_one_outside_the_limit(
    tmp_path: Path, release: str, variables: dict[str, object], expected: str
) -> None:
    install(tmp_path / "pool1", release)
    (tmp_path / "play.yml").write_text(HOSTS % ROOT)

    output = run(tmp_path, str(tmp_path / "play.yml"), "--limit=pool2", **variables)

    assert settings((tmp_path / "pool2.conf").read_text()) == settings(configuration(expected, **RDS))
    assert ("ReadSplittingKept" in output) == (expected == "345bc99b")


def test_a_released_container_keeps_splitting(tmp_path: Path) -> None:
    image = tmp_path / "pgpool-image/root"
    install(image, "345bc99b")
    before = settings((image / CONF).read_text())
    (tmp_path / "ca.pem").write_text("the authority\n")
    container = {"pgpool_container_name": "pool.example", "pgpool_server_ca": str(tmp_path / "ca.pem")}

    output = run(tmp_path, "playbooks/pgpool_container.yml", **container)

    assert settings((image / CONF).read_text()) == before
    assert "ReadSplittingKept" in output
