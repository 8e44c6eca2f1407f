"""An argument of -e takes effect, or is named together with what the playbook takes."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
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

__all__ = ["check", "inventory"]  # fixtures


@pytest.mark.guard
@pytest.mark.parametrize(
    ("prefix", "argument", "words"),
    [
        ("restore_", "restore_to_backup=before-upgrade", "restore_to_backup restore_snapshot"),
        ("restore_", "restore_to_time=2026-12-24", "restore_to_time restore_to,"),
        ("restore_", "restor_to=2026-12-24", "restore_to?"),
        ("restore_", "RESTORE-TO=2026-12-24", "restore_to?"),
        ("restore_", "restore_to=2026-12-24 16:05", "quotes"),
        ("upgrade_", "upgrade_check=true", "upgrade_check --check"),
        ("restart_", "restart_node=db2", "restart_nodes"),
        ("update_", "update_reboots=false", "update_reboot?"),
        ("update_", "upgrade_check_only=true", "upgrade_check_only --check"),
        ("teardown_", '{"teardown_snapshot": true}', "teardown_final_snapshot"),
        ("", "dry_run=true", "dry_run --check"),
        ("", "ansible_check_mode=true", "ansible_check_mode --check"),
        ("", "upgrade_check_only=true", "upgrade_check_only --check"),
        ("", "check_only=true", "check_only --check"),
        ("", "check_takes_lock=false", "check_takes_lock internal"),
        ("", "playbook_is_imported=true", "playbook_is_imported internal"),
    ],
)
def test_an_argument_that_would_change_the_outcome_is_refused_in_any_inventory(
    inventory: Path, check: Check, prefix: str, argument: str, words: str
) -> None:
    make_lenient(inventory)

    assert has_words(check(inventory, argument, prefix=prefix).refusals, words)


@pytest.mark.parametrize(
    ("argument", "words"),
    [
        ("recovery_target_time=2026-12-24", "recovery_target_time restore_to,"),
        ("primacy_audti=true", "primacy_audit?"),
        ("primacy_stanza=other", "internal"),
        ("{postgresql_settings: {pgaudit.log: ddl, role}}", "key role"),
    ],
)
def test_another_unread_argument_is_refused_unless_the_inventory_is_lenient(
    inventory: Path, check: Check, argument: str, words: str
) -> None:
    new = check(inventory, argument, prefix="restore_")
    make_lenient(inventory)
    old = check(inventory, argument, prefix="restore_")

    assert has_words(new.refusals, words)
    assert (old.refusals, has_words(old.warnings, words)) == ([], True)


def test_a_users_playbook_and_a_shared_file_may_have_variables_of_their_own(
    inventory: Path, check: Check
) -> None:
    shared = inventory.with_name("shared.yml")
    shared.write_text("dry_run: true")

    for verdict in (check(inventory, "dry_run=true", playbook="mine.yml"), check(inventory, f"@{shared}")):
        assert (verdict.refusals, verdict.warnings) == ([], [])


@pytest.mark.guard
@pytest.mark.parametrize(
    ("name", "is_refused"),
    [
        *(("change_ticket", False), ("update_cache", False), ("backup_owner", False)),
        *(("restore_to_backup", True), ("restore_time", True), ("teardown_keep", True)),
        *(("update_reboots", True), ("update_no_reboot", True), ("update_dry_run", True)),
    ],
)
def test_a_users_playbook_or_file_may_share_a_prefix_but_not_mistype_an_argument(
    inventory: Path, check: Check, name: str, is_refused: bool
) -> None:
    make_lenient(inventory)
    shared = inventory.with_name("shared.yml")
    shared.write_text(f"{name}: true")
    prefix = f"{name.partition('_')[0]}_"

    of_playbook = check(inventory, f"{name}=true", prefix=prefix, playbook="mine.yml")
    of_file = check(inventory, f"@{shared}", prefix=prefix)

    for verdict in (of_playbook, of_file):
        assert bool(verdict.refusals) is is_refused
        assert has_words(verdict.refusals or verdict.warnings, name)


def test_a_file_of_arguments_is_checked_like_typed_ones(inventory: Path, check: Check) -> None:
    file = inventory.with_name("arguments.yml")
    file.write_text("recovery_target_time: noon\npostgresql_settings: {pgaudit.log: ddl, role}")

    verdict = check(inventory, f"@{file}", prefix="restore_")

    assert has_words(verdict.refusals, "arguments.yml:2 key role")
    assert has_words(verdict.warnings, "recovery_target_time restore_to,")


def test_a_repeated_target_of_a_restore_is_a_warning(inventory: Path, check: Check) -> None:
    repeated = check(inventory, "restore_to=noon", '{"restore_to": "dusk"}', prefix="restore_")

    assert has_words(repeated.warnings, "restore_to twice")
    assert check(inventory, "restore_to=noon", '{"restore_to_name": ""}', prefix="restore_").warnings == []


@pytest.mark.guard
@pytest.mark.parametrize(
    ("prefix", "argument"),
    [
        ("restore_", "restore_to="),
        ("remove_", "remove_hosts="),
        ("restart_", "restart_nodes="),
        ("teardown_", "remove_hosts=db3"),
        ("restore_", "prove_backup_to=noon"),
    ],
)
def test_an_argument_that_fails_to_narrow_the_operation_is_refused(
    inventory: Path, check: Check, prefix: str, argument: str
) -> None:
    name = argument.partition("=")[0]

    assert has_words(check(inventory, argument, prefix=prefix, only=prefix).refusals, f"InputIgnored: {name}")


@pytest.mark.guard
def test_a_new_inventory_refuses_any_unknown_argument_of_a_teardown(inventory: Path, check: Check) -> None:
    verdict = check(inventory, "keep_volumes=true", prefix="teardown_", only="teardown_")

    assert has_words(verdict.refusals, "keep_volumes teardown_data_volumes")


def test_only_a_likely_confusion_of_playbooks_is_named(inventory: Path, check: Check) -> None:
    assert has_words(check(inventory, "restore_cluster=shop").warnings, "restore_cluster another")
    assert has_words(check(inventory, "prove_backup_to=noon", prefix="restore_").refusals, "another")
    assert check(inventory, "prove_backup_limit_h=9", prefix="update_").warnings == [], "as from maintain"


def test_every_variable_that_our_commands_and_our_manual_pass_is_accepted(
    inventory: Path, check: Check
) -> None:
    starts = "check|change|generation|prove_backup|remove|replace|restart|"
    starts += "restore|rotate|shrink|teardown|update|upgrade"
    sources = "".join(file.read_text() for file in ROOT.glob("src/primacy/cli/**/*.py"))
    prose = "".join(file.read_text() for file in ROOT.glob("docs/*/*.md"))
    names = set(re.findall(rf'"((?:{starts})_\w+)(?:":|=|"\] =)', sources))
    names |= set(re.findall(r"-e ([a-z]+_\w+)=", sources + prose))
    names -= {"recovery_target_time", "restore_to_backup", "dry_run"}  # the manual's examples of mistakes
    names.remove("restore_roles")  # a parameter of click

    verdict = check(
        inventory, json.dumps(dict.fromkeys(names, "")), playbook="playbooks/access.yml", only="nothing"
    )

    assert {"generation_number", "update_until", "restore_cluster"} <= names
    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_every_playbook_that_has_arguments_names_their_prefix() -> None:
    for playbook in ROOT.glob("playbooks/*.yml"):
        text = playbook.read_text()
        own = {name for name in re.findall(r"-e (\w+)=", text) if not name.startswith(("check_", "verify_"))}
        prefix = re.search(r"check__prefix: (\w+)", text)

        assert [name for name in own if not (prefix and name.startswith(prefix[1]))] == [], playbook


@pytest.mark.guard
@pytest.mark.playbook
def test_restore_stops_at_its_first_task_and_check_only_turns_nothing_off(inventory: Path) -> None:
    make_lenient(inventory)
    append(inventory, {CLUSTER: "primacy_mode: nonsense\ncheck_only: true"})
    program = shutil.which("ansible-playbook", path=Path(sys.executable).parent)
    argv = [str(program), "-i", str(inventory), "playbooks/restore.yml", "--tags=plan"]
    offline = os.environ | {"ANSIBLE_INVENTORY_ENABLED": "ansible.builtin.yaml"}

    done = subprocess.run(
        [*argv, "-e", "restore_to_backup=x"], cwd=ROOT, env=offline, capture_output=True, text=True
    )

    said = " ".join(done.stdout.split())
    assert (done.returncode, done.stdout.count("TASK [")) == (2, 1), done.stdout + done.stderr
    assert "InputIgnored: Nothing reads the variable restore_to_backup" in said
    assert "InventoryRefused: primacy_mode" in said
