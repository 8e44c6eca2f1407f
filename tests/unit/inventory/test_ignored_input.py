"""What is written takes effect, or is named with its place and with what overrides it."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible import context
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import inventory_loader
from ansible.utils import vars as ansible_vars
from ansible.utils.display import Display
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters
from click.testing import CliRunner

from failover_agent import config
from primacy.cli.main import main
from primacy_base.inventory import definitions, unread
from rehearsal import everything
from rehearsal.release import VERSIONS
from rehearsal.settings_file import write_settings

ROOT = Path(__file__).parents[3]
CLUSTER = "group_vars/all/cluster.yml"
RELEASED = json.loads((ROOT / "tests/unit/released/96dd655c-manual.json").read_text())
PRODUCT = definitions.Product(ROOT)
INIT = ("init", "shop", "--region=eu-central-1", "--zones=eu-central-1a,eu-central-1b,eu-central-1c")
REJECT = "[{database: all, user: all, address: 10.9.0.0/16, method: reject}]"

# The text to append to each file, and the words that the one finding must have.
IGNORED: dict[str, tuple[dict[str, str], str]] = {
    "all.yml beside all/": ({"group_vars/all.yml": "primacy_mode: strict"}, "group_vars/all.yml"),
    "yaml beside yml": (
        {f"host_vars/db2.{end}": "failover_agent_priority: 2" for end in ("yml", "yaml")},
        "db2.yaml db2.yml",
    ),
    "a copy": ({"group_vars/all/cluster_old.yml": "primacy_node_count: 5"}, "cluster.yml: cluster_old.yml:2"),
    "an earlier file": (
        {"group_vars/all/backup.yml": "primacy_data_volume_gib: 500"},
        "backup.yml:2 primacy_data_volume_gib cluster.yml:",
    ),
    "INI": ({"hosts.ini": "[all:vars]\nprimacy_node_count=5"}, "hosts.ini:3 cluster.yml:"),
    "a file of hosts": ({"more.yml": "all: {vars: {primacy_node_count: 5}}"}, "more.yml:2 cluster.yml:"),
    "a directory of hosts": (
        {"more/db.yml": "all: {vars: {primacy_node_count: 5}}"},
        "db.yml:2 cluster.yml:",
    ),
    "a group in a file of hosts": (
        {
            CLUSTER: "postgresql_wal_level: replica",
            "hosts.ini": "[db]\n[db:vars]\npostgresql_wal_level=logical",
        },
        "hosts.ini:4: cluster.yml: outranks",
    ),
    "a padded number": ({"host_vars/db01.yml": "failover_agent_priority: 2"}, "host_vars/db01.yml"),
    "as a tag": (
        {CLUSTER: "primacy_tags:\n  team: dba\n  primacy_audit: true"},
        "primacy_audit primacy_tags",
    ),
    "abbreviated": ({CLUSTER: "retention_days: 35"}, "primacy_backup_retention_days"),
    "nested": ({CLUSTER: "primacy:\n  mode: strict"}, "cluster.yml: primacy_NAME"),
    "hosts.txt": ({"hosts.txt": "[all:vars]\nprimacy_audit=true"}, "hosts.txt"),
    "postgresql.conf": ({"group_vars/all/postgresql.conf": "work_mem = 64MB"}, "all/postgresql.conf"),
    "no such group": ({"group_vars/db_nodes.yml": "postgresql_wal_level: logical"}, "db_nodes.yml"),
    "a priority of no node": ({"group_vars/nat.yml": "failover_agent_priority: 2"}, "nat.yml:2 no node"),
    "a timing": ({CLUSTER: "failover_agent_timings: {pol_s: 1}"}, "cluster.yml: poll_s?"),
    "fencing": ({CLUSTER: "primacy_fencing: {methd: stop-instance}"}, "cluster.yml: method?"),
    ".txt": ({"group_vars/all/mode.yml.txt": "primacy_mode: strict"}, "mode.yml.txt"),
    ".txt of a group": ({"group_vars/db.yml.txt": "postgresql_wal_level: logical"}, "db.yml.txt"),
    ".YML": ({"group_vars/all/audit.YML": "primacy_audit: true"}, "audit.YML"),
    ".ini": ({"group_vars/all/audit.ini": "primacy_audit=true"}, "audit.ini"),
    "conf.d": ({"group_vars/all/conf.d/audit.yml": "primacy_audit: true"}, "conf.d/audit.yml"),
    "groups_vars": ({"groups_vars/all.yml": "primacy_audit: true"}, "groups_vars/all.yml"),
    "beside the hosts": ({"settings.yml": "primacy_audit: true"}, "settings.yml"),
    "an unread vault": ({"group_vars/all.yml": "$ANSIBLE_VAULT;1.1;AES256\n6162"}, "group_vars/all.yml"),
    "a host as a group": ({"group_vars/db3.yml": "failover_agent_priority: 2"}, "group_vars/db3.yml"),
    "a group as a host": ({"host_vars/db.yml": "failover_agent_priority: 2"}, "host_vars/db.yml"),
    "types of a host": (
        {"host_vars/db3.yml": "primacy_instance_types: {db: r7i.large}"},
        "db3.yml:2 cluster.yml:",
    ),
    "volumes of a group": ({"group_vars/db.yml": "primacy_data_volume_gib: 500"}, "db.yml:2 cluster.yml:"),
    "backups of a group": ({"group_vars/db.yml": "primacy_backup: false"}, "db.yml:2 cluster.yml:"),
    "no node": ({"group_vars/app.yml": "postgresql_wal_level: logical"}, "app.yml:2 postgresql_wal_level"),
    "every node": (
        {CLUSTER: "postgresql_wal_level: logical", "group_vars/db.yml": "postgresql_wal_level: replica"},
        "cluster.yml: db.yml:2",
    ),
    "a later group": (
        {
            "group_vars/db.yml": "postgresql_wal_level: logical",
            "group_vars/up.yml": "postgresql_wal_level: replica",
        },
        "db.yml:2: up.yml:2",
    ),
    "a node's mapping": (
        {
            CLUSTER: "postgresql_settings: {jit: false}",
            "host_vars/db3.yml": "postgresql_settings: {work_mem: 1}",
        },
        "jit db3.yml:2",
    ),
    "commas": ({CLUSTER: "postgresql_settings: {work_mem: 8MB, pgaudit.log: ddl, role}"}, "key role"),
    "a library": (
        {CLUSTER: "postgresql_settings: {shared_preload_libraries: auto_explain, pg_cron}"},
        "key pg_cron",
    ),
    "a blank": ({CLUSTER: "primacy_mode:"}, "cluster.yml: primacy_mode"),
    "unindented": ({CLUSTER: "postgresql_settings:\nwork_mem: 64MB"}, "work_mem postgresql_settings"),
    "unindented, with a dot": ({CLUSTER: "pgaudit.log: all"}, "pgaudit.log postgresql_settings"),
    "indented": ({CLUSTER: "postgresql_settings:\n  primacy_audit: true"}, "key primacy_audit"),
    "below vars": ({CLUSTER: "vars:\n  primacy_audit: true"}, "primacy_audit"),
    "no prefix": ({CLUSTER: "mode: strict"}, "cluster.yml: primacy_mode"),
    "a role's prefix": ({CLUSTER: "backup_retention_days: 35"}, "primacy_backup_retention_days"),
    "misspelt": ({CLUSTER: "primacy_audti: true"}, "cluster.yml: primacy_audit"),
    "internal": ({CLUSTER: "primacy_stanza: other"}, "cluster.yml: primacy_stanza"),
    "a variable twice": (
        {"group_vars/all/hba.yml": f"postgresql_hba_entries: {REJECT}\npostgresql_hba_entries: []"},
        "hba.yml:2 hba.yml:3",
    ),
    "a key twice": ({CLUSTER: "postgresql_settings:\n  jit: true\n  jit: false"}, "key jit"),
    "a key in two cases": ({CLUSTER: "postgresql_settings: {JIT: true, jit: false}"}, "JIT jit"),
    "a key twice in a list": (
        {CLUSTER: "postgresql_roles: [{name: app, member_of: [a], member_of: []}]"},
        "key member_of",
    ),
    "two limits": (
        {CLUSTER: "postgresql_max_connections: 300\npostgresql_settings: {max_connections: 400}"},
        "postgresql_max_connections postgresql_settings",
    ),
    "a parameter": ({CLUSTER: "postgresql_settings: {shared_bufers: 1GB}"}, "cluster.yml: shared_buffers?"),
    "of pgpool": ({CLUSTER: "pgpool_settings: {client_idle_limt: 1}"}, "cluster.yml: client_idle_limit?"),
    "of PgBouncer": ({CLUSTER: "pgbouncer_settings: {query_timout: 1}"}, "cluster.yml: query_timeout?"),
    "an alert": ({CLUSTER: "monitor_thresholds: {no-such-alert: 5}"}, "no-such-alert"),
    "an owner": ({CLUSTER: "postgresql_roles: [{name: billing}]"}, "cluster.yml: primacy_app_user"),
}
ORDINARY = {
    "group_vars/all/more.yml": """
