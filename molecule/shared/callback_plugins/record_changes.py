"""Ansible callback: what a scenario's converge.yml changed, and whether it stands now.

Molecule's `check` succeeds whatever a check run would change. This leaves behind, in PRIMACY_MOLECULE_DIR,
`SCENARIO.json` with what the last run of converge.yml changed, for verify.yml to judge, and `SCENARIO.stands`
once it converged, for converge_prerequisites.py. A verify.yml that succeeds ends its scenario, which is then
added to the records of `./run test` (tests/runner/times.py), so that an interrupted run need not repeat it.
"""

from __future__ import annotations

import json
import os
import time
from pathlib import Path
from typing import Any

from ansible import context
from ansible.plugins.callback import CallbackBase  # type: ignore[import-untyped]  # Ansible ships no types

DOCUMENTATION = r"""
name: record_changes
type: notification
short_description: Note what a scenario's converge.yml changed
description: [Writes one file per scenario into PRIMACY_MOLECULE_DIR.]
requirements: [enabled in configuration]
"""


class CallbackModule(CallbackBase):  # type: ignore[misc]  # Ansible ships no types
    """Collects changed tasks; writes them at the end."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "notification"
    CALLBACK_NAME = "record_changes"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        self._playbook = self._scenario = ""
        self._changed: list[str] = []

    def v2_playbook_on_start(self, playbook: Any) -> None:
        path = Path(playbook._file_name)
        self._playbook, self._scenario = path.name, path.resolve().parent.name

    def v2_runner_on_ok(self, result: Any) -> None:
        if result.is_changed():
            self._changed.append(f"{result.host.get_name()}: {result.task.get_name()}")

    def v2_playbook_on_stats(self, stats: Any) -> None:
        folder = Path(os.environ["PRIMACY_MOLECULE_DIR"])
        failed = bool(stats.failures or stats.dark)
        if self._playbook == "converge.yml":
            self._record_changes(folder, failed)
        elif self._playbook == "verify.yml" and (file := os.environ.get("PRIMACY_TEST_TIMES")):
            wall_s = time.time() - (folder / f"{self._scenario}.began").stat().st_mtime
            outcome = "failed" if failed else "passed"
            record = {"test": f"molecule/{self._scenario}", "outcome": outcome, "wall_s": wall_s, "cpu_s": 0}
            with Path(file).open("a") as records:
                records.write(json.dumps(record) + "\n")

    def _record_changes(self, folder: Path, failed: bool) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        check = bool(context.CLIARGS["check"])
        if not (began := folder / f"{self._scenario}.began").exists():
            began.touch()
        said = {"check": check, "failed": failed, "changed": self._changed}
        (folder / f"{self._scenario}.json").write_text(json.dumps(said))
        if not check and not failed:
            (folder / f"{self._scenario}.stands").touch()
