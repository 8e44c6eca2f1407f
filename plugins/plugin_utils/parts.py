"""What the plugins that leave out parts of site.yml share (docs/development/receipts.md).

It lives in Ansible's main process. A worker is a fork of that, so it sees the state as it was when its task
began, and answers through the journal.
"""

from __future__ import annotations

import fcntl
import json
import os
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from ansible_collections.primacy.primacy.src.primacy_base.receipts import calls
from ansible_collections.primacy.primacy.src.primacy_base.receipts.run import Run

COLLECTION = Path(__file__).resolve().parents[2]


@dataclass(slots=True)
class State:
    journal: IO[bytes] | None = None  # only with the callback `receipts`, without which every part runs
    run: Run | None = None  # from the start of the first part to the end of the last
    last_run: Run | None = None  # also afterwards
    fact_names: set[str] = field(default_factory=set)
    own_templates: dict[str, object] = field(default_factory=dict)  # the variables of the role primacy

    def open_journal(self) -> None:
        """It has secrets, so it has no name. Workers append to it at the same time."""
        self.journal = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
        fcntl.fcntl(self.journal, fcntl.F_SETFL, os.O_APPEND)

    def write(self, **entry: object) -> None:
        """In a worker."""
        assert self.journal is not None, "a run has one"
        self.journal.write(f"{json.dumps(entry)}\n".encode())

    def read_journal(self) -> None:
        """In the main process, between two tasks."""
        assert self.journal is not None, "a run has one"
        assert self.run is not None, "only then do workers write"
        self.journal.seek(0)
        entries = [json.loads(line) for line in self.journal.read().splitlines()]
        self.journal.truncate(0)

        for entry in entries:
            if "call" in entry:
                self.run.part.work.add(entry["host"], entry["call"])
            elif "flaw" in entry:
                self.run.spoil(entry["flaw"], may_have_changed=entry["may_have_changed"])
            elif "written" in entry:
                self.run.take_written(entry["host"], entry["written"])
            elif "silent" in entry:
                self.run.give_up(entry["silent"])
            else:
                self.run.take_probe(entry["host"], entry["variables"], entry["differences"])


STATE = State()


def record(task: Any, host: str, environment: Mapping[str, object], result: Mapping[str, Any]) -> None:
    """Add a call to the running part. `host` is empty if the probe cannot make the call as the task did."""
    action = task.action.rpartition(".")[2]
    if STATE.run is None or not STATE.run.is_real or calls.is_covered(action, task.args):
        return

    name = task.get_name().rpartition(" : ")[2]
    try:
        if not host:
            raise calls.NotRepeatable("it does not run as root on a host")
        STATE.write(host=host, call=calls.repeatable(name, action, task.args, environment, result))
    except calls.NotRepeatable as why:
        STATE.write(flaw=f"{name}: {why}", may_have_changed=True)
