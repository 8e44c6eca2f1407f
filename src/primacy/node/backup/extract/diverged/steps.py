"""The steps of `primacy extract --diverged`: find and plan as root on a node, dump on the instance."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from failover_agent import config
from failover_agent.errors import BackupsOff
from primacy.node.backup import settings
from primacy.node.backup.extract import dump, spelling
from primacy.node.backup.extract.diverged import last_state
from primacy.node.backup.extract.diverged.kept import KeptWal
from primacy.node.backup.extract.files import ARCHIVE, DEPENDENTS, SCRIPT, fork_schema
from primacy.node.backup.extract.request import Request
from primacy_base.common.errors import Failure

FORK_SCRIPT = "fork.sql.gz"


def own_directories() -> list[Path]:
    """Return the directories in this node's diverged/. Raises ConfigRefused."""
    return sorted((config.load(config.DEFAULT_PATH).postgres.data_dir.parent / "diverged").glob("*"))


def find(directories: Iterable[Path]) -> dict[str, Any]:
    """Describe the directories that are complete, by their IDs."""
    found = {}
    for directory in directories:
        with contextlib.suppress(OSError, ValueError, KeyError):
            kept = KeptWal.read(directory)
            found[directory.name] = {"directory": str(directory), "bytes": kept.end - kept.fork}
    return {"kept": found}


def plan(directory: str, names: Mapping[str, Any]) -> dict[str, Any]:
    """Raises AgentError."""
    try:
        kept = KeptWal.read(Path(directory))
        try:
            own = settings.load()
        except BackupsOff:
            remedy = "For the next time, set primacy_backup: true."
            raise last_state.refused(kept, "the cluster has no backups", remedy) from None
        planned = last_state.plan(own, kept)
    except OSError as error:
        hint = "Put the file back, or name another ID of `primacy history`."
        raise Failure("RestoreRefused", f"{directory} is incomplete: {error}", hint) from error
    return planned | {"doubts": [], "existing": spelling.existing(own, names["database"], names["tables"])}


def dump_with_fork(request: Request) -> dict[str, Any]:
    """Dump the last state. With `as_schema`, the script also loads the same tables as they were at the fork.

    Only those tell a lost insert from a row that was deleted since, or a reused key from an updated row.
    """
    copies = _write_fork_script(request) if request.as_schema and request.fork_target else []
    dumped = dump.run(request)

    script = Path(request.directory, SCRIPT)
    if copies and script.exists():
        with script.open("ab") as both, Path(request.directory, FORK_SCRIPT).open("rb") as of_fork:
            shutil.copyfileobj(of_fork, both)  # consecutive gzip files are one file
        dumped["files"][SCRIPT] = dump.described(script)
        dumped["undo"]["notes"]["copies"] += copies
    return dumped


def _write_fork_script(request: Request) -> list[str]:
    """Return the names of its copies. There are none if all that was named is newer than the fork."""
    assert request.fork_target, "checked by the caller"
    print("restoring the state at the fork first", flush=True)
    schema = fork_schema(request.as_schema)
    at_fork = replace(
        request, target=request.fork_target, as_schema=schema, rehearses=False, skips_missing=True
    )
    try:
        undo = dump.run(at_fork)["undo"]
    except Failure as failure:
        if failure.name != "NotFoundAtTarget":
            raise
        undo = {"error": failure.message}

    for name in (ARCHIVE, DEPENDENTS):
        Path(request.directory, name).unlink(missing_ok=True)
    script = Path(request.directory, SCRIPT)
    if not script.exists():
        print(f"WARNING: there will be no schema {schema}: {undo['error']}", flush=True)
        return []
    script.rename(script.with_name(FORK_SCRIPT))
    return list(undo["notes"]["copies"])
