"""The request of an extraction on the temporary instance, and the database in which it is carried out."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy_base.common import programs, progress
from primacy_base.common.errors import Failure

STALLED_S = 600.0


@dataclass(frozen=True, slots=True)
class Request:
    bin_dir: str
    directory: str  # for the data and the results
    config: str  # pgBackRest's
    stanza: str
    target: Mapping[str, str]
    database: str
    tables: Sequence[str] = ()
    schemas: Sequence[str] = ()
    columns: Sequence[str] = ()
    as_schema: str = ""  # in which the script puts the rows, beside the live tables
    replaces: bool = False  # the script begins with the drop
    rehearses: bool = True
    user: str = "postgres"
    diverged: str = ""  # a copy of a directory in diverged/, whose WAL continues the archive
    fork_target: Mapping[str, str] | None = None  # with it, `as_schema` gets a twin with the rows at the fork
    skips_missing: bool = False  # a table or schema that does not exist at the target is no error


@dataclass(frozen=True, slots=True)
class Restored:
    """The restored database. Nothing else uses it, so it may be changed once the archive is written."""

    request: Request
    server: PrivateServer
    name: str
    activity: progress.Sign

    def path(self, file: str) -> Path:
        return Path(self.request.directory, file)

    def program(self, name: str) -> str:
        return f"{self.request.bin_dir}/{name}"

    @contextlib.contextmanager
    def connect(self, settings: Mapping[str, object] = {}) -> Iterator[Connection]:
        with self.server.connect(self.name, settings) as connection:
            yield connection

    def pg_dump(self, file: str, *options: str, settings: Mapping[str, object] = {}) -> None:
        conninfo = self.server.conninfo(self.name, settings)
        self.require(
            self.program("pg_dump"), "--strict-names", f"--file={self.path(file)}", *options, conninfo
        )

    def require(self, *argv: str) -> None:
        """Run a program. Raises Failure unless it succeeds."""
        done = self.run(*argv)
        if not done.ok:
            hint = "To examine the restored data, use `primacy clone` with the same time."
            raise Failure("ExtractFailed", done.err.strip()[-1000:] or done.error_line(), hint)

    def run(self, *argv: str) -> programs.Finished:
        """Run a program. Raises Failure if neither it nor the server makes progress."""
        try:
            stall = programs.Stall(STALLED_S, [self.activity])
            return programs.run(argv, timeout_s=stall, user=self.request.user)
        except programs.TookTooLong as error:
            raise Failure("ExtractFailed", str(error), "Repeat the command.") from None
