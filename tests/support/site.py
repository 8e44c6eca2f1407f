"""The manual, built as a site."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def built_in(place: Path) -> Path:
    """Build a copy of the manual, because Zensical writes only beside its sources. A warning fails."""
    shutil.copytree(ROOT / "docs", place / "docs")
    shutil.copy(ROOT / "mkdocs.yml", place)

    build = (sys.executable, "-m", "zensical", "build", "--strict")
    done = subprocess.run(build, cwd=place, capture_output=True, text=True)

    assert done.returncode == 0, done.stdout + done.stderr
    return place / "build/site"
