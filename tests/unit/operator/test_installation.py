"""`primacy` notices a collection of another version and an Ansible that cannot start."""

import shutil
import sys
from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from tests.support import installed

from primacy.cli.console.errors import Failure
from primacy.cli.playbook import run_ansible
from primacy_base.inventory.installation import LINKS, incompleteness, mismatch

ROOT = Path(__file__).parents[3]
SOURCES = {"primacy/cli/main.py": "a = 1\n", "failover_agent/daemon.py": "b = 2\n"}


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


@pytest.mark.parametrize(
    ("in_collection", "differs"),
    [
        ({}, False),
        ({"ec2_lab/cli.py": "only in one", "primacy/__pycache__/main.pyc": ""}, False),
        ({"primacy/cli/main.py": "a = 2\n"}, True),
        ({"failover_agent/daemon.py": "b = 3\n"}, True),
        ({"primacy/cli/new.py": ""}, True),
    ],
)
def test_a_package_and_a_collection_differ_when_their_sources_do(tmp_path, in_collection, differs):
    write(tmp_path / "site-packages", SOURCES)
    write(tmp_path / "collection/src", SOURCES | in_collection)

    assert bool(mismatch(tmp_path / "site-packages", tmp_path / "collection")) is differs


def test_the_warning_names_both_versions(tmp_path):
    metadata = {"primacy-0.3.0.dist-info/METADATA": "Name: primacy\nVersion: 0.3.0\n"}
    write(tmp_path / "site-packages", SOURCES | metadata)
    write(tmp_path / "collection", {"pyproject.toml": "[project]\nversion = '0.2.0'\n"})

    warning = mismatch(tmp_path / "site-packages", tmp_path / "collection")

    assert "0.3.0" in warning
    assert "0.2.0" in warning


def test_every_link_to_a_directory_in_the_collection_is_checked():
    paths = [path for top in ("playbooks", "plugins", "roles") for path in (ROOT / top).rglob("*")]
    links = {str(path.relative_to(ROOT)) for path in paths if path.is_symlink() and path.is_dir()}

    assert {link for link in links if not link.startswith("playbooks/collections/")} == set(LINKS)


@pytest.mark.parametrize("dropped", [None, *LINKS])
def test_an_installed_collection_is_incomplete_without_any_one_of_them(tmp_path, dropped):
    write(tmp_path, {"MANIFEST.json": "{}"} | {f"{link}/file": "" for link in LINKS if link != dropped})

    assert bool(incompleteness(tmp_path)) is bool(dropped)


def test_an_ansible_that_crashes_at_import_is_reported_with_its_last_line(tmp_path, monkeypatch):
    write(tmp_path, {"ansible/__init__.py": "raise AttributeError('no attribute _is_type')\n"})
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))

    with pytest.raises(Failure) as raised:
        run_ansible.render("", "1", ["localhost"], {}, 60)

    assert raised.value.name == "AnsibleCrashed"
    assert raised.value.message.endswith("AttributeError: no attribute _is_type")


@pytest.mark.playbook
def test_short_values_in_a_vault_file_do_not_corrupt_what_is_read(tmp_path, monkeypatch):
    """From ansible-core 2.22, Ansible's output has each of these values replaced wherever it occurs."""
    monkeypatch.chdir(tmp_path)  # away from our ansible.cfg, which reads no INI files
    vault = VaultLib([("default", VaultSecret(b"password"))])
    write(tmp_path, {"hosts.ini": "db1 port=5432\n", "password": "password"})
    write(tmp_path, {"group_vars/all/vault.yml": vault.encrypt("user: e\nnumber: 3\n").decode()})
    args = ["db1", "-i", str(tmp_path / "hosts.ini"), f"--vault-password-file={tmp_path / 'password'}"]

    value, _ = run_ansible.render("", "dict(user=user, port=port, text='{' ~ '{ ü }}' * 20)", args, {}, 60)

    assert value == {"user": "e", "port": 5432, "text": "{" + "{ ü }}" * 20}


@pytest.mark.playbook
def test_the_command_and_the_playbooks_warn_only_after_the_collection_has_changed(tmp_path):
    collection = installed.collection(installed.tarball(ROOT, tmp_path), tmp_path / "collections")
    site_packages = tmp_path / "site-packages"
    for package in ("primacy", "primacy_base", "failover_agent"):
        shutil.copytree(ROOT / "src" / package, site_packages / package)
    # Without a cluster's name, the inventory is refused before any request.
    write(tmp_path, {"inventory/aws_ec2.yml": "plugin: primacy.primacy.cluster\n"})
    env = {"PYTHONPATH": str(site_packages), "ANSIBLE_COLLECTIONS_PATH": str(tmp_path / "collections")}

    def warnings():
        commands = ("primacy -i inventory status", "ansible-inventory -i inventory --list")
        script = "; ".join(
            f"{Path(sys.executable).parent}/{one} 2>&1 | grep -c CollectionDiffers" for one in commands
        )
        return installed.run("sh", "-c", f"{script}; true", cwd=tmp_path, **env).split()

    assert warnings() == ["0", "0"]
    write(collection, {"src/failover_agent/version.py": ""})
    assert warnings() == ["1", "1"]
