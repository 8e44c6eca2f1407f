"""What an inventory's files say takes effect, or is named with its place and with what overrides it."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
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
    write_inventory,
)

from failover_agent import config
from primacy_base.inventory import unread
from rehearsal import everything
from rehearsal.release import VERSIONS
from rehearsal.settings_file import write_settings

__all__ = ["check", "inventory"]  # fixtures

RELEASED = json.loads((ROOT / "tests/unit/released/96dd655c-manual.json").read_text())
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
@pytest.mark.parametrize(("name", "is_refused"), [("check_hosts", False), ("check_takes_lock", True)])
def test_a_lenient_inventory_may_have_an_internal_name_that_the_playbooks_override(
    inventory: Path, check: Check, name: str, is_refused: bool
) -> None:
    make_lenient(inventory)
    append(inventory, {CLUSTER: f"{name}: []"})

    verdict = check(inventory)

    assert bool(verdict.refusals) is is_refused
    assert has_words(verdict.refusals or verdict.warnings, name)


def test_a_nodes_file_among_those_of_all_hosts_is_a_warning(inventory: Path, check: Check) -> None:
    append(inventory, {"group_vars/all/db3.yml": "postgresql_replay_delay_min: 60"})

    assert has_words(check(inventory).warnings, "all/db3.yml host_vars/db3.yml")


def test_the_keys_of_timings_and_fencing_are_those_that_the_agent_reads() -> None:
    assert set(unread.KEYS["failover_agent_timings"].split()) == set(config.TimingsPart.model_fields)
    assert set(unread.KEYS["primacy_fencing"].split()) >= set(config.FencingPart.model_fields)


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
