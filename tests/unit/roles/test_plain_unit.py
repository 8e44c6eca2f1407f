"""What a server keeps when Primacy is removed: its unit, its archive and its backups."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
from tests.unit.roles.programs import ROLES

from primacy_base.hosts import plain_server as plain

UNIT = ROLES / "postgresql/templates/primacy-postgresql.service.j2"
OURS = UNIT.read_text().replace("{{ postgresql__library_file }}", "/lib/plugins/primacy_commit.so")
OUR_BACKUP = (ROLES / "backup/templates/failover-backup.service.j2").read_text()
DAY_S = 86400


def test_the_unit_needs_neither_gate_nor_agent_and_starts_at_boot() -> None:
    text = plain.plain_unit(OURS)

    assert "failover" not in text
    assert "ExecCondition" not in text
    assert "commit" not in text
    assert "LD_PRELOAD" not in text
    assert "WantedBy=multi-user.target" in text
    assert "Restart=on-failure" in text


def test_the_unit_keeps_its_command_mounts_user_and_restrictions() -> None:
    text = plain.plain_unit(OURS)

    assert "\nExecStart={{ postgresql__bin_dir }}/postgres -D {{ postgresql_data_dir }} -c " in text
    kept = ("RequiresMountsFor=", "User=", "NoNewPrivileges=", "OOMScoreAdjust=", "KillSignal=")
    for line in OURS.splitlines():
        if line.startswith(kept):
            assert line in text.splitlines()


def test_converting_a_unit_twice_changes_nothing() -> None:
    once = plain.plain_unit(OURS)

    assert plain.plain_unit(once) == once


def settings(tmp_path: Path, archive: dict[str, str]) -> list[str]:
    (tmp_path / "PG_VERSION").write_text("17\n")
    wish: dict[str, Any] = {"role": "primary", "standbys": "stream", "archive": archive}
    text: str = plain.Steps({**wish, "data_dir": str(tmp_path)})._settings()
    return text.splitlines()


def test_wal_archiving_continues_without_an_agent(tmp_path: Path) -> None:
    push = "pgbackrest --stanza=blue archive-push %p"

    told = settings(tmp_path, {"archive_command": push, "restore_command": "cp /archive/%f %p"})

    assert f"archive_command = '{push}'" in told
    assert "restore_command = 'cp /archive/%f %p'" in told
    assert not [line for line in told if line.startswith("archive_mode")]


def test_without_an_archive_command_archiving_is_off_and_no_wal_accumulates(tmp_path: Path) -> None:
    """Goal: an empty archive_command would fill the disk for as long as archive_mode is on."""
    told = settings(tmp_path, {"archive_command": "", "restore_command": ""})

    assert "archive_mode = 'off'" in told
    assert "archive_command = 'true'" in told


def test_the_backup_unit_keeps_its_restrictions_and_needs_no_agent() -> None:
    text = plain.backup_unit(OUR_BACKUP)

    assert "failover" not in text
    assert "agent" not in text
    assert f"ExecStart={plain.BACKUP_PROGRAM}" in text.splitlines()
    for line in OUR_BACKUP.splitlines():
        if line.startswith(("User=", "CPUWeight=", "ProtectSystem=", "ReadWritePaths=")):
            assert line in text.splitlines()


@pytest.mark.parametrize(
    ("window", "begins"), [("", "*-*-* 00/6:00:00 UTC"), ("02:00-04:00", "*-*-* 02:00:00 UTC")]
)
@pytest.mark.needs("systemd-analyze")
def test_backups_begin_when_the_window_opens_or_every_six_hours(window: str, begins: str) -> None:
    timer = plain.backup_timer(window)

    assert f"OnCalendar={begins}" in timer.splitlines()
    assert subprocess.run(("systemd-analyze", "calendar", begins), capture_output=True).returncode == 0


@pytest.mark.parametrize(
    ("recovers", "last_full_days", "fails", "made"),
    [
        ("t", None, "", []),
        ("f", None, "", ["full"]),
        ("f", 3, "", ["incr"]),
        ("f", 8, "", ["full"]),
        ("f", 3, "incr", ["incr", "full"]),
    ],
    ids=["on a standby none", "the first", "the changes", "a week later", "where the changes fail"],
)
def test_only_the_primary_is_backed_up_and_fully_when_needed(
    tmp_path: Path, recovers: str, last_full_days: int | None, fails: str, made: list[str]
) -> None:
    label = ""
    if last_full_days is not None:
        label = time.strftime("%Y%m%d-%H%M%SF", time.localtime(time.time() - last_full_days * DAY_S))
    answers = {
        "psql": f"echo {recovers}",
        "pgbackrest": f'case "$*" in *repo-ls*) echo {label} ;; *) echo "$*" >>{tmp_path}/made\n'
        f'case "$*" in *type={fails or "none"}*) exit 1 ;; esac ;; esac',
    }
    for name, text in answers.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    program = plain.backup_program(stanza="blue", port=5432, options="-c work_mem=1MB", window="")

    done = subprocess.run(
        ("sh", "-c", program), env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}, text=True
    )

    assert done.returncode == 0
    calls = (tmp_path / "made").read_text().splitlines() if (tmp_path / "made").exists() else []
    assert calls == [f"--stanza=blue --type={kind} backup" for kind in made]


def test_no_unit_is_left_that_runs_the_deleted_agents_code() -> None:
    names = {path.name.removesuffix(".j2") for path in ROLES.glob("*/*/failover-*")}
    units = {name for name in names if name.endswith((".service", ".timer", ".path"))}

    assert len(units) > 15
    assert units - {path.name for path in plain.OURS} == set()


def test_a_standby_without_data_can_be_converted_if_it_is_to_be_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(plain, "AGENT_CONFIG", tmp_path / "agent.conf")
    plain.AGENT_CONFIG.touch()
    request = {"role": "standby", "standbys": "stop", "whole": False, "archive": {}}
    steps = plain.Steps(request | {"data_dir": str(tmp_path / "missing")})

    steps._signal()

    assert "allow_alter_system" not in steps._settings()
    assert steps.changed == []
