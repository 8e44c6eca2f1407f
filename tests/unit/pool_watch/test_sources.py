"""The watch runs on hosts that have no agent, from the files that its role brings."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import yaml

ROOT = Path(__file__).parents[3]


def test_it_runs_from_the_files_that_its_role_brings_and_pythons_own(tmp_path: Path) -> None:
    sources = yaml.safe_load((ROOT / "roles/pool_watch/vars/main.yml").read_text())["pool_watch__sources"]
    for source in sources:
        (tmp_path / source).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / "src" / source, tmp_path / source)

    argv = (sys.executable, "-S", "-m", "primacy.hosts.pool_watch", "--help")
    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, env={}, timeout=60)

    assert (done.returncode, done.stderr) == (0, "")


def test_it_brings_nothing_that_is_not_used() -> None:
    sources = yaml.safe_load((ROOT / "roles/pool_watch/vars/main.yml").read_text())["pool_watch__sources"]
    own = (ROOT / "src/primacy/hosts/pool_watch").glob("*.py")

    assert {str(path.relative_to(ROOT / "src")) for path in own} <= set(sources)
