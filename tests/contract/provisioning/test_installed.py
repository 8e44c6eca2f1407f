"""Whoever has no checkout installs the collection or the Python package, and gets all of it."""

from __future__ import annotations

import json
import shutil
import subprocess
import tomllib
from pathlib import Path

import paramiko
import pytest
import yaml

from ec2_lab.image.recipe import content_hash
from tests.contract.operator.ssh_server import TUNNEL, Server
from tests.support import installed
from tests.support.installed import ROOT, run

PLAYBOOKS = sorted((ROOT / "playbooks").glob("*.yml"))
SECRET = "hunter2hunter2"
OWN_PLAYBOOK = """
- hosts: localhost
  gather_facts: false
  vars:
    preflight_asks_the_account: false
    primacy_private_ip: 10.0.11.10
    primacy_data_volume_id: vol-1
  roles: [primacy.primacy.preflight]
  tasks:
    - ansible.builtin.include_role: {name: primacy.primacy.postgresql, tasks_from: settings}
"""
HOST_PROGRAMS = """
- hosts: localhost
  gather_facts: false
  tasks:
    - primacy.primacy.host_program: {name: find_locales, arguments: {names: [C, xx_XX]}}
      register: locales
      failed_when: locales.result.missing != ['xx_XX']
    - primacy.primacy.file_set:
        root: "{{ playbook_dir }}"
        entries: "{{ 'update.pending' | primacy.primacy.host_program_files('/updates.py') }}"
    - ansible.builtin.command: "{{ ansible_playbook_python }} -I -S updates.py --help"
"""


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """With an inventory of somebody's own in it, which git ignores in part."""
    made = installed.repository(tmp_path_factory.mktemp("git") / "primacy")
    for folder in ("secrets", ".secrets"):
        (made / "inventory/own" / folder).mkdir(parents=True)
        (made / "inventory/own" / folder / "password").write_text(SECRET)
    return made


