"""Sends statements through a pooler and asks every node whether it got them.

Runs on an application host, which has psycopg and nothing of ours: the whole file is sent there. Two
arguments, JSON: {node: connection string, …}, and [[statements before, statement, whether by the extended
protocol], …], each for a session of its own. Output, a line for each: [nodes that got it, error or ""].
"""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing

import psycopg
from psycopg.pq import ExecStatus

ATTEMPTS = 50
POOL = "service=pool connect_timeout=20"  # the service's 2 s are too short on a busy machine
GOT_IT = "select count(*) from pg_stat_activity where application_name = %s and query = %s"

Nodes = Mapping[str, psycopg.Connection]


def land(nodes: Nodes, name: str, case: tuple[Sequence[str], str, bool]) -> tuple[list[str], str]:
    """Again while nobody names it: a process of pgpool that meets a new function asks the catalogue about it,
    and the server remembers the last question alone."""
    for number in range(ATTEMPTS):
        got_it, error = land_once(nodes, f"{name} {number}", *case)
        if got_it or error:
            break
    return got_it, error


def land_once(
    nodes: Nodes, name: str, before: Sequence[str], statement: str, extended: bool
) -> tuple[list[str], str]:
    """`name`: of a session that no other had."""
    with closing(psycopg.connect(POOL, application_name=name, autocommit=True)) as session:
        for one in before:
            if error := run(session, one, extended=False):
                return [], f"{one}: {error}"
        error = run(session, statement, extended)
        asked = {node: direct.execute(GOT_IT, (name, statement)) for node, direct in nodes.items()}
        return [node for node, answer in asked.items() if answer.fetchone() != (0,)], error


def run(session: psycopg.Connection, statement: str, extended: bool) -> str:
    """Its error; empty: none."""
    wire = session.pgconn
    result = wire.exec_params(statement.encode(), None) if extended else wire.exec_(statement.encode())
    if result.status == ExecStatus.COPY_OUT:
        while wire.get_copy_data(0)[0] > 0:
            pass
        while ended := wire.get_result():
            result = ended
    return result.error_message.decode().strip()


def main() -> None:
    nodes = {name: psycopg.connect(dsn, autocommit=True) for name, dsn in json.loads(sys.argv[1]).items()}
    for number, case in enumerate(json.loads(sys.argv[2])):
        print(json.dumps(land(nodes, f"landing {number}", case)), flush=True)


if __name__ == "__main__":
    main()
