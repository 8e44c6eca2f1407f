"""A plan names what would restart or end sessions, and never passes an unknown price off as none."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest
import yaml
from tests.unit.roles.region import ROOT

from primacy.cli import run_ansible
from primacy.cli.plan import changes, command, prices, report

FACTS = {"plan_cluster": {"pooler": "pgpool"}, "plan_restart_settings": ["shared_buffers"]}
CONF = "/etc/primacy/postgresql/postgresql.conf"


def change(role: str, *objects: str, **fields: Any) -> dict[str, Any]:
    return {
        "kind": "change",
        "host": "db1",
        "role": role,
        "task": "",
        "objects": objects,
        "settings": [],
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
        (change("pgpool", "/etc/primacy/pgpool/pool_hba.conf"), []),
        (change("pgpool", "/etc/primacy/pgpool/pgpool.conf"), ["pooler"]),
        (change("pgbouncer", "/etc/primacy/pgbouncer/pgbouncer.ini"), []),
        (change("pgbouncer", "/etc/systemd/system/primacy-pgbouncer.service"), ["pooler"]),
        (change("cluster_secrets", "poolers/db1.crt"), ["pooler"]),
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


def test_the_rules_name_tasks_that_exist() -> None:
    named = [(role, text) for role, text, _ in changes.RULES if text[0].isupper()]

    def tasks(role: str) -> str:
        return "".join(file.read_text() for file in (ROOT / "roles" / role / "tasks").iterdir())

    assert named
    assert [text for role, text in named if not re.search(f"- name: {text}( #.*)?\n", tasks(role))] == []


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


@pytest.mark.playbook
def test_a_real_run_is_recorded_by_names_and_without_values(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    conf = tmp_path / "postgresql.conf"
    conf.write_text("work_mem = 4MB\nport = 5432\n")
    entries = {"entries": [{"path": str(conf), "content": "work_mem = hidden\nport = 5432\n"}]}
    tasks = [
        {"name": "Write", "primacy.primacy.file_set": entries},
        {"name": "Secret", "primacy.primacy.file_set": entries, "no_log": True},
        {"name": "Due", "command": "echo due: yes", "check_mode": False, "changed_when": False},
        {"name": "Same", "command": "echo", "check_mode": False, "changed_when": False},
        {
            "name": "Loop",
            "file": {"path": f"{tmp_path}/{{{{ item }}}}", "state": "directory"},
            "loop": ["", "a"],
        },
        {"debug": {"msg": ["plain", "Late. HINT: hurry."]}},
        {"set_fact": {"plan_kept": 1, "other": "hidden"}},
    ]
    python = {"ansible_python_interpreter": "{{ ansible_playbook_python }}"}
    play = {
        "hosts": "localhost",
        "connection": "local",
        "gather_facts": False,
        "vars": python,
        "tasks": tasks,
    }
    (tmp_path / "site.yml").write_text(yaml.safe_dump([play]))
    monkeypatch.setattr(run_ansible, "PLAYBOOKS", tmp_path)
    monkeypatch.chdir(tmp_path)

    records = command._check("site", [str(ROOT / "inventory/example/controller.yml")])

    assert {one["task"]: one["objects"] for one in changes.changes(records)} == {
        "Write": [str(conf), "work_mem"],
        "Secret": [],
        "Due": [],
        "Loop": ["a"],
    }
    assert (changes.facts(records), changes.notes(records)) == ({"plan_kept": 1}, ["Late. HINT: hurry."])
    assert "hidden" not in json.dumps(records) + conf.read_text()
