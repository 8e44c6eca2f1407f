"""A plan names what would restart or end sessions, and never passes an unknown price off as none."""

from __future__ import annotations

import json
import re
import shutil
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from tests.unit.roles.region import ROOT

from primacy.cli.console.errors import Failure
from primacy.cli.plan import changes, prices, report
from primacy.cli.plan import show as command
from primacy.cli.playbook import run_ansible
from primacy_base.plan.masking import MASK
from primacy_base.plan.secrecy import HIDDEN

FACTS = {"plan_cluster": {"pooler": "pgpool"}, "plan_restart_settings": ["shared_buffers"]}
CONF = "/etc/primacy/postgresql/postgresql.conf"


def change(role: str, *objects: str, **fields: Any) -> dict[str, Any]:
    return {
        "kind": "change",
        "host": "db1",
        "role": role,
        "task": "",
        "effect": None,
        "causes": objects,
        "objects": objects,
        "settings": [],
        "differences": [],
    } | fields


def effects(*records: dict[str, Any], facts: dict[str, Any] = FACTS) -> list[str]:
    return [one["name"] for one in changes.effects(records, facts)]


@pytest.mark.parametrize(
    ("record", "expected"),
    [
        (change("postgresql", CONF, settings=["work_mem"]), ["reload"]),
        (change("postgresql", CONF, settings=["shared_buffers"]), ["reload", "restart"]),
        (change("failover_agent", "/opt/failover-agent/current"), ["agent", "monitor"]),
        (change("failover_agent", "/etc/failover-agent/agent.yml"), ["agent"]),
        (change("postgresql", "/etc/primacy/tls/server.crt"), ["reload"]),
        (change("pgpool", "/etc/primacy/pgpool/pool_hba.conf"), []),
        (change("pgpool", "/etc/primacy/pgpool/pgpool.conf"), ["pooler"]),
        (change("pgpool", f"/etc/primacy/pgpool/pgpool.c{MASK}nf"), ["pooler"]),
        (change("pgbouncer", "/etc/primacy/pgbouncer/pgbouncer.ini"), []),
        (change("pgbouncer", "/etc/systemd/system/primacy-pgbouncer.service"), ["pooler"]),
        (change("cluster_secrets", "poolers/db1.crt"), ["pooler"]),
        (change("pool_watch", effect="pooler"), ["pooler"]),
        (change("provision", "db4"), ["agent", "monitor", "reload"]),
        (change("provision", "db1: tags"), []),
    ],
)
def test_a_change_has_its_effects(record: dict[str, Any], expected: list[str]) -> None:
    assert effects(record) == expected


def test_pgbouncer_takes_a_new_certificate_without_a_restart() -> None:
    facts = {"plan_cluster": {"pooler": "pgbouncer"}}

    assert effects(change("cluster_secrets", "poolers/db1.crt"), facts=facts) == []


def test_any_setting_may_need_a_restart_if_no_node_says_which_do() -> None:
    record = change("postgresql", CONF, settings=["work_mem"])

    assert "restart" in effects(record, facts={"plan_cluster": {}})


def test_the_tasks_name_effects_that_exist() -> None:
    tasks = "".join(file.read_text() for file in ROOT.glob("roles/*/tasks/*.yml"))

    assert (
        set(re.findall(r"plan__effect: (\w+)", tasks)) == {"agent", "monitor", "pooler"} <= {*changes.EFFECTS}
    )


@pytest.mark.parametrize(
    ("name", "hourly"),
    [("t3.nano", 0.0052), ("m7i.large", 0.1008), ("r7i.48xlarge", 12.7008), ("m7g.medium", 0.0408)],
)
def test_an_instance_has_its_published_price(name: str, hourly: float) -> None:
    assert prices.instance(name).usd == pytest.approx(hourly * 730)


@pytest.mark.parametrize("name", ["x2idn.large", "m7i.metal-24xl", "m7i-flex.large", ""])
def test_another_types_price_is_unknown(name: str) -> None:
    assert prices.instance(name) is None


