"""Programs reach a host that has nothing of ours: inside the module `host_program`, or as a copy."""

from __future__ import annotations

import ast
import importlib
import json
import os
import re
import runpy
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from tests.unit.roles.programs import ROLES, copy_program

from primacy_base.common.errors import Failure
from primacy_base.hosts import healthy, system

ROOT = ROLES.parent
MODULE = ROOT / "plugins/module_utils/host_program.py"
PROGRAMS = runpy.run_path(str(MODULE))["PROGRAMS"]
YAML_FILES = (
    *ROLES.glob("*/*/*.yml"),
    *ROOT.glob("playbooks/*.yml"),
    *ROOT.glob("playbooks/internal/**/*.yml"),
)


def test_shared_code_imports_itself_relatively_so_that_ansible_and_the_copy_find_it() -> None:
    sources = (
        path for name in ("common", "hosts") for path in (ROOT / "src/primacy_base" / name).rglob("*.py")
    )

    assert [path for path in sources if re.search(r"(?m)^ *(from|import) primacy\b", path.read_text())] == []


def test_the_tasks_call_exactly_the_programs_that_the_module_has() -> None:
    tasks = "".join(path.read_text() for path in YAML_FILES)

    assert set(re.findall(r"host_program:\s+name: (\w+)", tasks)) == PROGRAMS.keys()


def test_every_program_exists_and_is_sent_with_the_module() -> None:
    imports = (node for node in ast.walk(ast.parse(MODULE.read_text())) if isinstance(node, ast.ImportFrom))
    sent = {f"{node.module}.{alias.name}" for node in imports for alias in node.names}

    for module, function in PROGRAMS.values():
        assert f"primacy_base.hosts.{module}" in sent
        assert callable(getattr(importlib.import_module(f"primacy_base.hosts.{module}"), function))


@pytest.mark.parametrize(
    ("program", "args", "output"),
    [
        ("pool_watch.__main__", ["--help"], "usage: failover-pool-watch"),
        ("update.pending", ["--help"], "what is due"),
        ("switch_version", [".", "switch"], "UpgradeRefused: no upgrade is prepared"),
    ],
)
def test_a_copy_runs_with_the_standard_library_alone(
    program: str, args: list[str], output: str, tmp_path: Path
) -> None:
    argv = (sys.executable, "-I", "-S", copy_program(program, tmp_path / "program.py"), *args)

    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, env={}, timeout=60)

    assert output in done.stdout + done.stderr


def test_a_copy_includes_lazily_imported_modules_and_no_other_program(tmp_path: Path) -> None:
    copy_program("pool_watch.__main__", tmp_path / "watch.py")

    names = {path.name for path in tmp_path.rglob("*.py")}
    assert "login.py" in names
    assert not names & {"healthy.py", "pending.py", "psql.py"}


def status(state: str, epoch: int = 3, job: str = "") -> dict[str, Any]:
    return {"epoch": epoch, "members": [{"name": "db1", "state": state, "job": job}]}


@pytest.mark.parametrize(
    ("before", "after", "is_back"),
    [
        ("running", status("running"), True),
        ("streaming", status("not streaming"), False),
        ("stopped", status("absent"), True),
        ("stopped", None, False),
        ("running", status("stopped", epoch=4), True),  # the role reports LeaseMoved
    ],
)
def test_a_restarted_agent_must_return_to_its_state(
    before: str, after: dict[str, Any] | None, is_back: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(healthy, "agent_status", lambda: after)

    if is_back:
        assert healthy.wait_restarted("db1", before, 3, timeout_s=0) == after
    else:
        with pytest.raises(Failure, match="AgentNotBack"):
            healthy.wait_restarted("db1", before, 3, timeout_s=0)


def test_an_agent_that_clones_is_not_restarted(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = iter((status("clone 40 %", job="clone"), status("streaming")))
    monkeypatch.setattr(healthy, "agent_status", lambda: next(answers))

    with pytest.raises(Failure, match="AgentStillBusy"):
        healthy.wait_idle("db1", timeout_s=0)
    healthy.wait_idle("db1", timeout_s=0)


@pytest.mark.playbook
def test_the_module_times_out_on_a_read_that_blocks(tmp_path: Path) -> None:
    (tmp_path / "etc/failover-agent").mkdir(parents=True)
    os.mkfifo(tmp_path / "etc/failover-agent/agent.yml")
    task = {"name": "read_node", "timeout_s": 0.5, "arguments": {"root": str(tmp_path), "encodings": []}}
    ansible = (sys.executable, "-m", "ansible.cli.adhoc", "-i", "localhost,", "-c", "local", "localhost")

    done = subprocess.run(
        (*ansible, "-m", "primacy.primacy.host_program", "-a", json.dumps(task)),
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=120,
    )

    assert "HostProgramFailed: read_node took longer than 0.5 s." in done.stdout


def test_programs_get_the_operators_name_and_nothing_else(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SUDO_USER", "alice")
    monkeypatch.setenv("PGHOST", "elsewhere")

    assert system.run("printenv", "SUDO_USER", "PGHOST").out == "alice\n"


def test_tasks_call_our_modules_by_their_full_names() -> None:
    """A short name fails only once its file is included, and its calls would reach no receipt."""
    modules = "|".join(path.stem for path in ROOT.glob("plugins/modules/*.py"))

    assert [file for file in YAML_FILES if re.search(rf"(?m)^[ -]*({modules}):", file.read_text())] == []
