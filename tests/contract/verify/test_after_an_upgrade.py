"""The last step of upgrade_postgresql.yml, with a script in place of failoverctl."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.node_jobs import install_work, play
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("status", "error"), [(3, "DataDiffers"), (1, "UpgradeUnfinished")])
def test_only_equal_data_passes_and_the_progress_is_shown(tmp_path: Path, status: int, error: str) -> None:
    script = f'echo "$*" >{tmp_path}/words; echo "comparing: 5 %" >&2; echo result; exit {status}'
    (tmp_path / "failoverctl").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "failoverctl").chmod(0o755)
    install_work(tmp_path)

    done = play(
        tmp_path,
        {"ansible.builtin.include_tasks": str(ROLES / "upgrade/tasks/verify_data.yml")},
        upgrade__serving=["db1", "db3", "db2"],
        upgrade__version=17,
        upgrade_verify_max_rate=400,
    )

    assert (done.returncode, error in done.stdout) == (2, True), done.stdout
    assert "--max-rate 400 --node db2 --node db3" in (tmp_path / "words").read_text()
    assert "db1: comparing: 5 %" in done.stdout
