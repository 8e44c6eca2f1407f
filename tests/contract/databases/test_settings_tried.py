"""Before a node gets new settings, PostgreSQL has started with them: a file that it refuses replaces none."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primacy_base.hosts import try_server
from tests.contract.postgres_nodes import newest_bin_dir
from tests.contract.role_files import GIVEN, TEMPLATES, render
from tests.support.certificates import Authority
from tests.support.postgres_versions import build_settings, major_version
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.needs("root")

NOWHERE = "/nowhere/postgresql"
VERSION = major_version(newest_bin_dir())
TYPED = {
    "postgresql_hba_entries": [
        {"database": "my db", "user": "o'brien, 100%", "address": "10.99.0.0/16"},
        {"database": "all", "user": "all", "address": "worker1.example.org"},
        {"type": "hostnossl", "database": "all", "user": "all", "address": "all", "method": "reject"},
    ],
    "postgresql_settings": {
        "shared_preload_libraries": ["pg_stat_statements", "auto_explain"],
        "search_path": ["$user", "My Schema"],
        "myapp.pattern": r"^\d+\s",
        "jit": False,
        **build_settings(),
    },
    "postgresql_shared_buffers": "64 MB",
    "postgresql_archive_command": r"cp %p /archive/my\ files/%f",
}


@pytest.fixture(scope="module")
def files() -> Iterator[dict[str, str]]:
    """The role's files for the version that is here."""
    with tempfile.TemporaryDirectory(prefix="pg-tried-") as name:
        place = Path(name)
        place.chmod(0o755)
        done = render(place, [VERSION], **TYPED)
        assert done.returncode == 0, done.stdout[-3000:]
        Authority(place).certificate("server", "10.9.0.1")
        (place / "server.key").chmod(0o640)
        subprocess.run(("chgrp", "postgres", place / "server.key"), check=True)
        texts = {name: (place / str(VERSION) / name).read_text() for name in TEMPLATES}
        texts["postgresql.conf"] = texts["postgresql.conf"].replace("/etc/primacy/tls/", f"{place}/")
        yield {name: text.replace(f"{place}/{VERSION}", NOWHERE) for name, text in texts.items()}


def tried(files: dict[str, str], config_dir: str = NOWHERE, **arguments: Any) -> list[str]:
    defaults = {"bin_dir": str(newest_bin_dir()), "writable_paths": []}
    return try_server.problems(config_dir=config_dir, files=files, **defaults | arguments)


def with_setting(files: dict[str, str], line: str) -> dict[str, str]:
    return {**files, "postgresql.conf": f"{files['postgresql.conf']}\n{line}\n"}


def test_a_server_starts_with_names_lists_and_values_as_people_type_them(files: dict[str, str]) -> None:
    assert tried(files) == []


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("shared_preload_libraries = 'pg_stat_statements, pg_cronn'", "pg_cronn"),
        ("session_preload_libraries = 'auto_explian'", "auto_explian"),
        ("work_memm = 8MB", "did you mean work_mem?"),
        ("work_mem = 8mb", "Valid units"),
    ],
)
def test_a_setting_that_stops_a_server_or_its_sessions_is_named(
    files: dict[str, str], line: str, named: str
) -> None:
    assert named in " ".join(tried(with_setting(files, line)))


def test_a_line_that_cannot_be_parsed_is_shown(files: dict[str, str]) -> None:
    wrong = {**files, "pg_hba.conf": files["pg_hba.conf"] + "hostssl  my db  app  10.1.0.0/16  scram\n"}

    (problem,) = tried(wrong)

    assert "'hostssl my db app 10.1.0.0/16 scram' of pg_hba.conf" in problem


def test_installed_settings_are_not_tried_again_but_their_directories_are_checked(
    files: dict[str, str], tmp_path: Path
) -> None:
    wrong = with_setting(files, "work_memm = 8MB")
    for name, text in wrong.items():
        (tmp_path / name).write_text(text)

    assert tried(wrong, str(tmp_path)) == []
    (problem,) = tried(wrong, str(tmp_path), writable_paths=["/", "/no/archive"])
    assert "/no/archive" in problem


PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: postgresql, tasks_from: settings}
"""


def converge(place: Path, **inventory: Any) -> subprocess.CompletedProcess[str]:
    """The role's own tasks on this machine, which write to a folder of the test."""
    wish = {
        **GIVEN,
        "primacy_secrets_dir": str(place),
        "postgresql_version": VERSION,
        "postgresql__bin_dir": str(newest_bin_dir()),
        "postgresql__config_dir": str(place / "postgresql"),
        **inventory,
        # There are no certificates here.
        "postgresql_settings": {"ssl": False, **build_settings(), **inventory.get("postgresql_settings", {})},
    }
    (place / "wish.json").write_text(json.dumps(wish))
    (place / "play.yml").write_text(PLAY)
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    argv = (playbook, "-i", "localhost,", "-c", "local", "-e", f"@{place}/wish.json", str(place / "play.yml"))
    env = {**os.environ, "ANSIBLE_ROLES_PATH": str(ROLES)}
    return subprocess.run(argv, cwd=ROLES.parent, env=env, capture_output=True, text=True)


def test_settings_that_postgresql_refuses_replace_none(tmp_path: Path) -> None:
    good = converge(tmp_path)
    assert good.returncode == 0, good.stdout[-3000:]
    before = {name: (tmp_path / "postgresql" / name).read_text() for name in TEMPLATES}

    refused = converge(tmp_path, postgresql_settings={"shared_preload_libraries": ["pg_cronn"]})

    assert refused.returncode != 0
    assert "SettingsRefused: " in refused.stdout
    assert "pg_cronn" in refused.stdout
    assert {name: (tmp_path / "postgresql" / name).read_text() for name in TEMPLATES} == before
