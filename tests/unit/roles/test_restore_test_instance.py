"""A restore test's instance always ends: only an awaited restore that advances postpones that."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest
import yaml

from primacy.node import long_work

VARIABLES = Path(__file__).parents[3] / "roles/prove_backup/vars/main.yml"
# Ten minutes pass once.
PROGRAMS = {"sleep": 'mkdir "$0.once" 2>/dev/null', "shutdown": 'echo "$@"', "journalctl": 'echo "$JOURNAL"'}


@pytest.mark.parametrize(
    ("is_awaited", "journal", "shutdowns"),
    [(True, "restored 40 %", 2), (True, "", 1), (False, "restored 40 %", 1)],
)
def test_the_shutdown_is_postponed_only_for_an_awaited_restore_that_advances(
    tmp_path: Path, is_awaited: bool, journal: str, shutdowns: int
) -> None:
    launch = yaml.safe_load(VARIABLES.read_text())["prove_backup__launch"]
    (user_data,) = (one["UserData"] for one in launch.values() if isinstance(one, dict) and "UserData" in one)
    script = user_data.split("END")[1].removeprefix("'").replace("/run/", f"{tmp_path}/")
    for name, body in PROGRAMS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    if is_awaited:
        (work := tmp_path / long_work.HOME.name / "1").mkdir(parents=True)
        (work / "awaited").touch()
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "JOURNAL": journal}

    done = subprocess.run(("sh", "-c", script, "sh", "60"), env=env, capture_output=True, text=True)

    assert done.stdout.count("-P +60") == shutdowns
