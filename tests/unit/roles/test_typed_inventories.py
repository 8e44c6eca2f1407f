"""Inventories as people type and save them: as good as clean ones, or refused with a remedy."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
CLEAN = """\
postgresql_version: 17
primacy_azs: [eu-central-1a, eu-central-1b]
primacy_failsafe: true
postgresql_settings: {work_mem: 8MB}
postgresql_roles:
  - {name: app, password_file: app}
"""
# What YAML makes of each is the same as of the clean one, or as good.
WORKS = {
    "clean": CLEAN.encode(),
    "windows": CLEAN.replace("\n", "\r\n").encode(),
    "byte_order_mark": b"\xef\xbb\xbf" + CLEAN.encode(),
    "windows_with_mark": b"\xef\xbb\xbf" + CLEAN.replace("\n", "\r\n").encode(),
    "trailing_tabs": CLEAN.replace("17\n", "17\t\n").encode(),
    "quoted_number": CLEAN.replace("17", '"17"').encode(),
    "yes": CLEAN.replace("true", "yes").encode(),
    "capital": CLEAN.replace("true", "True").encode(),
    "quoted_yes": CLEAN.replace("true", '"yes"').encode(),
    "all_commented_out": b"postgresql_settings:\n  # work_mem: 8MB\npostgresql_roles:\n",
    "users_own": b"team_contact: dba@example.org\nteam_backup_window: night\n",
    "quoted_no": CLEAN.replace("true", '"False"').encode(),
    "from_facts": b"postgresql_shared_buffers: '{{ ansible_memtotal_mb // 4 }}MB'\n",
    "from_a_default": b"primacy_endpoints: [{name: pool, port: '{{ primacy_pool_port }}'}]\n",
    "number_from_a_default": b"prove_backup_limit_h: '{{ prove_backup_read_limit_min // 10 }}'\n",
    "default_mode": b"primacy_mode:\nprimacy_vip_reader:\n",
    "archive": b"postgresql_archive_command: >\n  cp %p /archive/my\\ files/%f && date +%%F\n",
}
REFUSED = {
    "no_number": ("postgresql_port: db", "postgresql_port: 'db'", "digits"),
    "minor_version": ("postgresql_version: 17.2", "17.2", "write postgresql_version: 17"),
    "version_as_float": ("postgresql_version: 17.0", "17.0", "write postgresql_version: 17"),
    "capital_choice": ("primacy_mode: Quorum", "primacy_mode: 'Quorum'", "write primacy_mode: quorum"),
    "trailing_space": (
        'primacy_profile: "balanced "',
        "fast, balanced, patient",
        "primacy_profile: balanced",
    ),
    "off_for_none": ("primacy_pooler: off", "YAML reads no and off as False", "primacy_pooler: none"),
    "inner_choice": ("primacy_fencing: {method: stop_instance}", "primacy_fencing.method", "stop-instance"),
    "choice_in_list": ("primacy_endpoints: [{leads_to: Reader}]", "primacy_endpoints.leads_to", ": reader"),
    "another_role": ("remove_vip: Keep", "remove_vip: 'Keep'", "remove_vip: keep"),
    "empty_choice": ("primacy_profile:", "primacy_profile is empty", "fast, balanced, patient"),
    "y_is_false": ("teardown_final_snapshot: y", "teardown_final_snapshot: 'y'", "true or false"),
    "empty_is_false": ("primacy_failsafe:", "primacy_failsafe is empty", "remove the line"),
    "null_key": ("primacy_kms_key:", "primacy_kms_key is empty", "remove the line"),
    "port_as_float": ("postgresql_port: 5432.0", "5432.0", "such as 5432"),
    "initdb_option": ("postgresql_settings: {data_checksums: off}", "data_checksums", "leave it out"),
    "unit": ("primacy_data_volume_gib: 100 GB", "100 GB", "such as 100"),
    "empty": ("postgresql_max_connections:", "postgresql_max_connections is empty", "remove the line"),
    "text_for_list": (
        "primacy_azs: eu-central-1a, eu-central-1b",
        "primacy_azs",
        "[eu-central-1a, eu-central-1b]",
    ),
    "list_for_text": ("postgresql_shared_buffers: [1GB]", "postgresql_shared_buffers", "one value"),
    "list_for_names": ("postgresql_settings:\n  - work_mem: 8MB", "postgresql_settings", "{name: value}"),
    "word_processor": ("primacy_cluster: \u201cprimacy\u201d", "\u201cprimacy\u201d", 'write "primacy"'),
    "pasted": ("postgresql_settings: {work_mem: 8MB\u00a0}", "invisible", "8MB"),
    "neither": ("primacy_failsafe: maybe", "maybe", "true or false"),
    "entry": (
        "postgresql_hba_entries: [{database: a, user: b, address: 10.1.2.3}]",
        "10.1.2.3",
        "10.1.2.3/32",
    ),
    "norway": ("postgresql_databases: [{name: no, owner: app}]", "False", "quotes"),
    "ours": ("postgresql_settings: {fsync: off}", "fsync", "leave it out"),
    "percent": ("postgresql_archive_command: cp %p /a/$(date +%F)/%f", "%F", "%%F"),
}
MISSPELT = {
    "postgresql_setings": "postgresql_settings",
    "postgres_version": "postgresql_version",
    "primary_cluster": "primacy_cluster",
    "primacy_az": "primacy_azs",
}
PLAY = """
- hosts: all
  gather_facts: false
  tasks:
    - ansible.builtin.copy:
        content: "{{ hostvars | primacy.primacy.inventory_problems([inventory_hostname]) | to_json }}"
        dest: "{{ inventory_dir }}/told/{{ inventory_hostname }}"
        mode: "0600"
