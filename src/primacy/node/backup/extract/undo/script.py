"""Writes a compressed psql script of one transaction, in the database's encoding.

Consecutive gzip files are one file. So the rows are compressed once, before the drop, and included later.
"""

from __future__ import annotations

import gzip
import shutil
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from primacy.node.backup.restore.private_server import Connection
from primacy_base.common import quoting, session_options

# With these, a value has the same exact text in every session.
EXACT = {"extra_float_digits": 3, "lc_monetary": "C", "xmloption": "content"}
ROWS = "rows.sql.gz"
PARTIAL = "script.partial"
COMMITTED = "Committed."
COMPRESSION = 3
Part = str | bytes | Path  # our SQL, that of pg_restore, or a file of `write_rows`


@dataclass(frozen=True, slots=True)
class Rows:
    query: str
    into: str  # a table, with its columns in parentheses unless the query has all


@dataclass(frozen=True, slots=True)
class Script:
    transaction: Sequence[Part]
    afterwards: Sequence[str] = ()  # needs no locks of the transaction, and has the database's own settings

    def write(self, connection: Connection, path: Path, search_path: str = "pg_catalog") -> None:
        """The file appears only when it is complete."""
        encoding = encoding_of(connection)
        own = {
            **EXACT,
            **session_options.NO_TRIGGERS,
            "client_encoding": encoding,
            "search_path": search_path,
        }
        settings = session_options.settings(own, connection.info.server_version // 10000)
        parts = [
            "\\set ON_ERROR_STOP on",
            "\\out /dev/null",
            *(_setting(name, value) for name, value in settings.items()),
            "BEGIN;",
            *self.transaction,
            "COMMIT;",
            f"\\echo {COMMITTED}",
            "RESET search_path; RESET TimeZone; RESET DateStyle; RESET IntervalStyle; RESET lc_monetary;",
            *self.afterwards,
        ]

        partial = path.with_name(PARTIAL)
        with partial.open("wb") as file:
            for part in parts:
                if isinstance(part, Path):
                    with part.open("rb") as rows:
                        shutil.copyfileobj(rows, file)
                else:
                    text = encoded(connection, part) if isinstance(part, str) else part
                    file.write(gzip.compress(text + b"\n", COMPRESSION))
        partial.rename(path)


def write_rows(connection: Connection, path: Path, tables: Iterable[Rows]) -> Path:
    """Write a COPY statement with the rows for each. They are not converted, which may be impossible."""
    options = f"(ENCODING {quoting.literal(encoding_of(connection))})"
    with gzip.open(path, "wb", COMPRESSION) as file:
        for rows in tables:
            file.write(encoded(connection, f"COPY {rows.into} FROM stdin;\n"))
            pending = bytearray()  # compressing each row by itself takes several times longer
            with connection.cursor().copy(f"COPY ({rows.query}) TO STDOUT {options}") as copy:
                for row in copy:
                    pending += row
                    if len(pending) > 1 << 20:
                        file.write(pending)
                        pending.clear()
            file.write(pending + b"\\.\n")
    return path


def block(body: str) -> str:
    """Return a statement that runs PL/pgSQL, whatever characters its names have."""
    return f"DO {quoting.literal(body)};"


def encoded(connection: Connection, text: str) -> bytes:
    ((result,),) = connection.execute("SELECT convert_to(%s, getdatabaseencoding())", (text,)).fetchall()
    return bytes(result)


def encoding_of(connection: Connection) -> str:
    return str(connection.info.parameter_status("server_encoding"))


def _setting(name: str, value: str) -> str:
    return f"SELECT pg_catalog.set_config('{name}', {quoting.literal(value)}, false);"