@pytest.fixture(scope="module")
def collection(repository: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Installed from a tarball."""
    folder = tmp_path_factory.mktemp("collection")
    return installed.collection(installed.tarball(repository, folder), folder)


@pytest.fixture
def folder(collection: Path, tmp_path: Path) -> Path:
    """What a user has beside the collection: an inventory, here without the file that asks a region."""
    shutil.copytree(collection / "inventory/example", tmp_path / "my-inventory")
    (tmp_path / "my-inventory/aws_ec2.yml").unlink()
    return tmp_path


def play(collection: Path, folder: Path, *words: str | Path) -> str:
    path = str(collection.parents[2])
    return run("ansible-playbook", "-i", "my-inventory", *words, cwd=folder, ANSIBLE_COLLECTIONS_PATH=path)


def contents(collection: Path) -> dict[str, str]:
    files = json.loads((collection / "FILES.json").read_text())["files"]
    return {entry["name"]: entry["chksum_sha256"] for entry in files}


def test_a_tarball_and_a_git_url_give_the_same_collection_with_the_agent_and_without_secrets(
    repository: Path, collection: Path, tmp_path: Path
) -> None:
    cloned = installed.collection(f"git+file://localhost{repository}", tmp_path)

    assert contents(cloned) == {
        name: digest for name, digest in contents(collection).items() if not name.startswith("inventory/own")
    }
    assert "src/failover_agent/daemon.py" in contents(collection)
    assert [path for path in collection.rglob("*") if path.name == "password"] == []
    (tmp_path / "programs.yml").write_text(HOST_PROGRAMS)
    for one in (collection, cloned):  # the module's imports go through a link
        run("ansible-playbook", "programs.yml", cwd=tmp_path, ANSIBLE_COLLECTIONS_PATH=str(one.parents[2]))


def test_collection_and_package_have_one_version() -> None:
    package = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]

    assert yaml.safe_load((ROOT / "galaxy.yml").read_text())["version"] == package["version"]


def test_every_playbook_resolves_by_its_collection_name(collection: Path, folder: Path) -> None:
    names = [f"primacy.primacy.{path.stem}" for path in PLAYBOOKS]

    said = play(collection, folder, "--syntax-check", *names)

    assert [path.name for path in PLAYBOOKS if f"playbooks/{path.name}" not in said] == []


def test_a_failure_on_one_host_ends_every_play_whatever_the_settings_of_ansible() -> None:
    plays = [play for path in PLAYBOOKS for play in yaml.safe_load(path.read_text()) if "hosts" in play]

    assert plays
    assert [play["name"] for play in plays if play.get("any_errors_fatal") is not True] == []


def test_a_single_role_works_in_a_users_own_playbook(collection: Path, folder: Path) -> None:
    (folder / "own.yml").write_text(OWN_PLAYBOOK)

    said = play(collection, folder, "own.yml", "--check", "--diff")

    assert "/sizing.conf'" in said, "of the example inventory"


def test_passwords_that_ansible_took_for_hosts_are_refused_and_not_shown(
    collection: Path, folder: Path
) -> None:
    (folder / "my-inventory/secrets").mkdir()
    (folder / "my-inventory/secrets/app").write_text(SECRET)

    with pytest.raises(AssertionError) as refused:
        play(collection, folder, "primacy.primacy.internal.check_inventory")

    assert "SecretsInInventory" in str(refused.value)
    assert SECRET not in str(refused.value)


def failoverctl_by_ssh(primacy: Path, folder: Path, command: str) -> str:
    """Run `primacy ctl` against an SSH server on loopback, with none of the checkout's programs in PATH."""
    server = Server("db1", folder)
    try:
        server.install("failoverctl", 'echo ran "$@"')
        paramiko.ECDSAKey.generate().write_private_key_file(str(folder / "key"))
        (folder / "tunnel.py").write_text(TUNNEL)
        (folder / "known_hosts").write_text(server.known_hosts_line())
        (folder / "hosts.json").write_text(json.dumps({"db": {"hosts": {"db1": server.variables(folder)}}}))
        alone = {"PATH": "/usr/bin:/bin", "SSH_AUTH_SOCK": "", "XDG_CACHE_HOME": str(folder / "cache")}
        return run(primacy, "-i", "hosts.json", "ctl", "--node", "db1", command, cwd=folder, **alone)
    finally:
        server.stop()


def test_the_packages_commands_work_and_name_the_extra_that_they_lack(
    repository: Path, tmp_path: Path
) -> None:
    def install(what: str) -> None:
        pinned = ("--constraint", ROOT / "requirements.lock")
        run("uv", "pip", "install", "--quiet", "--python", programs / "python", *pinned, what, cwd=tmp_path)

    programs = tmp_path / "venv/bin"
    run("uv", "venv", "--quiet", "venv", cwd=tmp_path)
    run("uv", "build", "--quiet", "--wheel", "--out-dir", tmp_path, repository, cwd=tmp_path)
    (wheel,) = tmp_path.glob("*.whl")

    install(str(wheel))

    for command in ("failoverctl", "failover-agent"):
        assert run(programs / command, "--version", cwd=tmp_path).startswith("0."), command
    refused = subprocess.run([programs / "ec2-lab", "up"], capture_output=True, text=True, cwd=tmp_path)
    assert refused.returncode == 1
    assert "pip install 'moto[server]" in refused.stderr

    install(f"{wheel}[controller]")

    assert failoverctl_by_ssh(programs / "primacy", tmp_path, "history") == "ran history\n"

    install(f"primacy[lab] @ git+file://localhost{repository}")

    check = "from ec2_lab.cli import preflight; from ec2_lab.image import recipe; preflight.check_modules()"
    said = run(programs / "python", "-c", f"{check}; print(recipe.content_hash())", cwd=tmp_path)
    assert said.strip() == content_hash(), "the image would be another one"
