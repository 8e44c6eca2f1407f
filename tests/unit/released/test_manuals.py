"""Whatever the previous release's manual told people to type still works. `record.py` wrote the record."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click
import pytest
from ansible.cli.playbook import PlaybookCLI
from ansible.parsing.splitter import parse_kv
from tests.unit.released import interfaces, record

from manual import alerts, metrics
from primacy.node.ctl.topics import all_topics
from rehearsal.release import LAST

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
RECORD: dict[str, Any] = json.loads((HERE / f"{LAST}-manual.json").read_text())
# What the changelog names as removed since. No page showed these playbooks, and nothing reports these errors.
REMOVED_PLAYBOOKS = {"agents.yml", "check_inventory.yml", "learn.yml", "whole.yml"}
REMOVED_ERRORS = {
    "ConnectEndpointInTheWay",
    "EndpointTargetUnknown",
    "LockDenied",
    "ModeMissing",
    "PartialRunRefused",
    "PolicyOutdated",
    "ProfileMissing",
    "StackMissing",
    "WayOutUnknown",
}
ELIDED_KEY = "AAAAC3NzaC1lZDI1NTE5AAAAI…"  # as the manual prints it
WHOLE_KEY = "AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
# What an example's page asks for in prose, by a pattern in the example.
PREREQUISITES: dict[str, dict[str, object]] = {
    "rotate_days|primacy_secrets_parameters": {"primacy_secrets": "secrets-manager"},
    "primacy_replicas": {"primacy_backup": True},
}
# The checks with which every playbook begins, for one host per example.
CHECK_EXAMPLES = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.copy:
        dest: "{{ inventory_dir }}/../findings.json"
        content: "{{ {'problems': problems, 'unknown': unknown} | to_json }}"
      vars:
        problems: "{{ hostvars | primacy.primacy.inventory_problems(groups.examples) }}"
        unknown: "{{ hostvars | primacy.primacy.unknown_settings(groups.examples) }}"
"""


@dataclass(frozen=True)
class PlaybookRun:
    """A command line of ansible-playbook, as Ansible's own parser understands it."""

    playbook: Path
    variables: dict[str, Any]


def playbook_run(line: str) -> PlaybookRun:
    words = shlex.split(line)
    cli = PlaybookCLI(words)
    cli.init_parser()
    options = cli.parser.parse_args(words[1:])

    (named,) = options.args
    path = re.sub(r"^primacy\.primacy\.(\w+)$", r"playbooks/\1.yml", named)
    variables: dict[str, Any] = {}
    for given in options.extra_vars:
        variables |= json.loads(given) if given.startswith("{") else parse_kv(given)
    return PlaybookRun(ROOT / path, variables)


def playbook_runs() -> list[PlaybookRun]:
    return [playbook_run(line) for line in RECORD["playbook_runs"]]


def ansible_playbook(*arguments: object) -> str:
    command = [str(word) for word in (Path(sys.executable).parent / "ansible-playbook", *arguments)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=1200)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def write_inventory(directory: Path, cluster: dict[str, Any], examples: dict[str, dict[str, Any]]) -> Path:
    """Write an inventory in which each example is the variables of one host."""
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    hosts = {"all": {"hosts": {"localhost": local}}, "examples": {"hosts": dict.fromkeys(examples)}}
    files = {
        "hosts.yml": hosts,
        "group_vars/all.yml": cluster | {"primacy_secrets_dir": f"{directory}/.secrets"},
    }
    files |= {f"host_vars/{host}.yml": variables for host, variables in examples.items()}

    inventory = directory / "inventory"
    for name, content in files.items():
        (inventory / name).parent.mkdir(parents=True, exist_ok=True)
        (inventory / name).write_text(json.dumps(content, ensure_ascii=False).replace(ELIDED_KEY, WHOLE_KEY))
    return inventory