primacy_node_count: "3"
primacy_mode: null
postgresql_extensions:
pgpool_settings: {health_check_period0: 5, health_check_period1: 9}
my_team: dba
stage: test
primacy_tags: {stage: "{{ stage }}"}
x-shared: &shared {work_mem: 8MB, jit: true}
postgresql_settings: {<<: *shared, jit: false, DateStyle: ISO, pgaudit.log: "ddl, role", temp_buffers: null}
""",
    "group_vars/all/cluster.yml.bak": "primacy_node_count: 5",
    "group_vars/all/cluster.yml~": "primacy_node_count: 5",
    "group_vars/all/README.md": "primacy_node_count: 5",
    "group_vars/all/notes.txt": "Owner: the DBAs",
    "group_vars/all/lab.yml": (ROOT / "inventory/lab/group_vars/all/connection.yml").read_text(),
    "group_vars/db.yml": "primacy_backup: true\npostgresql_wal_level: logical",
    "group_vars/app.yml": "primacy_ssh_public_keys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + "]",
    "host_vars/db203.yml": "failover_agent_priority: 2",
    "host_vars/db3.yml": "postgresql_replay_delay_min: 60\nprimacy_prewarm: true",
}


@dataclass(frozen=True)
class Verdict:
    refusals: list[str]
    warnings: list[str]
    variables: Any


Check = Callable[..., Verdict]


def append(inventory: Path, files: dict[str, str]) -> None:
    """Each text begins on a new file's second line, unless it is a vault."""
    for name, text in files.items():
        (inventory / name).parent.mkdir(parents=True, exist_ok=True)
        with (inventory / name).open("a") as file:
            file.write(f"{text}\n" if text.startswith("$") else f"\n{text}\n")


