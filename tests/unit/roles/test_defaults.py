"""Each default is written once, and the roles that share a setting agree on its value."""

import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from tests.unit.roles.programs import ROLES, SHARED_DEFAULTS

from primacy_base.inventory import defaults

ROOT = ROLES.parent
DERIVED = ROLES / "primacy/defaults/main/derived.yml"
FILES = {path: yaml.load(path.read_text(), yaml.CSafeLoader) for path in ROLES.glob("*/defaults/**/*.yml")}
DEFAULTS = {name: value for path in FILES if path != DERIVED for name, value in FILES[path].items()}
SHARED = FILES[SHARED_DEFAULTS]
EMPTY = {"''": "", '""': "", "[]": [], "{}": {}, "false": False, "0": 0}
FALLBACKS = (
    re.compile(r"(\w+)(?:'\])?\s*\|\s*(?:default|d)\(((?:[^()]|\([^()]*\))*)\)"),
    re.compile(r"attribute='(\w+)', default=([^)]*)\)"),
)
PYTHON_FALLBACK = re.compile(r"""\.get\("(\w+)"(?:, |\) or )("[^"]+"|[1-9]\d*|True)""")


def repeated_defaults(text: str) -> Iterator[str]:
    """Yield the variables whose fallback in `text` is a second default.

    An empty fallback means "not set". It may replace null, or stand for a default that is empty too.
    """
    for name, arguments in (found for pattern in FALLBACKS for found in pattern.findall(text)):
        if name not in DEFAULTS or arguments == f"primacy_defaults.{name}":
            continue

        fallback = arguments.removesuffix(", true")
        replaces_null = fallback != arguments
        is_computed_by_one_role = name not in SHARED and "{{" in str(DEFAULTS[name])
        may_be_empty = replaces_null or is_computed_by_one_role or EMPTY.get(fallback) == DEFAULTS[name]
        means_not_set = fallback in EMPTY and may_be_empty
        is_another_variable = name not in SHARED and re.match(r"[a-z]+_", fallback)
        if not (means_not_set or is_another_variable):
            yield name


def ansible_files() -> Iterator[Path]:
    for pattern in ("roles/**/*.yml", "roles/**/*.j2", "playbooks/*.yml", "playbooks/internal/**/*.yml"):
        yield from (path for path in ROOT.glob(pattern) if "group_vars" not in path.parts)


def test_no_variable_has_a_default_in_two_roles() -> None:
    counts = Counter(name for values in FILES.values() for name in values)

    assert [name for name, count in counts.items() if count > 1] == []


def test_no_role_or_playbook_repeats_a_default() -> None:
    """Use the variable alone, or `x | default(primacy_defaults.x)` where no role's defaults are visible."""
    found = [(str(path), name) for path in ansible_files() for name in repeated_defaults(path.read_text())]

    assert found == []


@pytest.mark.parametrize(
    ("text", "is_repeated"),
    [
        ("postgresql_port | default(5432)", True),
        ("postgresql_port|d(5432)", True),
        ("hostvars[node]['postgresql_port'] | default(5432, true)", True),
        ("map(attribute='postgresql_port', default=5432)", True),
        ("postgresql_data_dir\n  | default('/srv/postgresql/' ~ (postgresql_version) ~ '/main')", True),
        ("postgresql_roles | default([])", True),
        ("primacy_secrets | default('')", True),
        ("postgresql_port | default(primacy_defaults.primacy_pool_port)", True),
        ("postgresql_port | default(primacy_defaults.postgresql_port)", False),
        ("postgresql_roles | default([], true)", False),
        ("restore_cluster | default('')", False),
        ("item.port | default(postgresql_port)", False),
    ],
)
def test_the_check_tells_a_second_default_from_a_missing_value(text: str, is_repeated: bool) -> None:
    assert any(repeated_defaults(text)) is is_repeated


def test_a_fallback_outside_the_roles_names_a_default_that_exists() -> None:
    text = "".join(path.read_text() for path in ansible_files())

    assert set(re.findall(r"primacy_defaults\.(\w+)", text)) <= set(defaults.literals())


def test_no_role_or_playbook_spells_out_a_default_path() -> None:
    paths = re.compile(rf"(?m)^[^#\n]*({SHARED['postgresql_data_mount']}|/usr/lib/postgresql/)")

    assert [path for path in ansible_files() if paths.search(path.read_text())] == [SHARED_DEFAULTS]