def test_a_running_clusters_plan_has_each_change_once_and_names_an_unknown_price() -> None:
    cluster = defaultdict(str, name="shop", region="eu-west-1", is_built=True, profile="fast", root_gib=16)
    cluster |= {"machines": [{"name": "db1", "role": "db", "az": "a"}], "types": {"db": "x2idn.large"}}
    cluster |= {"data_volume": {"gib": 100}, "services": defaultdict(str)}
    facts = {"kind": "facts", "values": FACTS | {"plan_cluster": cluster}}
    edit = change("postgresql", CONF, settings=["shared_buffers"])

    same, edited = report.build([facts]), report.build([facts, edit, edit, edit | {"host": "db2"}])

    assert (same["has_changes"], report.ends_sessions(same), report.ends_sessions(edited)) == (
        False,
        False,
        True,
    )
    assert [one["hosts"] for one in edited["changes"]] == [["db1", "db2"]]
    assert same["cost"]["unknown"] == ["instance db1"]
    assert "At least" in "".join(report.lines(edited))


def test_a_setting_is_shown_with_its_values_and_its_restart() -> None:
    differences = [
        {"object": CONF, "attribute": "shared_buffers", "old": "1GB", "new": "2GB"},
        {"object": CONF, "attribute": "work_mem", "old": None, "new": "8MB"},
    ]
    edit = change("postgresql", CONF, settings=["shared_buffers", "work_mem"], differences=differences)

    (listed,) = changes.changes([{"kind": "facts", "values": FACTS}, edit])

    assert [one["needs_restart"] for one in listed["differences"]] == [True, False]
    assert listed["objects"] == [CONF, "shared_buffers", "work_mem"]


def recorded_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_vault: str) -> list[dict[str, Any]]:
    conf = tmp_path / "postgresql.conf"
    conf.write_text("work_mem = 4MB\nport = 5432\napp.retired = 'sesame-old'\n")
    inventory = write_inventory(tmp_path, in_vault)
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", str(tmp_path / "password"))
    monkeypatch.setenv("FROM_OUTSIDE", "sesame-looked-up")
    text = "port = 5432\n{{ postgresql_settings.items() | map('join', ' = ') | join(newline) }}"
    key = {"entries": [{"path": str(tmp_path / "key"), "content": "sesame-key"}]}
    facts = {
        "plan_cluster": {"pooler": "none"},
        "plan_restart_settings": ["max_connections"],
        "other": "sesame",
        "plan_secrets": "{{ hostvars | primacy.primacy.indirect_values }}",
    }
    reading = {"check_mode": False, "changed_when": False}
    due = "unit failover-agent.service: state: outdated -> restarted"
    tasks = [
        {"name": "Write", "primacy.primacy.file_set": {"entries": [{"path": str(conf), "content": text}]}},
        {"name": "Secret", "primacy.primacy.file_set": key, "no_log": True, "register": "role__key"},
        {"name": "Due", "vars": {"plan__effect": "agent"}, "command": f"echo '{due}'", "check_mode": False},
        {"name": "Same", "command": "echo", **reading},
        {"name": "Script", "command": "echo 'unit a: state: failed -> active'", "check_mode": False},
        {
            "name": "Loop",
            "file": {"path": f"{tmp_path}/{{{{ item }}}}", "state": "directory"},
            "loop": ["", "a"],
        },
        {"debug": {"msg": ["plain", "Late. HINT: tell {{ postgresql_settings.application_name }}."]}},
        {"set_fact": facts},
    ]
    variables = {"ansible_python_interpreter": "{{ ansible_playbook_python }}", "newline": "\n"}
    play = {
        "hosts": "localhost",
        "connection": "local",
        "gather_facts": False,
        "vars": variables,
        "tasks": tasks,
    }
    (tmp_path / "site.yml").write_text(yaml.safe_dump([play]))
    monkeypatch.setattr(run_ansible, "PLAYBOOKS", tmp_path)
    monkeypatch.chdir(tmp_path)

    return command._check("site", [str(inventory)])