def write_inventory(directory: Path, *options: str) -> Path:
    """Run `primacy init`, and remove the file that asks EC2."""
    done = CliRunner().invoke(main, [*INIT, f"--directory={directory}", *options])
    assert done.exit_code == 0, done.output
    (directory / "aws_ec2.yml").unlink()
    return directory


@pytest.fixture
def inventory(tmp_path: Path) -> Path:
    return write_inventory(tmp_path / "shop", "--alerts=none")


def make_lenient(inventory: Path) -> None:
    file = inventory / CLUSTER
    file.write_text(file.read_text().replace("strict_inventory: true", "strict_inventory: false"))


@pytest.fixture
def check(monkeypatch: pytest.MonkeyPatch) -> Iterator[Check]:
    """Give Ansible's own reading of an inventory and a command line to the filter."""
    warnings: list[str] = []
    monkeypatch.setattr(Display(), "warning", lambda msg, **_: warnings.append(msg))
    monkeypatch.setattr(filters.definitions, "Product", lambda _root: PRODUCT)

    def run(inventory: Path, *extra: str, playbook: str = "", **options: str) -> Verdict:
        playbook = playbook or f"primacy.primacy.{options.get('prefix', 'site').rstrip('_') or 'site'}"
        monkeypatch.setattr(context, "CLIARGS", {"extra_vars": extra, "args": (playbook,)})
        monkeypatch.setattr(ansible_vars.load_extra_vars, "extra_vars", None, raising=False)
        loader = DataLoader()
        hosts = InventoryManager(loader, [str(inventory)], parse=False)
        for pattern, plugin in (("[cm]*.yml", "yaml"), ("*.ini", "ini")):
            for file in inventory.glob(pattern):
                inventory_loader.get(plugin).parse(hosts._inventory, loader, str(file))
        hosts.reconcile_inventory()
        manager = VariableManager(loader, hosts)
        manager._options_vars["ansible_inventory_sources"] = [str(inventory)]
        hostvars = HostVars(hosts, manager, loader)

        warnings.clear()
        refusals = filters.inventory_problems(hostvars, ["localhost"], **options)
        return Verdict(refusals, [one for one in warnings if "HINT: " in one], hostvars["localhost"])

    yield run
    ansible_vars.load_extra_vars.extra_vars = None