def test_no_python_on_the_controller_repeats_a_default() -> None:
    """Use `primacy_base.inventory.defaults`."""
    tops = (
        "plugins/filter",
        "plugins/action",
        "src/primacy/cli",
        "src/primacy/controller",
        "src/primacy_base/inventory",
    )
    found = [
        (str(path), name)
        for top in tops
        for path in (ROOT / top).rglob("*.py")
        for name, _ in PYTHON_FALLBACK.findall(path.read_text())
        if name in DEFAULTS
    ]

    assert found == []


def test_every_role_that_reads_a_shared_default_depends_on_the_role_that_has_it() -> None:
    shared = re.compile(rf"\b({'|'.join(SHARED)})\b")
    readers = {
        path.relative_to(ROLES).parts[0]
        for path in ansible_files()
        if path.is_relative_to(ROLES) and shared.search(path.read_text())
    }

    for role in readers - {"primacy", "settings"}:  # which only describes them
        meta = yaml.safe_load((ROLES / role / "meta/main.yml").read_text())
        assert {"role": "primacy"} in meta["dependencies"], role


def expressions_outside_roles(tasks: list[dict[str, Any]]) -> Iterator[str]:
    """Yield the conditions and templates that are evaluated without an included role's defaults."""
    for task in tasks:
        yield str(task.get("when", ""))
        yield str(task.get("loop", ""))
        if "block" in task:
            yield from expressions_outside_roles(task["block"] + task.get("rescue", []))
        elif "ansible.builtin.include_role" not in task:
            yield from re.findall("{{.*?}}", str(task))


def test_a_play_that_reads_a_shared_default_has_a_role() -> None:
    without_fallback = re.compile(rf"(?<![\w.'])({'|'.join(SHARED)})\b(?![\w.]* \| default\()")
    found = []
    for path in (*ROOT.glob("playbooks/*.yml"), *ROOT.glob("playbooks/internal/*.yml")):
        for play in yaml.load(path.read_text(), yaml.CSafeLoader):
            tasks = play.get("pre_tasks", []) + play.get("tasks", [])
            if "roles" not in play and "import_role" not in str(tasks):
                names = without_fallback.findall(" ".join(expressions_outside_roles(tasks)))
                found += [(path.name, play["name"], name) for name in names]

    assert found == []


DATA_DIRS = {
    **dict.fromkeys(("backup", "failover_agent", "postgresql", "remove"), "postgresql_data_dir"),
    "adopt": "adopt__path",
    "restore": "restore__request.data_dir",
    "upgrade": "upgrade__data_dir",
}
HOSTS: dict[str, dict[str, Any]] = {
    "plain": {},
    "mount": {"postgresql_data_mount": "/data", "postgresql_version": 16},
    "directory": {"postgresql_data_mount": "/data", "postgresql_data_dir": "/data/pg"},
}


@pytest.mark.playbook
def test_each_role_alone_in_a_play_finds_the_inventorys_data_directory(tmp_path: Path) -> None:
    plays = [
        {
            "hosts": "all",
            "gather_facts": False,
            "roles": [{"role": role, "tags": ["never"]}],
            "tasks": [{"set_fact": {f"of_{role}": f"{{{{ {variable} }}}}"}}],
        }
        for role, variable in DATA_DIRS.items()
    ]
    found = "{" + ", ".join(f"'{role}': of_{role}" for role in DATA_DIRS) + "}"
    write = {"content": f"{{{{ {found} | to_json }}}}", "dest": f"{tmp_path}/{{{{ inventory_hostname }}}}"}
    plays.append({"hosts": "all", "gather_facts": False, "tasks": [{"copy": write}]})
    (tmp_path / "play.yml").write_text(yaml.safe_dump(plays))
    (tmp_path / "hosts.yml").write_text(yaml.safe_dump({"all": {"hosts": HOSTS}}))

    playbook = Path(sys.executable).parent / "ansible-playbook"
    options = ("-clocal", f"-eansible_python_interpreter={sys.executable}", "--skip-tags=always")
    done = subprocess.run(
        (playbook, "-i", tmp_path / "hosts.yml", *options, tmp_path / "play.yml"),
        cwd=ROOT,
        capture_output=True,
        text=True,
    )

    assert done.returncode == 0, done.stdout + done.stderr
    standard = dict.fromkeys(DATA_DIRS, "/srv/postgresql/17/main")
    assert {host: json.loads((tmp_path / host).read_text()) for host in HOSTS} == {
        "plain": standard,
        "mount": dict.fromkeys(DATA_DIRS, "/data/16/main"),
        "directory": dict.fromkeys(DATA_DIRS, "/data/pg"),
    }
