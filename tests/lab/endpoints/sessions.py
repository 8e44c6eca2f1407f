"""Sessions on the application host that stay open while a test changes the cluster."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from rehearsal.cluster import Cluster

DONE = "-- done"


class SessionEnded(Exception):
    """psql has exited, after an error or the loss of its connection."""


class Session:
    def __init__(self, psql: subprocess.Popen[str]) -> None:
        assert psql.stdin is not None
        assert psql.stdout is not None
        self._in, self._out = psql.stdin, psql.stdout
        self._psql = psql

    def has_ended(self) -> bool:
        return self._psql.poll() is not None

    def send(self, statements: str) -> None:
        self._in.write(f"{statements}\n\\echo {DONE}\n")
        self._in.flush()

    def answer(self) -> str:
        lines: list[str] = []
        for line in self._out:
            if line.strip() == DONE:
                return "\n".join(lines)
            lines.append(line.strip())
        raise SessionEnded(lines)

    def ask(self, statements: str) -> str:
        self.send(statements)
        return self.answer()


@contextmanager
def session(cluster: Cluster, conninfo: str) -> Iterator[Session]:
    words = ("timeout", "600", "psql", conninfo, "-XAtq", "--set=ON_ERROR_STOP=on")
    command = cluster.lab.command("exec", cluster.app, "--", *words)
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True) as psql:
        try:
            yield Session(psql)
        finally:
            psql.terminate()
