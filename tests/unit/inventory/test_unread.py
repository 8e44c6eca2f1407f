"""Every setting without an effect is reported, and no hint recommends the opposite of what was typed."""

from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters

from primacy_base.inventory import definitions, variables

ROOT = Path(__file__).parents[3]
PRODUCT = definitions.Product(ROOT)
MEANT = {
    "primacy_backup_enabled": "primacy_backup",
    "primacy_enable_backup": "primacy_backup",
    "primacy_secrets_manager": "primacy_secrets",
    "primacy_sns_topic_arn": "primacy_sns_topic",
    "primacy_slack_webhook_url": "primacy_slack_url",
    "primacy_replication_mode": "primacy_mode",
    "primacy_vpc": "primacy_vpc_id",
    "primacy_subnet_ids": "primacy_private_subnet_ids",
    "primacy_volume_iops": "primacy_data_volume_iops",
    "primacy_nodes": "primacy_node_count",
    "primacy_monitor": "primacy_monitoring",
    "provision_ami_id": "primacy_image_id",
    "provision_tags": "primacy_tags",
    "postgresql_work_mem": "postgresql_settings",
    "postgresql_archive_mode": "postgresql_settings",
    "postgresql_parameters": "postgresql_settings",
    "postgresql_users": "postgresql_roles",
    "postgresql_data_checksums": "postgresql_databases",
    "pgbouncer_default_pool_size": "pgbouncer_settings",
    "failover_agent_lag_limit": "failover_agent_lag_limit_bytes",
    "teardown_final": "teardown_final_snapshot",
    "rotate_autority": "rotate_authority",
    "PRIMACY_MODE": "primacy_mode",
    "primacy_colour": "settings",
}


def reported(values: dict[str, Any], inventory: Path | None = None) -> list[str]:
    magic = {"ansible_inventory_sources": [str(inventory)] if inventory else [], "groups": {"all": ["db1"]}}
    return list(filters.unknown_settings({"db1": values | magic}, ["db1"]))