def has_words(sentences: list[str], words: str) -> bool:
    return any(all(word in sentence for word in words.split()) for sentence in sentences)


@pytest.mark.parametrize("case", IGNORED)
def test_an_inventory_refuses_what_a_lenient_one_warns_of(inventory: Path, check: Check, case: str) -> None:
    files, words = IGNORED[case]
    append(inventory, files)

    new = check(inventory)
    make_lenient(inventory)
    old = check(inventory)

    assert has_words(new.refusals, f"InputIgnored: {words}"), new
    assert has_words(old.warnings, words), old
    assert old.refusals == []


def example_with(directory: Path, settings: dict[str, Any]) -> Path:
    """Copy the example's files, except the one that asks EC2, with `settings` as cluster.yml."""
    shutil.copytree(ROOT / "inventory/example", directory, ignore=shutil.ignore_patterns("aws_ec2.yml"))
    (directory / CLUSTER).write_text(yaml.safe_dump(settings))
    return directory


@pytest.mark.guard
def test_misspelt_protections_are_refused_by_an_inventory_that_does_not_choose(
    tmp_path: Path, check: Check
) -> None:
    misspelt = {"primacy_backups": True, "primacy_client_cidr": ["10.0.1.0/24"], "postgresql_hba_entry": []}

    refusals = check(example_with(tmp_path / "shop", RELEASED["inventory"][0] | misspelt)).refusals

    assert [name for name in misspelt if not has_words(refusals, f"InputIgnored: {name}")] == []


def test_the_names_in_the_last_releases_example_and_manual_pass_the_strict_check(
    tmp_path: Path, check: Check
) -> None:
    for number, shown in enumerate(RELEASED["variables"]):
        verdict = check(example_with(tmp_path / str(number), RELEASED["inventory"][0] | shown))

        assert [one for one in verdict.refusals if one.startswith("InputIgnored")] == []


@pytest.mark.parametrize("release", VERSIONS)
def test_every_releases_example_passes_the_strict_check(tmp_path: Path, check: Check, release: str) -> None:
    archive = subprocess.check_output(("git", "archive", f"{release}:inventory/example"), cwd=ROOT)
    subprocess.run(("tar", "-x", "-C", tmp_path), input=archive, check=True)

    assert [one for one in check(tmp_path).refusals if one.startswith("InputIgnored")] == []


@pytest.mark.parametrize("name", ["primacy_ha_stack", "ha_stack"])
def test_either_name_of_the_stack_can_be_added_to_the_example(
    tmp_path: Path, check: Check, name: str
) -> None:
    example = yaml.safe_load((ROOT / "inventory/example" / CLUSTER).read_text())

    verdict = check(example_with(tmp_path / "shop", example | {name: "pacemaker"}))

    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_the_roles_the_example_and_init_have_the_same_protections(inventory: Path) -> None:
    safe = {"primacy_strict_inventory": True, "primacy_backup": True, "failover_agent_max_staleness_s": 30}
    of_roles = filters._defaults()
    of_example = yaml.safe_load((ROOT / "inventory/example" / CLUSTER).read_text())
    of_init = yaml.safe_load((inventory / CLUSTER).read_text())

    for settings in (of_roles, of_example, of_init):
        assert {name: settings[name] for name in safe} == safe


