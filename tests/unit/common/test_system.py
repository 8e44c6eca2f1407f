"""systemctl gets the time that PostgreSQL's checkpoint takes, and no more."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from primacy_base.common.programs import TookTooLong
from primacy_base.hosts import system

pytestmark = pytest.mark.slow


def test_only_the_servers_unit_outlasts_the_limit_while_the_checkpointer_works(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "systemctl").write_text("#!/bin/sh\nsleep 5\n")
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(system, "STALLED_S", 3.0)
    busy = ("postgres: db1: checkpointer ", "-c", "while :; do :; done")

    with subprocess.Popen(busy, executable="/bin/sh") as checkpointer:
        try:
            assert system.run("systemctl", "stop", "primacy-postgresql.service").ok
            with pytest.raises(TookTooLong):
                system.run("systemctl", "stop", "pacemaker.service")
        finally:
            checkpointer.kill()