"""


@pytest.fixture(scope="module")
def told(tmp_path_factory: pytest.TempPathFactory) -> tuple[dict[str, list[str]], str]:
    """What was said to each inventory, one host each, and everything that Ansible showed."""
    place = tmp_path_factory.mktemp("inventory")
    files = {
        **WORKS,
        **{name: f"{text}\n".encode() for name, (text, *_) in REFUSED.items()},
        "misspelt": "".join(f"{name}: 1\n" for name in MISSPELT).encode(),
    }
    (place / "host_vars").mkdir()
    (place / "told").mkdir()
    for name, content in files.items():
        (place / "host_vars" / f"{name}.yml").write_bytes(content)
    (place / "hosts.ini").write_text("\n".join(files))
    (place / "play.yml").write_text(PLAY)
    argv = ("ansible-playbook", "-i", str(place / "hosts.ini"), "-c", "local", str(place / "play.yml"))
    python = f"ansible_python_interpreter={sys.executable}"
    env = {**os.environ, "ANSIBLE_INVENTORY_ENABLED": "ansible.builtin.ini", "COLUMNS": "1000"}
    given = f"{python} primacy_strict_inventory=false"  # or the misspelt names would refuse every host
    done = subprocess.run((*argv, "-e", given), cwd=ROOT, env=env, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-2000:]
    return {name: json.loads((place / "told" / name).read_text()) for name in files}, done.stderr


@pytest.mark.parametrize("name", WORKS)
def test_a_valid_inventory_is_accepted_as_typed(told: tuple[dict[str, list[str]], str], name: str) -> None:
    assert told[0][name] == []


@pytest.mark.parametrize("name", REFUSED)
def test_an_invalid_value_is_refused_in_one_sentence_with_a_remedy(
    told: tuple[dict[str, list[str]], str], name: str
) -> None:
    _, value, remedy = REFUSED[name]

    (sentence,) = told[0][name]

    what, hint = sentence.split("HINT: ")
    assert value in what
    assert remedy in hint


def test_a_misspelt_variable_is_reported_with_a_suggestion_and_the_users_own_are_not(
    told: tuple[dict[str, list[str]], str],
) -> None:
    sentences, shown = told
    assert sentences["misspelt"] == []
    for name, near in MISSPELT.items():
        assert f"variable {name}. HINT: did you mean {near}?" in " ".join(shown.split())
    assert shown.count("Nothing reads the variable") == len(MISSPELT)


def test_the_variables_of_hosts_yet_to_be_created_are_checked_at_the_start(tmp_path: Path) -> None:
    files = {
        "controller.yml": (ROOT / "inventory/lab/controller.yml").read_text(),
        "host_vars/db4.yml": "failover_agent_copies_from: Backup\nfailover_agent_priority: '{{ later }}'",
        "group_vars/db/server.yml": "postgresql_wal_level: Logical",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    argv = ("ansible-playbook", "-i", str(tmp_path), "playbooks/internal/check_values.yml")
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True)

    assert done.returncode != 0
    assert set(re.findall(r"InventoryRefused: (\w+)", done.stdout)) == {
        "failover_agent_copies_from",
        "postgresql_wal_level",
    }


def test_a_template_that_no_role_could_evaluate_stops_the_run_at_the_start(tmp_path: Path) -> None:
    argv = ("ansible-playbook", "-i", "inventory/lab/controller.yml", "playbooks/internal/check_values.yml")
    (tmp_path / "given.yml").write_text("postgresql_settings: {work_mem: '{{ 8 | no_such_filter }}'}")

    done = subprocess.run((*argv, "-e", f"@{tmp_path}/given.yml"), cwd=ROOT, capture_output=True, text=True)

    assert done.returncode != 0
    assert "no_such_filter" in done.stdout