def written(place: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (place / name).parent.mkdir(parents=True, exist_ok=True)
        (place / name).write_text(text)
    return place


def problems(name: str, value: Any) -> list[str]:
    return variables.problems({name: value}, filters._specs()[0])


def test_an_unknown_name_is_reported_with_the_likely_one() -> None:
    found = {re.findall(r"variable (\w+)", one)[0]: one for one in reported(dict.fromkeys(MEANT, 1))}

    assert set(found) == set(MEANT)
    wrong = [
        one for name, one in found.items() if MEANT[name] not in re.findall(r"\w+", one.split("HINT")[1])
    ]
    assert wrong == []


def test_every_roles_prefix_counts() -> None:
    names = [f"{role.name}_colour" for role in (ROOT / "roles").iterdir()]

    assert len(reported(dict.fromkeys(names, 1))) == len(names)


@pytest.mark.parametrize(
    "name", ["inventory/example", "inventory/lab", "inventory/lab-partner", "molecule/shared/inventory"]
)
def test_our_inventories_cause_no_warning_even_at_the_end_of_a_run(name: str) -> None:
    arguments = ("backup_without_standby", "pgpool_server_connections", "shrink_confirm", "rotate_authority")
    of_a_run = dict.fromkeys((*PRODUCT.facts, *PRODUCT.derived, *arguments, "primacy_instance", "primacy_az"))

    assert {"provision_route_table_ids", "cluster_secrets_folders"} <= set(of_a_run)
    # Molecule's one_node.yml exists to override the lab's settings.
    assert [one for one in reported(of_a_run, ROOT / name) if "one_node.yml" not in one] == []


def test_a_variable_that_the_playbooks_override_is_reported_and_a_users_own_is_not(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "inventory/example", tmp_path, dirs_exist_ok=True)
    mine = """
primacy_stanza: other
provision_route_table_ids: [rtb-1]
primacy_stage: test
primacy_iam_prefix: shop-{{ primacy_stage }}
primacy_slack_url: !vault "$ANSIBLE_VAULT;1.1;AES256"
my_team: dba
"""
    files = {"group_vars/all/mine.yml": mine, "host_vars/db9.yml": "failover_agent_rank: '{{ 1 }}'"}

    found = reported({}, written(tmp_path, files))

    assert [re.findall(r"variable (\w+)", one)[0] for one in found] == [
        "primacy_stanza",
        "provision_route_table_ids",
        "failover_agent_rank",
    ]


def test_a_file_of_settings_for_no_host_is_reported(tmp_path: Path) -> None:
    places = ("group_vars/cluster", "host_vars/db201")
    files = {f"{name}.yml": "failover_agent_priority: 2" for name in places}

    (sentence,) = reported({}, written(tmp_path, files | {"group_vars/web.yml": "port: 80"}))

    assert "group_vars/cluster.yml" in sentence


def test_an_unknown_key_is_reported() -> None:
    found = reported(
        {
            "primacy_instance_types": {"db": "m7i.large", "database": "m7i.large"},
            "primacy_endpoint_urls": {"dynamo": ""},
            "pgpool_readers": [{"host": "a", "wieght": 2}],
        }
    )

    assert [re.findall(r"key (\w+)", one)[0] for one in found] == ["database", "dynamo", "wieght"]


def test_every_endpoint_url_that_a_role_reads_is_a_known_key() -> None:
    text = "".join(file.read_text() for file in ROOT.glob("roles/*/[dtv]*/**/*.*") if file.is_file())
    read = set(re.findall(r"endpoint_urls(?: \| default\([^)]*\)\))?\.(\w+)", text))

    assert {"ec2", "sts_oidc"} <= read
    assert reported({"primacy_endpoint_urls": dict.fromkeys(read, "")}) == []


@pytest.mark.parametrize("typed", ["sync", "Synchronous", "semi_sync", "sync-commit", "remote_apply", True])
def test_a_synonym_of_synchronous_gets_both_synchronous_modes_as_a_hint(typed: object) -> None:
    (problem,) = problems("primacy_mode", typed)

    assert problem.endswith("primacy_mode: quorum or strict.")


def test_no_negation_of_a_choice_is_corrected_to_that_choice() -> None:
    specs = filters._specs()[0]
    typed = [
        (name, key, word)
        for name, spec in specs.items()
        for key, option in {"": spec, **spec.get("options", {})}.items()
        for choice in option.get("choices", ())
        if isinstance(choice, str)
        for word in (*(no + choice for no in ("no", "non-", "un", "anti")), f"{choice}less")
    ]
    typed += [("remove_vip", "", "bind"), ("primacy_fencing", "method", "start-instance")]
    typed += [("primacy_mode", "", "nosync")]

    hints = {
        word: problem.split("HINT: ")[1]
        for name, key, word in typed
        for problem in problems(name, {key: word} if key else word)
    }

    assert len(hints) > 100
    assert {word: hint for word, hint in hints.items() if ": " in hint} == {}


@pytest.mark.parametrize(
    ("name", "value", "hint"),
    [
        ("primacy_mode", "qourum", "primacy_mode: quorum"),
        ("primacy_mode", "asynchronous", "primacy_mode: async"),
        ("primacy_secrets", "secretsmanager", "secrets-manager"),
        ("postgresql_roles", "[{name: a, attributes: NOSUPERUSR}]", "NOSUPERUSER"),
        ("postgresql_roles", "[{name: a, attributes: NO_LOGIN}]", "NOLOGIN"),
        ("postgresql_hba_entries", "[{database: a, user: a, address: all, method: untrusted}]", "one of"),
        ("postgresql_extensions", "[{name: pg_trgm}]", "database"),
        ("postgresql_extensions", "[pg_trgm]", "name and database"),
        ("postgresql_extensions", "[{name: pg_trgm, database: app, shema: x}]", "schema"),
        ("primacy_endpoints", "[{name: writer, vip: 172.16.52.1, prot: 1}]", "port"),
        ("failover_agent_liveness", "{stuck_after: 5}", "stuck_after_s"),
        ("primacy_client_cidrs", "[10.1.0.0/33]", "10.1.0.0/16"),
        ("primacy_client_cidrs", "[10.1.2.3]", "10.1.2.3/32"),
        ("nat_instance_inside_cidrs", "[10.1.0/16]", "10.1.0.0/16"),
        ("postgresql_shared_buffers", "25%", "GB"),
        ("postgresql_port", "543210", "65535"),
    ],
)
def test_a_value_that_would_fail_later_is_refused_at_the_start(name: str, value: str, hint: str) -> None:
    (problem,) = problems(name, yaml.safe_load(value))

    assert hint in problem.split("HINT: ")[1]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("primacy_client_cidrs", ["10.1.2.3/16", "0.0.0.0/0"]),
        ("postgresql_shared_buffers", "2 gib"),
        ("postgresql_extensions", [{"name": "pg_trgm", "database": "app", "version": "1.6"}]),
    ],
)
def test_a_value_that_has_worked_is_still_accepted(name: str, value: object) -> None:
    assert problems(name, value) == []


@pytest.mark.parametrize("value", [-1, 0, "0GB", 2048])
def test_slots_without_a_limit_are_refused_before_anything_is_created(value: object) -> None:
    (problem,) = problems("postgresql_max_slot_wal_keep_size", value)

    assert problem.startswith("SlotsUnbounded: ")
