"""Run the sessions, record their operations, and tell what they have seen so far."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from typing import IO

from rehearsal.clients.program import Client
from rehearsal.list_append import sessions
from rehearsal.list_append.application import Application
from rehearsal.list_append.history import Operation


def sessions_for(application: Application, wanted: Sequence[str]) -> list[str]:
    """Return those of `wanted` that the cluster can serve, and one session for each node."""
    names = [name for name in wanted if sessions.KINDS[name].via in application.services]
    if "two-phase" in names and application.sql("show max_prepared_transactions") == "0":
        names.remove("two-phase")
    return [*names, *sorted(application.cluster.nodes())]


class Sessions(Client):
    def __init__(self, application: Application, names: Sequence[str], file: IO[str]) -> None:
        parameters = {name: application.parameters(sessions.kind_of(name).via, name) for name in names}
        command = application.command(sys.executable, "-m", sessions.__name__, json.dumps(parameters))
        super().__init__(sessions.__name__, command, self._record, hint="Read its standard error above.")
        self.names = names
        self.operations: list[Operation] = []
        self.last_commit: Operation | None = None  # of those that name their node
        self._last: dict[str, Operation] = {}  # by session, as are the next two
        self._last_success: dict[str, Operation] = {}
        self._last_read: dict[str, Operation] = {}
        self._file = file

    def _record(self, line: str) -> None:
        self._file.write(line)
        fields = json.loads(line)
        lists = {int(key): elements for key, elements in fields.pop("lists", {}).items()}
        operation = Operation(**fields, lists=lists)

        self.operations.append(operation)
        self._last[operation.session] = operation
        if not operation.error:
            self._last_success[operation.session] = operation
        if not operation.error and operation.kind == "read":
            self._last_read[operation.session] = operation
        if operation.is_commit and operation.node:
            self.last_commit = operation

    def primary(self) -> str:
        """Return the node that acknowledged the last commit."""
        assert self.last_commit, "a run begins once every session has succeeded"
        return self.last_commit.node

    def failing_since(self, moment: float) -> list[str]:
        """Return the sessions without a success that began after `moment`."""
        self.check()
        successes = self._last_success
        return [name for name in self.names if name not in successes or successes[name].began <= moment]

    def has_failed_since(self, name: str, moment: float) -> bool:
        last = self._last[name]
        return bool(last.error) and last.ended > moment

    def last_error(self, name: str) -> str:
        return (self._last[name].error if name in self._last else "") or "no answer"

    def last_answer_at(self, name: str) -> float:
        return self._last[name].ended

    def last_read(self, name: str) -> Operation | None:
        return self._last_read.get(name)

    def newest_element(self, name: str) -> int:
        """Return the highest element in this session's last read. Elements grow with time."""
        read = self._last_read.get(name)
        return max(map(max, read.lists.values()), default=0) if read else 0
