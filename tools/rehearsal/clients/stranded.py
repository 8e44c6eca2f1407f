"""Open an idle, a waiting and a sending session with psycopg's defaults, and report when each fails.

This runs through `python3 -c` on an application host. It prints `ready`; the sending session then begins at
the first line on standard input. Each failure is a line with the session's kind and the Unix time.
"""

from __future__ import annotations

import os
import select
import sys
import threading
import time
from collections.abc import Callable

import psycopg


def report(kind: str, work: Callable[[], object]) -> None:
    try:
        work()
    except psycopg.OperationalError:
        os.write(1, f"{kind} {time.time()}\n".encode())


def watch(connection: psycopg.Connection) -> None:
    """Wait for the socket, as an event loop does. Other idle clients find out at their next statement."""
    select.select([connection.fileno()], [], [])
    connection.execute("select 1")


def main(conninfo: str) -> None:
    idle, waiting, sending = (psycopg.connect(conninfo, autocommit=True) for _ in range(3))

    def start(kind: str, work: Callable[[], object]) -> None:
        threading.Thread(target=report, args=(kind, work), daemon=True).start()

    start("idle", lambda: watch(idle))
    start("waiting", lambda: waiting.execute("select pg_sleep(3600)"))
    sending.execute("select pg_sleep(0.1)")  # the server's kernel has then acknowledged everything
    os.write(1, b"ready\n")
    sys.stdin.readline()
    start("sending", lambda: sending.execute("select length(%s)", ("x" * 1_000_000,)))
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main(sys.argv[1])
