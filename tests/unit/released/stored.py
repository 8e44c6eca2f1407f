"""The records of what each release stored, and their comparison with what is read today.

Each release's own code wrote `COMMIT.json`: in simulated runs, on the lab's API, on a real PostgreSQL, or
from a value in which no field has its default. `shown` has what the release itself read from it.

`backups.tar.xz` is one repository of PostgreSQL 15, to which each release's `failoverctl backup create` has
added a named and an incremental backup, as in a cluster that was upgraded. 0.1.0 had no backups.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from tests.support.memory import MemoryLeaseStore

from rehearsal.release import VERSIONS

WRITTEN: dict[str, dict[str, Any]] = {
    commit: json.loads(Path(__file__).with_name(f"{commit}.json").read_text()) for commit in VERSIONS
}
V0_4 = WRITTEN["96dd655c"]


def each(kind: str, name: str = "") -> pytest.MarkDecorator:
    """Pass as `written` each entry of this kind, or only the named one, from every release that has it."""
    entries = {
        f"{commit} {key}": entry
        for commit, kinds in WRITTEN.items()
        for key, entry in kinds.get(kind, {}).items()
        if name in ("", key)
    }
    assert entries, f"no release wrote {kind} {name}"
    return pytest.mark.parametrize("written", entries.values(), ids=list(entries))


def leaves(value: object, path: str = "") -> dict[str, object]:
    """Flatten a JSON value, so that a later release may add fields at any depth."""
    if not isinstance(value, dict | list) or not value:
        return {path: value}
    parts = value.items() if isinstance(value, dict) else enumerate(value)
    return {at: leaf for key, part in parts for at, leaf in leaves(part, f"{path}/{key}").items()}


def lost(written: object, again: object) -> dict[str, object]:
    """Return the values of `written` that `again` lacks or has changed."""
    kept = leaves(json.loads(json.dumps(again)))
    return {path: leaf for path, leaf in leaves(written).items() if kept.get(path, ...) != leaf}


def store_with(key: str, written: dict[str, str]) -> MemoryLeaseStore:
    store = MemoryLeaseStore()
    store.put_record(key, written)
    return store


def unpacked(files: dict[str, str], root: Path) -> Path:
    """Write an entry of `directories` to `root`, with the modes that it had."""
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.parent.chmod(0o755)
        path.write_text(text)
        path.chmod(0o644)
    return root
