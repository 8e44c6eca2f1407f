"""Another release of the agent, to upgrade to."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from rehearsal.cluster import ROOT

CHANGED_VERSION = "0.999.0"


def another_release(place: Path) -> Path:
    """This repository's agent under another version."""
    for package in ("src/failover_agent", "src/primacy", "src/primacy_base"):
        shutil.copytree(ROOT / package, place / package)
    for name in ("pyproject.toml", "LICENSE", "requirements-node.lock"):
        shutil.copy(ROOT / name, place / name)
    project = place / "pyproject.toml"
    text = project.read_text()
    changed = re.sub(r'(?m)^version = ".+"$', f'version = "{CHANGED_VERSION}"', text)
    assert changed != text
    project.write_text(changed)
    return place