@pytest.mark.playbook
def test_a_short_value_in_the_vault_hides_no_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Since ansible-core 2.22, it is masked in every result, also in the keys."""
    records = recorded_run(tmp_path, monkeypatch, in_vault="e")

    listed = changes.changes(records)
    differences = [each for one in listed for each in one["differences"]]
    assert [one["task"] for one in listed if one["differences"]] == [
        "Write",
        "Secret",
        "Due",
        "Script",
        "Loop",
    ]
    assert [each["attribute"] for each in differences if each["needs_restart"]] == ["max_connections"]
    assert changes.facts(records)["plan_cluster"] == {"pooler": "none"}
    assert len(changes.notes(records)) == 1
    assert not re.search("sam|4711", json.dumps(records))


@pytest.mark.guard
@pytest.mark.playbook
def test_a_real_run_is_recorded_with_its_values_and_without_secrets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    conf = tmp_path / "postgresql.conf"

    records = recorded_run(tmp_path, monkeypatch, in_vault="unused")

    found = {
        one["task"]: [tuple(each.values())[:4] for each in one["differences"]]
        for one in changes.changes(records)
    }
    assert found.pop("Loop")[0][0] in ("a", f"{tmp_path}/a")
    assert found == {
        "Write": [
            (str(conf), "work_mem", "4MB", "9MB"),
            (str(conf), "app.retired", HIDDEN, None),
            (str(conf), "application_name", None, HIDDEN),
            (str(conf), "krb_realm", None, HIDDEN),
            (str(conf), "log_line_prefix", None, HIDDEN),
            (str(conf), "max_connections", None, HIDDEN),
        ],
        "Secret": [(str(tmp_path / "key"), "", None, None)],
        "Due": [("unit failover-agent.service", "state", "outdated", "restarted")],
        "Script": [("unit a", "state", "failed", "active")],
    }
    assert changes.notes(records) == [f"Late. HINT: tell {HIDDEN}."]
    assert "agent" in effects(*records)
    assert not re.search("sesame|4711", json.dumps(records))
    assert "9MB" not in conf.read_text()


@pytest.mark.playbook
def test_a_plan_that_fails_in_a_loop_gives_the_first_failed_items_reason(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    refusal = {
        "assert": {"that": "item < 2", "fail_msg": "TooLarge: {{ item }}. HINT: lower it."},
        "loop": [1, 2, 3],
    }
    play = {"hosts": "localhost", "gather_facts": False, "tasks": [refusal]}
    (tmp_path / "site.yml").write_text(yaml.safe_dump([play]))
    monkeypatch.setattr(run_ansible, "PLAYBOOKS", tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)

    with pytest.raises(Failure, match="TooLarge: 2") as raised:
        command._check("site", ["localhost,"])

    assert f"{raised.value.message} {raised.value.hint}".lower().count("lower it") == 1


def write_inventory(place: Path, in_vault: str) -> Path:
    """Its settings come from an encrypted file, an encrypted value, a lookup, and plain text."""
    (place / "password").write_text("abracadabra")
    vault = VaultLib([("default", VaultSecret(b"abracadabra"))])
    variables = place / "inventory/group_vars/all"
    variables.mkdir(parents=True)
    shutil.copy(ROOT / "inventory/example/controller.yml", place / "inventory")
    encrypted = json.dumps({"vault_name": "sesame-file", "vault_count": 4711, "vault_more": in_vault})
    (variables / "vault.yml").write_bytes(vault.encrypt(encrypted))
    (variables / "cluster.yml").write_text(
        "postgresql_settings:\n"
        "  work_mem: 9MB\n"
        "  application_name: '{{ vault_name | upper | lower }}'\n"
        f"  krb_realm: !vault {json.dumps(vault.encrypt('sesame-inline').decode())}\n"
        "  log_line_prefix: \"{{ lookup('env', 'FROM_OUTSIDE') }}\"\n"
        "  max_connections: '{{ vault_count }}'\n"
    )
    return place / "inventory"


@pytest.mark.parametrize(
    ("attribute", "count", "lines"), [("tags.Env", 3, 3), ("tags.Env", 50, 1), ("size", 50, 50)]
)
def test_a_tag_of_many_resources_is_one_line(attribute: str, count: int, lines: int) -> None:
    alike = {"attribute": attribute, "old": None, "new": "prod", "needs_restart": False}
    differences = [alike | {"object": f"volume {number}"} for number in range(count)]
    cost: dict[str, Any] = defaultdict(list, usd_per_month=1.0)
    plan: dict[str, Any] = defaultdict(list, state="running", cost=cost)
    plan["changes"] = [{"task": "", "hosts": [], "differences": differences}]

    assert sum(attribute in line for line in report.lines(plan)) == lines