def test_a_running_cluster_warns_of_an_owner_that_is_no_longer_declared(
    inventory: Path, check: Check
) -> None:
    append(inventory, {CLUSTER: "postgresql_roles: [{name: billing}]", "hosts.ini": "[db]\ndb1"})

    verdict = check(inventory)

    assert has_words(verdict.warnings, "cluster.yml: primacy_app_user")
    assert verdict.refusals == []


def test_ordinary_input_causes_no_finding(inventory: Path, check: Check) -> None:
    append(inventory, ORDINARY)

    verdict = check(inventory, "primacy_node_count=4", "check_may_differ=primacy_kms_key", "stage=live")

    assert (verdict.refusals, verdict.warnings) == ([], [])


@pytest.mark.parametrize(
    "options",
    [
        "--development",
        "--development --pooler=pgpool --alerts=ops@example.com",
        "--alerts=ops@example.com --pooler=pgbouncer --ha-stack=pacemaker --storage=1TB",
    ],
)
def test_what_init_writes_causes_no_finding(tmp_path: Path, check: Check, options: str) -> None:
    verdict = check(write_inventory(tmp_path / "shop", *options.split()))

    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_no_file_of_init_overrides_a_setting_in_cluster_yml(inventory: Path, check: Check) -> None:
    lab = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/connection.yml").read_text())
    settings = {name: f"/{name}" for name in lab if not name.startswith("ansible_")}
    settings["primacy_endpoint_urls"] = {"s3": "https://s3.example.com"}
    append(inventory, {CLUSTER: yaml.safe_dump(settings)})

    verdict = check(inventory)

    assert len(settings) == 8
    assert {name: verdict.variables[name] for name in settings} == settings
    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_a_released_connection_file_keeps_its_secrets_directory_with_a_warning(
    inventory: Path, check: Check
) -> None:
    make_lenient(inventory)
    append(inventory, {CLUSTER: "primacy_secrets_dir: /new"})
    append(inventory, {"group_vars/all/connection.yml": "primacy_secrets_dir: /old"})

    verdict = check(inventory)

    assert (verdict.refusals, verdict.variables["primacy_secrets_dir"]) == ([], "/old")
    assert has_words(verdict.warnings, "cluster.yml: primacy_secrets_dir connection.yml:")


def test_a_value_that_ansible_does_not_have_is_named_whatever_the_reason(
    inventory: Path, check: Check
) -> None:
    append(inventory, {"skipped.yml": "all: {vars: {primacy_audit: true}}"})  # `check` does not parse it

    assert has_words(check(inventory).warnings, "skipped.yml:2 primacy_audit")


def test_an_overridden_option_of_ansible_is_a_warning(inventory: Path, check: Check) -> None:
    append(inventory, {CLUSTER: "ansible_user: ubuntu"})

    verdict = check(inventory)

    assert (verdict.refusals, has_words(verdict.warnings, "ansible_user connection.yml:")) == ([], True)


def test_an_unknown_name_is_refused_but_a_lenient_inventory_may_have_its_own(
    inventory: Path, check: Check
) -> None:
    append(inventory, {CLUSTER: "team: dba"})

    new = check(inventory)
    make_lenient(inventory)
    old = check(inventory)

    assert has_words(new.refusals, "cluster.yml: team my_")
    assert (old.refusals, old.warnings) == ([], [])


def test_the_file_of_a_node_that_the_cluster_lacks_is_a_warning(inventory: Path, check: Check) -> None:
    append(inventory, {"host_vars/db4.yml": "postgresql_replay_delay_min: 60"})

    assert has_words(check(inventory).warnings, "host_vars/db4.yml primacy_node_count")
    assert check(inventory, "primacy_node_count=4").warnings == []


