"""The files that the role `postgresql` writes for a server, made by Ansible from its own templates."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.support.postgres_versions import build_settings
from tests.unit.roles.programs import ROLES, SHARED_DEFAULTS

TEMPLATES = ("postgresql.conf", "pg_hba.conf", "pg_ident.conf")
PLAY = """
- hosts: localhost
  gather_facts: false
  vars_files: {vars_files}
  tasks:
    - ansible.builtin.copy:
        dest: "{{{{ place }}}}/rendered.json"
        mode: "0644"
        content: |
          {{% set all = {{}} %}}{{% for version in versions %}}{{% for name in templates %}}
          {{% set there = place ~ '/' ~ version %}}
          {{% set here = {{'postgresql_version': version, 'postgresql__config_dir': there}} %}}
          {{% set text = lookup('ansible.builtin.template', role ~ name ~ '.j2', template_vars=here) %}}
          {{% set _ = all.update({{version ~ '/' ~ name: text}}) %}}
          {{% endfor %}}{{% endfor %}}{{{{ all | to_json }}}}
"""
GIVEN = {
    "primacy_private_ip": "10.9.0.1",
    "primacy_members": [{"name": "db1", "address": "10.9.0.1"}, {"name": "db2", "address": "10.9.0.2"}],
    "primacy_vpc_cidr": "10.9.0.0/16",
    "primacy_pair": {},
    "primacy_pooler": "pgpool",
    "primacy_pooler_addresses": ["10.9.0.3"],
    "primacy_pool_watch_roles": [],
    "primacy_roles_in_rules": "{{ postgresql_roles }}",
    "primacy_audit": False,
    "primacy_replication_auth": "password",
    "postgresql_archive_command": "test ! -f '/archive/%f' && cp %p /archive/%f",
    "postgresql_restore_command": "cp /archive/%f %p",
    "primacy_backup_commands": {},
    "postgresql_settings": {"work_mem": "8MB", **build_settings()},
    "postgresql_roles": [{"name": "backup", "password_file": "backup", "attributes": "REPLICATION"}],
    "postgresql_hba_entries": [{"database": "replication", "user": "backup", "address": "127.0.0.1/32"}],
}


def render(place: Path, versions: Sequence[int], **inventory: Any) -> subprocess.CompletedProcess[str]:
    """A folder for each version in `place`; an inventory that is refused leaves them empty."""
    role = ROLES / "postgresql"
    files = (SHARED_DEFAULTS, role / "defaults/main.yml", role / "vars/main.yml", place / "given.json")
    vars_files = [str(file) for file in files]
    for version in versions:
        (place / str(version)).mkdir(exist_ok=True)
    asked = {"versions": list(versions), "templates": TEMPLATES, "role": f"{role}/templates/"}
    places = {"place": str(place), "primacy_secrets_dir": str(place)}
    (place / "given.json").write_text(json.dumps(GIVEN | asked | places | inventory))
    (place / "play.yml").write_text(PLAY.format(vars_files=vars_files))
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    python = f"ansible_python_interpreter={sys.executable}"
    done = subprocess.run(
        (playbook, "-i", "localhost,", "-c", "local", "-e", python, str(place / "play.yml")),
        cwd=place,
        env={**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(ROLES.parent / "playbooks/collections")},
        capture_output=True,
        text=True,
    )
    if done.returncode == 0:
        found = json.loads((place / "rendered.json").read_text())
        for name in (f"{version}/{template}" for version in versions for template in TEMPLATES):
            (place / name).write_text(found[name])  # is not there if something in it is undefined
    return done
