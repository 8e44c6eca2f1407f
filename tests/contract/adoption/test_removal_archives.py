"""Which of the servers that remove.yml leaves go on archiving: the role's own variables, by Ansible."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import yaml

from tests.unit.roles.programs import ROLES

GIVEN = {
    "primacy_cluster": "blue",
    "primacy_backup": True,
    "primacy_backup_window": "02:00-04:00",
    "primacy_backup_commands": {"archive": "pgbackrest archive-push %p", "restore": "pgbackrest archive-get"},
}
ASKED: dict[str, dict[str, Any]] = {
    "the whole cluster": {},
    "one standby": {"remove_hosts": ["db2"]},
    "all, without backups": {"remove_backup": "stop"},
    "an archive of its own": {
        "primacy_backup": False,
        "primacy_backup_commands": {},
        "postgresql_archive_command": "cp %p /archive/%f",
    },
    "no archive": {"primacy_backup": False, "primacy_backup_commands": {}},
}
TOLD = "{{ {'archive': remove__archive_command, 'backup': remove__backup} | to_json }}"


def test_a_removed_server_keeps_archiving_unless_the_cluster_continues_or_the_operator_opts_out(
    tmp_path: Path,
) -> None:
    files = [str(ROLES / "remove" / name) for name in ("defaults/main.yml", "vars/main.yml")]
    play = [
        {
            "hosts": "localhost",
            "gather_facts": False,
            "roles": [str(ROLES / "primacy")],
            "vars_files": files,
            "tasks": [
                {
                    "ansible.builtin.copy": {"content": TOLD, "dest": f"{tmp_path}/{number}", "mode": "0644"},
                    "vars": GIVEN | asked,
                }
                for number, asked in enumerate(ASKED.values())
            ],
        }
    ]
    (tmp_path / "play.yml").write_text(yaml.safe_dump(play))
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    python = f"ansible_python_interpreter={sys.executable}"
    done = subprocess.run(
        (playbook, "-i", "localhost,", "-c", "local", "-e", python, str(tmp_path / "play.yml")),
        cwd=tmp_path,
        env={**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(ROLES.parent / "playbooks/collections")},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout[-3000:]

    told = {name: json.loads((tmp_path / str(number)).read_text()) for number, name in enumerate(ASKED)}

    assert {name: one["archive"] for name, one in told.items()} == {
        "the whole cluster": "pgbackrest archive-push %p",
        "one standby": "",
        "all, without backups": "",
        "an archive of its own": "cp %p /archive/%f",
        "no archive": "",
    }
    backed_up = {name: one["backup"] for name, one in told.items() if one["backup"]}
    assert "statement_timeout=0" in backed_up["the whole cluster"].pop("options")
    assert backed_up == {"the whole cluster": {"stanza": "blue", "port": 5432, "window": "02:00-04:00"}}
