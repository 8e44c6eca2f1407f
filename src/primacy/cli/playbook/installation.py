"""Notices an installation that cannot work: a collection of another version, or an Ansible that crashes."""

from __future__ import annotations

import functools
import os
import platform
import sys
from pathlib import Path

from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note
from primacy_base.inventory.installation import ALREADY_COMPARED, mismatch

SITE_PACKAGES = Path(__file__).resolve().parents[3]
INSTALL_ANSIBLE = f"{sys.executable} -m pip install --upgrade 'ansible>=15,<16' 'cryptography<51'"


def find_collection() -> Path | None:
    """Return the directory of the collection that Ansible would load, or None."""
    try:
        from ansible import constants
    except Exception:  # Ansible is in another environment, or is broken, which running it will report
        return None

    search_path = list(constants.COLLECTIONS_PATHS)
    if constants.COLLECTIONS_SCAN_SYS_PATH:
        search_path += sys.path
    for entry in map(Path, search_path):
        root = entry if entry.name == "ansible_collections" else entry / "ansible_collections"
        if (collection := root / "primacy" / "primacy").is_dir():
            return collection
    return None


@functools.cache
def warn_of_other_collection() -> None:
    """Warn once if the collection differs from this package. An older one cannot notice that itself."""
    collection = find_collection()
    if collection and (warning := mismatch(SITE_PACKAGES, collection)):
        note(warning)
        os.environ[ALREADY_COMPARED] = "1"


def raise_if_ansible_crashed(output: str) -> None:
    """Raise Failure if Ansible's output is only a Python traceback: it ended before it read anything."""
    lines = output.strip().splitlines()
    if "Traceback (most recent call last):" not in lines or "[ERROR]" in output:
        return

    python = platform.python_version()
    message = f"Ansible crashes when it starts on Python {python}: {lines[-1]}"
    raise Failure(
        "AnsibleCrashed", message, f"Install a version that supports this Python: {INSTALL_ANSIBLE}"
    )
