"""Replication clients that take every WAL sender that is free, and any that becomes free.

As a program, it takes a connection string and a number of clients, and runs until its input is closed.
"""

from __future__ import annotations

import contextlib
import select
import sys
import threading
import time
from collections.abc import Iterator

import psycopg
from psycopg.conninfo import make_conninfo

from rehearsal.clients.program import Client
from rehearsal.list_append.application import Application
from rehearsal.waiting import wait_for

RETRY_S = 0.3
SOON_S = 300.0
REFUSED = "max_wal_senders"


@contextlib.contextmanager
def all_senders_taken(application: Application) -> Iterator[None]:
    parameters = application.replication_parameters() | {"replication": "database"}
    count = application.sql("show max_wal_senders")
    command = application.command(sys.executable, "-m", __name__, make_conninfo(**parameters), count)
    refusals: list[str] = []
    with Client(__name__, command, refusals.append, hint="Read its standard error above.") as clients:
        wait_for("a client to find no WAL sender", lambda: bool(refusals), SOON_S, check=clients.check)
        yield


def _hold_a_sender(conninfo: str) -> None:
    while True:
        try:
            with psycopg.connect(conninfo, autocommit=True) as connection:
                select.select([connection.fileno()], [], [])  # until the server ends the session
        except psycopg.Error as error:
            if REFUSED in str(error):
                print("refused", flush=True)
        time.sleep(RETRY_S)


if __name__ == "__main__":
    for _ in range(int(sys.argv[2])):
        threading.Thread(target=_hold_a_sender, args=(sys.argv[1],), daemon=True).start()
    sys.stdin.read()