def test_a_later_file_may_override_the_defaults_of_a_released_connection_file(
    inventory: Path, check: Check
) -> None:
    show = ["git", "show", "e56486f0:inventory/example/group_vars/all/connection.yml"]
    (inventory / "group_vars/all/connection.yml").write_bytes(subprocess.check_output(show, cwd=ROOT))
    (inventory / "group_vars/all/00-defaults.yml").unlink()
    shutil.copy(ROOT / "inventory/lab/group_vars/all/connection.yml", inventory / "group_vars/all/mine.yml")

    verdict = check(inventory)

    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_the_inventory_of_a_lab_with_every_feature_causes_no_finding(tmp_path: Path, check: Check) -> None:
    inventory = shutil.copytree(ROOT / "inventory/lab", tmp_path / "lab")
    write_settings(inventory / everything.SETTINGS_FILE, everything.SPEC.inventory_variables())

    verdict = check(inventory)

    assert (verdict.refusals, verdict.warnings) == ([], [])
    assert verdict.variables["primacy_node_count"] == everything.SPEC.nodes


def test_a_mistake_does_not_stop_a_playbook_that_reads_few_settings(inventory: Path, check: Check) -> None:
    append(inventory, {CLUSTER: "primacy_audti: true\npostgresql_settings: {work_mem: '{{ 1 + }}'}"})

    verdict = check(inventory, only="teardown_")

    assert (verdict.refusals, len(verdict.warnings)) == ([], 1)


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


@pytest.mark.guard
@pytest.mark.parametrize(("name", "is_refused"), [("check_hosts", False), ("check_takes_lock", True)])
def test_a_lenient_inventory_may_have_an_internal_name_that_the_playbooks_override(
    inventory: Path, check: Check, name: str, is_refused: bool
) -> None:
    make_lenient(inventory)
    append(inventory, {CLUSTER: f"{name}: []"})

    verdict = check(inventory)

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


def test_a_nodes_file_among_those_of_all_hosts_is_a_warning(inventory: Path, check: Check) -> None:
    append(inventory, {"group_vars/all/db3.yml": "postgresql_replay_delay_min: 60"})

    assert has_words(check(inventory).warnings, "all/db3.yml host_vars/db3.yml")


def test_the_keys_of_timings_and_fencing_are_those_that_the_agent_reads() -> None:
    assert set(unread.KEYS["failover_agent_timings"].split()) == set(config.TimingsPart.model_fields)
    assert set(unread.KEYS["primacy_fencing"].split()) >= set(config.FencingPart.model_fields)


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
        inventory, json.dumps(dict.fromkeys(names, "")), playbook="playbooks/whole.yml", only="nothing"
    )

    assert {"generation_number", "update_until", "restore_cluster"} <= names
    assert (verdict.refusals, verdict.warnings) == ([], [])


def test_every_playbook_that_has_arguments_names_their_prefix() -> None:
    for playbook in ROOT.glob("playbooks/*.yml"):
        text = playbook.read_text()
        own = {name for name in re.findall(r"-e (\w+)=", text) if not name.startswith(("check_", "verify_"))}
        prefix = re.search(r"check__prefix: (\w+)", text)

        assert [name for name in own if not (prefix and name.startswith(prefix[1]))] == [], playbook


@pytest.mark.parametrize(
    "template", ["pgpool/templates/pgpool.conf.j2", "pgbouncer/templates/pgbouncer.ini.j2"]
)
def test_a_poolers_list_of_parameters_has_those_that_its_role_writes(template: str) -> None:
    text = (ROOT / "roles" / template).read_text().rpartition("[pgbouncer]")[2]

    names = set(re.findall(r"(?m)^([a-z_]+)\d* =", text))

    assert len(names) > 10
    assert names <= set(unread.KEYS[f"{template.partition('/')[0]}_settings"].split())


def test_the_list_of_parameters_has_those_of_the_installed_servers() -> None:
    servers = list(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    if not servers:
        pytest.skip("PostgreSQL is not installed")
    described = "".join(subprocess.check_output([one, "--describe-config"], text=True) for one in servers)

    names = {name.lower() for name in re.findall(r"(?m)^(\w+)\t", described)}

    assert "work_mem" in names
    assert names <= set(unread.KEYS["postgresql_settings"].split())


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
