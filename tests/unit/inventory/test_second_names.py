"""A setting has one name. The names under which roles took it up to 0.4.0 are refused, and read nowhere."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters
from tests.unit.inventory.checked import (
    CLUSTER,
    ROOT,
    Check,
    append,
    check,
    has_words,
    inventory,
    make_lenient,
)

from primacy_base.inventory import aliases, changes, second_names

__all__ = ["check", "inventory"]  # fixtures

PASSES_ON = re.compile(r"{{ (\w+)( \| (int|bool|string|default\((\w+|''|'[\w-]+'|\[\]|{})(, true)?\)))* }}")
REFUSAL = "InputIgnored: backup_retention_days primacy_backup_retention_days"


@pytest.mark.guard
@pytest.mark.parametrize("is_strict", [True, False])
@pytest.mark.parametrize("file", [CLUSTER, "group_vars/db.yml", "host_vars/db2.yml"])
def test_a_retention_of_one_day_is_refused_under_its_second_name(
    inventory: Path, check: Check, file: str, is_strict: bool
) -> None:
    if not is_strict:
        make_lenient(inventory)
    append(inventory, {file: "backup_retention_days: 1"})

    verdict = check(inventory)

    assert (len(verdict.refusals), verdict.warnings) == (1, [])
    assert has_words(verdict.refusals, f"{REFUSAL} {file}:")


@pytest.mark.guard
@pytest.mark.parametrize("playbook", ["primacy.primacy.site", "mine.yml"])
def test_a_second_name_is_refused_as_an_argument(inventory: Path, check: Check, playbook: str) -> None:
    make_lenient(inventory)

    verdict = check(inventory, "backup_retention_days=1", playbook=playbook)

    assert (len(verdict.refusals), verdict.warnings) == (1, [])
    assert has_words(verdict.refusals, REFUSAL)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("name", "setting"), [("teardown_cluster", "primacy_cluster"), ("teardown_region", "primacy_region")]
)
def test_a_teardown_cannot_be_aimed_at_another_cluster(
    inventory: Path, check: Check, name: str, setting: str
) -> None:
    make_lenient(inventory)

    verdict = check(inventory, f"{name}=other", prefix="teardown_", only="teardown_")

    assert has_words(verdict.refusals, f"{name} {setting}")


def test_a_value_that_the_roles_derive_has_no_setting_to_name(inventory: Path, check: Check) -> None:
    append(inventory, {CLUSTER: "failover_agent_members: []"})

    assert has_words(check(inventory).refusals, "failover_agent_members derive")


@pytest.mark.parametrize(("group", "is_refused"), [("web", False), ("pool", True)])
def test_a_host_outside_the_cluster_may_have_such_a_variable_for_its_own_roles(
    inventory: Path, check: Check, group: str, is_refused: bool
) -> None:
    append(inventory, {"hosts.ini": f"[{group}]\nfront backup_window=night"})

    verdict = check(inventory, hosts=["localhost", "front"])

    assert (bool(verdict.refusals), verdict.warnings) == (is_refused, [])


@pytest.mark.guard
@pytest.mark.playbook
@pytest.mark.parametrize(
    ("of_host", "of_role", "words"),
    [
        ({}, {"backup_retention_days": 35}, REFUSAL),
        ({"primacy_backup_retention_days": "35 days"}, {}, "InventoryRefused: primacy_backup_retention_days"),
    ],
)
def test_a_role_in_a_users_playbook_stops_before_it_reaches_the_host(
    tmp_path: Path, of_host: dict[str, Any], of_role: dict[str, Any], words: str
) -> None:
    play = {"hosts": "db1", "gather_facts": False, "roles": [{"role": "backup", "vars": of_role}]}
    (tmp_path / "play.yml").write_text(yaml.safe_dump([play]))
    (tmp_path / "hosts.yml").write_text(yaml.safe_dump({"db": {"hosts": {"db1": of_host}}}))
    program = Path(sys.executable).parent / "ansible-playbook"
    argv = (program, "--check", "-clocal", "-i", tmp_path / "hosts.yml", tmp_path / "play.yml")

    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True)

    assert done.returncode == 2, done.stdout + done.stderr
    assert has_words([done.stdout], words)
    assert "Install pgBackRest" not in done.stdout


def test_no_default_of_a_role_merely_passes_on_another_variable() -> None:
    """Read that variable in the role. A setting of the manual may have another setting as its default."""
    found = {
        name: passed[1]
        for name, value in filters._defaults().items()
        if (passed := PASSES_ON.fullmatch(str(value).strip()))
        and name not in filters.definitions.Product(ROOT).derived
    }

    assert found == aliases.SETTINGS | {
        "failover_agent_archive_accepts_repeats": "primacy_backup",
        "primacy_iam_prefix": "primacy_cluster",
        "restore_kms_key": "primacy_backup_kms_key",
        "teardown_final_snapshot": "primacy_backup",
    }


def test_each_refusal_names_a_setting_that_exists() -> None:
    settable = filters._specs()[1]

    assert set(second_names.settings().values()) - {""} <= settable.keys()
    assert second_names.settings().keys().isdisjoint({*settable, *changes.CHANGES})


def test_no_role_playbook_or_inventory_has_a_second_name() -> None:
    """Ansible would notice the undefined variable only on a host, and not at all behind `default`."""
    of_a_program = r': "\{\{ \w+_request\b'  # in the stages of `together`
    names = re.compile(rf"(?<!program: )\b({'|'.join(second_names.settings())})\b(?!=|{of_a_program})")
    tops = ("roles", "playbooks", "molecule", "inventory", "docs")
    listed = subprocess.check_output(("git", "ls-files", *tops), cwd=ROOT, text=True).split()
    files = (name for name in listed if name.endswith((".yml", ".j2", ".md")) and (ROOT / name).is_file())

    assert [(file, name) for file in files for name in names.findall((ROOT / file).read_text())] == []