def with_prerequisites(example: dict[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for pattern, needed in PREREQUISITES.items():
        if re.search(pattern, json.dumps(example)):
            found |= needed
    return found | example


@pytest.fixture(scope="module")
def parsers() -> dict[str, click.Command]:
    return interfaces.programs(ROOT)


def test_every_command_line_is_accepted(
    parsers: dict[str, click.Command], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    interfaces.create_named_files(tmp_path)
    monkeypatch.chdir(tmp_path)

    refusals = {line: interfaces.refusal(parsers, shlex.split(line)) for line in RECORD["commands"]}

    assert refusals
    assert {line: why for line, why in refusals.items() if why} == {}


def test_every_command_option_and_choice_exists(parsers: dict[str, click.Command]) -> None:
    assert set(RECORD["options"]) - interfaces.options(parsers) == set()


@pytest.mark.parametrize("line", ["failoverctl status --json", "primacy ctl --node db2 status --json"])
def test_a_removed_option_is_noticed(
    line: str, parsers: dict[str, click.Command], monkeypatch: pytest.MonkeyPatch
) -> None:
    status = dict(interfaces.commands(parsers["failoverctl"], "failoverctl"))["failoverctl status"]
    assert not interfaces.refusal(parsers, line.split())

    monkeypatch.setattr(status, "params", [one for one in status.params if "--json" not in one.opts])

    assert interfaces.refusal(parsers, line.split())
    assert "failoverctl status --json" not in interfaces.options(parsers)


def test_every_playbook_exists() -> None:
    shipped = [ROOT / "playbooks" / name for name in set(RECORD["playbooks"]) - REMOVED_PLAYBOOKS]
    named = [run.playbook for run in playbook_runs()]

    assert [path for path in {*shipped, *named} if not path.is_file()] == []


def test_something_reads_every_extra_variable() -> None:
    """The inventory's checks find unknown names only in files, and a role's default alone has no effect."""
    readers = [*ROOT.glob("playbooks/*.yml"), *ROOT.glob("playbooks/internal/**/*.yml")]
    readers += [
        path
        for part in ("tasks", "vars", "templates", "defaults")
        for path in ROOT.glob(f"roles/*/{part}/**/*.*")
    ]
    readers += ROOT.glob("plugins/*/*.py")
    text = "\n".join(re.sub(r"(?m)^\s*#.*|-e \w+=|^\w+:", "", path.read_text()) for path in readers)

    given = {name for run in playbook_runs() for name in run.variables}

    assert given - set(re.findall(r"\w+", text)) == set()


@pytest.mark.playbook
def test_every_example_of_variables_passes_the_inventorys_checks(tmp_path: Path) -> None:
    in_files = [*RECORD["inventory"], *RECORD["variables"]]
    arguments = [run.variables for run in playbook_runs()]
    distinct = {json.dumps(one): with_prerequisites(one) for one in (*in_files, *arguments)}
    examples = {f"example{number}": one for number, one in enumerate(distinct.values())}
    cluster = dict(RECORD["inventory"][0])
    del cluster["ha_stack"]  # a reader replaces this line, and examples use both names of the setting
    inventory = write_inventory(tmp_path, cluster, examples)
    (tmp_path / "check.yml").write_text(CHECK_EXAMPLES)
    (tmp_path / "keys").mkdir()  # an example reads this file
    (tmp_path / "keys/bob.pub").write_text(f"ssh-ed25519 {WHOLE_KEY} bob@laptop\n")

    ansible_playbook("-i", inventory, tmp_path / "check.yml")

    findings = json.loads((tmp_path / "findings.json").read_text())
    # The manual gives this one only with -e, where it is not reported.
    sentences = (*findings["problems"], *findings["unknown"])
    assert [one for one in sentences if "verify_account_confirm" not in one] == []


@pytest.mark.playbook
def test_the_only_documented_tag_still_selects_tasks(tmp_path: Path) -> None:
    inventory = write_inventory(tmp_path, RECORD["inventory"][0], {})

    tasks = ansible_playbook(
        "-i", inventory, ROOT / "playbooks/restore.yml", "--list-tasks", "--tags", "plan"
    )

    assert re.search(r"TAGS: \[.*\bplan\b", tasks)


def test_status_has_every_json_field_with_its_type(status_fields: set[str]) -> None:
    assert set(RECORD["status"]) - status_fields == set()


@pytest.fixture(scope="module")
def status_fields() -> set[str]:
    return interfaces.status_fields()


@pytest.mark.parametrize(("kind", "page"), [("metrics", metrics.page), ("alerts", alerts.page)])
def test_every_metric_and_alert_is_still_reported(kind: str, page: Any) -> None:
    """The pages are built from the running code."""
    reported = set(re.findall(r"^(?:\||###) `([\w-]+)`", page(), re.MULTILINE))

    assert set(RECORD[kind]) - reported == set()


def test_explain_knows_every_error() -> None:
    explained = {topic.name for topic in all_topics()}

    assert set(RECORD["errors"]) - explained == REMOVED_ERRORS


def test_the_reference_has_every_setting() -> None:
    documented = set(
        re.findall(r"^### `(\w+)`", (ROOT / "docs/reference/settings.md").read_text(), re.MULTILINE)
    )

    assert set(RECORD["settings"]) - documented == set()


def test_every_role_exists() -> None:
    assert [role for role in RECORD["roles"] if not (ROOT / "roles" / role).is_dir()] == []


def test_the_reference_has_every_rule_and_state_of_the_agent() -> None:
    assert set(RECORD["agent_states"]) - record.reference(ROOT, "agent-states") == set()
