"""The test instance's part of a restore test: reads the restored markers, and every row."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from typing import Any

from failover_agent.errors import RestoreFailed
from primacy.node.backup import markers
from primacy.node.backup.restore.private_server import PrivateServer
from primacy_base.common import programs
from primacy_base.common.redaction.messages import without_quoted_values


def read_all(server: PrivateServer, databases: Sequence[str], query: str, limit_s: float) -> dict[str, Any]:
    """Return the markers that `query` lists, and the databases that were not read in time."""
    ledger = _read_markers(server, query)

    began = time.monotonic()
    unread = list(databases)
    for database in databases:
        try:
            _read_rows(server, database, began + limit_s)
        except programs.TookTooLong:
            break
        unread.remove(database)
    return {"ledger": ledger, "unread": unread, "read_s": time.monotonic() - began}


def _read_markers(server: PrivateServer, query: str) -> str:
    with server.connect("postgres") as connection:
        if connection.execute(markers.MAY_READ).fetchone() != (True,):
            raise RestoreFailed(
                "the restored copy has no restore markers in a schema and table that a superuser owns",
                hint="Choose a later target time with prove_backup_to.",
            )
        return "\n".join(row[0] for row in connection.execute(query))


def _read_rows(server: PrivateServer, database: str, deadline: float) -> None:
    print(f"reading all rows of {database}", flush=True)
    argv = (str(server.bin_dir / "pg_dump"), "--no-sync", "-f", os.devnull, server.conninfo(database))
    done = programs.run(argv, timeout_s=deadline - time.monotonic(), user=server.user)
    if not done.ok:
        raise RestoreFailed(
            f"the restored database {database!r} cannot be read: {without_quoted_values(done.err.strip())}",
            hint="Check the same table on the primary.",
        )
