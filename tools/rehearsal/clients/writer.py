"""Write unique IDs at a given rate, and report each acknowledgement.

This runs through `python3 -c` on an application host, which has psycopg but none of our packages. It exits
when its standard input is closed.

Each stream is a client with one connection and at most one write in flight. `via` names it in the report. It
reconnects with overlapping attempts (`attempts`), and detects a dead server by a reset, or through the TCP
settings of its connection string. An ID without a response is neither acknowledged nor lost.

Output is one JSON array per line, with Unix times: [via, id, sent, received, node, timeline, lsn]
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator

import psycopg

from primacy.node.drill.attempts import CONNECT_S, first_of

PREPARE_S, AGAIN_S = 30, 0.5
PREPARED = "TABLE_EXISTS"  # set for clients in a standby cluster, which cannot create it

LARGE_BYTES = 1700  # more than a packet holds, and too little for TOAST to compress

TABLE = "create table if not exists rehearsal (id bigint primary key, via text not null)"
WRITE = """
    insert into rehearsal (id, via) values (%s, %s || repeat('.', %s))
    returning current_setting('cluster_name'),
              ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int,
              (pg_current_wal_insert_lsn() - '0/0')::bigint
"""


Connection = psycopg.AsyncConnection[tuple[str, int, int]]


async def stream(
    via: str,
    dsn: str,
    interval_s: float,
    first_id: int,
    connect_s: float = CONNECT_S,
    is_visitor: bool = False,
    timeout_s: float = 0,
) -> None:
    """Write first_id, first_id + 1, … until cancelled, one every `interval_s` at most.

    A visitor opens a session for each write, and its rows are large. A write is canceled after `timeout_s`.
    """
    next_id = first_id
    while True:
        refusals = (psycopg.Error, OSError)
        connection = await first_of(lambda: connect(dsn), close, refusals, interval_s, connect_s)
        try:
            while True:
                tick = time.monotonic()
                next_id += 1
                try:
                    with canceled_after(connection, timeout_s):
                        await write(connection, via, next_id, LARGE_BYTES if is_visitor else 0)
                except psycopg.errors.ReadOnlySqlTransaction:
                    await until_promoted(connection, interval_s)
                await asyncio.sleep(max(0.0, interval_s - (time.monotonic() - tick)))
                if is_visitor:
                    break
        except (psycopg.Error, OSError):
            pass
        close(connection)


@contextlib.contextmanager
def canceled_after(connection: Connection, timeout_s: float) -> Iterator[None]:
    """Send a cancel request if the block lasts `timeout_s`, as a driver's query timeout does. 0: never."""

    async def cancel() -> None:
        await asyncio.sleep(timeout_s)
        with contextlib.suppress(psycopg.Error):
            await connection.cancel_safe(timeout=timeout_s)

    timer = asyncio.create_task(cancel()) if timeout_s else None
    try:
        yield
    finally:
        if timer:
            timer.cancel()


async def until_promoted(connection: Connection, interval_s: float) -> None:
    """Wait on a standby without reconnecting: constant logins would take a core from the measured hosts."""
    while await (await connection.execute("select 1 where pg_is_in_recovery()")).fetchall():
        await asyncio.sleep(interval_s)


async def connect(dsn: str) -> Connection:
    return await psycopg.AsyncConnection.connect(dsn, autocommit=True)


def close(connection: Connection) -> None:
    """Close the connection without waiting for the server, which may be gone."""
    connection.pgconn.finish()


async def write(connection: Connection, via: str, row_id: int, padding: int = 0) -> None:
    sent = time.time()
    cursor = await connection.execute(WRITE, (row_id, via, padding), prepare=True)
    row = await cursor.fetchone()
    received = time.time()
    if row is not None:
        print(json.dumps([via, row_id, sent, received, *row]), flush=True)


async def until_stdin_ends() -> None:
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


async def main(streams: list[tuple[str, str, float, int, float]]) -> None:
    tasks = [asyncio.create_task(stream(*one)) for one in streams]
    await until_stdin_ends()
    asyncio.get_running_loop().set_exception_handler(lambda *_: None)  # logins under way may yet be refused
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


def prepare(dsn: str) -> None:
    """Create the table. Retry for a while, because a primary that stalled closes its gate briefly."""
    until = time.monotonic() + PREPARE_S
    while True:
        try:
            with psycopg.connect(dsn, autocommit=True) as connection:
                connection.execute(TABLE)
            return
        except psycopg.OperationalError:
            if time.monotonic() >= until:
                raise
            time.sleep(AGAIN_S)  # nothing notifies this host when the gate opens


if __name__ == "__main__":
    wanted = [tuple(one) for one in json.loads(sys.argv[1])]
    if PREPARED not in os.environ:
        prepare(wanted[0][1])
    asyncio.run(main(wanted))
