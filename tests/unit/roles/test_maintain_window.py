"""In a maintenance window, a rolling step begins no host after the end, and no setting is written."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
# The window ends between the step's two tasks.
STEP = """
- ansible.builtin.copy: {dest: "{{ here }}/until", content: "1"}
- ansible.builtin.copy: {dest: "{{ here }}/{{ inventory_hostname }}.done", content: ""}
"""


@pytest.mark.playbook
def test_the_host_in_progress_is_finished_and_no_other_is_begun(tmp_path: Path) -> None:
    (tmp_path / "step/tasks").mkdir(parents=True)
    (tmp_path / "step/tasks/main.yml").write_text(STEP)
    (tmp_path / "until").write_text(str(int(time.time()) + 3600))
    (tmp_path / "failoverctl").write_text("""#!/bin/sh\necho '{"holder": "db1"}'\n""")
    (tmp_path / "failoverctl").chmod(0o755)
    variables = {
        "ansible_connection": "local",
        "ansible_become": False,
        "here": str(tmp_path),
        "ansible_python_interpreter": sys.executable,
        "primacy_node_hosts": [],
        "rolling_hosts": "all",
        "rolling_role": f"{tmp_path}/step",
        "rolling_tasks": "main",
        "rolling_stops_postgresql": False,
        "update_until": "{{ lookup('ansible.builtin.file', here ~ '/until') }}",
    }
    program = str(Path(sys.executable).with_name("ansible-playbook"))

    done = subprocess.run(
        [program, "playbooks/internal/rolling.yml", "-i", "db1,db2,db3", "-e", json.dumps(variables)],
        cwd=ROOT,
        env=os.environ
        | {"PATH": f"{tmp_path}:{os.environ['PATH']}", "ANSIBLE_INVENTORY_ENABLED": "host_list"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )

    assert done.returncode == 0, done.stdout + done.stderr
    assert [file.stem for file in tmp_path.glob("*.done")] == ["db2"]


@pytest.mark.playbook
@pytest.mark.guard
def test_an_unattended_update_writes_no_setting_that_differs(tmp_path: Path) -> None:
    (tmp_path / "postgresql.conf").write_text("work_mem = '8MB'\n")
    compare = {"import_tasks": str(ROOT / "roles/postgresql/tasks/compare_settings.yml")}
    tasks = [
        compare,
        {"assert": {"that": "postgresql__to_write == ['work_mem']"}},
        compare | {"vars": {"update_keeps_settings": True}},
        {"assert": {"that": "postgresql__to_write == []"}},
    ]
    variables = {
        "ansible_python_interpreter": sys.executable,
        "postgresql__config_dir": str(tmp_path),
        "postgresql__files": {"postgresql.conf": "work_mem = '4MB'\n"},
    }
    play = {"hosts": "all", "connection": "local", "gather_facts": False, "vars": variables, "tasks": tasks}
    (tmp_path / "play.yml").write_text(json.dumps([play]))

    done = subprocess.run(
        [Path(sys.executable).with_name("ansible-playbook"), "play.yml", "-i", "db1,"],
        cwd=tmp_path,
        env=os.environ
        | {
            "ANSIBLE_INVENTORY_ENABLED": "host_list",
            "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "playbooks/collections"),
        },
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )

    assert done.returncode == 0, done.stdout + done.stderr
