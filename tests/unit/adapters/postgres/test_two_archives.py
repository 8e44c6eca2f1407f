"""Asked before a rewind or a clone, a pair's restore_command tells a failing archive from a missing file."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from failover_agent.adapters.archive import FOR_REWIND
from primacy_base.inventory.derived import backup_commands

RESTORE = "from failover_agent.adapters.archive import restore, sys; sys.exit(restore('', '', sys.argv[1]))"


@pytest.mark.parametrize(("own", "partners", "status"), [(49, 1, 49), (1, 49, 49), (1, 1, 1), (49, 0, 0)])
def test_a_file_is_missing_only_if_both_say_so(tmp_path: Path, own: int, partners: int, status: int) -> None:
    pgbackrest = tmp_path / "pgbackrest"
    pgbackrest.write_text(f'#!/bin/sh\ncase "$1" in --config=*) exit {partners};; esac\nexit {own}\n')
    pgbackrest.chmod(0o755)
    command = backup_commands("shop", {"stanza": "other"})["restore"]
    env = {**os.environ, FOR_REWIND: "1", "PATH": f"{tmp_path}:{os.environ['PATH']}"}

    done = subprocess.run((sys.executable, "-c", RESTORE, command), env=env, check=False)

    assert done.returncode == status
