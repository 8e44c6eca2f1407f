"""The shared state of the plugins that leave out parts of site.yml (docs/development/receipts.md).

It lives in Ansible's main process. A worker is a fork of that, so it sees the state as it was when its task
began, and answers through the journal.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from ansible_collections.primacy.primacy.src.primacy_base.receipts import calls
from ansible_collections.primacy.primacy.src.primacy_base.receipts.run import Run

COLLECTION = Path(__file__).resolve().parents[2]
Result = dict[str, Any]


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
                self.run.spoil(entry["flaw"])
            elif "written" in entry:
                self.run.take_written(entry["host"], entry["written"])
            elif "silent" in entry:
                self.run.give_up(entry["silent"])
            else:
                self.run.take_probe(entry["host"], entry["variables"], entry["differences"])


STATE = State()


def recorded(task: Any, host: str, environment: Mapping[str, object], make: Callable[[], Result]) -> Result:
    """Make a task's call, unless the probe has just done that, and add it to the running part.

    `host` is empty if the probe cannot make the call as the task does.
    """
    run, action, name = STATE.run, task.action.rpartition(".")[2], task.get_name().rpartition(" : ")[2]
    if run is None or calls.is_covered(action, task.args):
        return make()

    args, known = dict(task.args), None  # Ansible adds its own to those of a module
    with contextlib.suppress(calls.NotRepeatable):
        known = run.known_answer(host, calls.repeatable(name, action, args, environment, {}))
    is_skipped = task.check_mode and action == "host_program"
    result = make() if known is None or is_skipped else {"changed": False, **calls.UNCHANGED[action], **known}

    try:
        if not host:
            raise calls.NotRepeatable("it does not run as root on a host")
        STATE.write(host=host, call=calls.repeatable(name, action, args, environment, result))
    except calls.NotRepeatable as why:
        STATE.write(flaw=f"{name}: {why}")
    return result
