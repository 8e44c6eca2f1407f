"""Where the roles are, and the programs that they send to hosts."""

import runpy
from pathlib import Path

from tests.support.plays import load_collection

ROLES = Path(__file__).resolve().parents[3] / "roles"
SHARED_DEFAULTS = ROLES / "primacy/defaults/main/settings.yml"


def copy_program(program: str, launcher: Path) -> Path:
    """Install a program of `primacy_base.hosts` as the roles do for units, and return its script."""
    load_collection()
    entries = runpy.run_path(str(ROLES.parent / "plugins/filter/host_programs.py"))["host_program_files"]
    for entry in entries(program, str(launcher)):
        if "content" in entry:
            Path(entry["path"]).write_text(entry["content"])
        else:
            Path(entry["path"]).mkdir(exist_ok=True)
    return launcher
