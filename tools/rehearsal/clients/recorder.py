"""Run the writer on the application host, and record its acknowledgements."""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Iterable

from primacy.node.drill.attempts import CONNECT_S
from rehearsal.clients import writer
from rehearsal.clients.history import Ack
from rehearsal.clients.program import Program
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for

POOL = "pool"  # the client through the pooler
POOLED_CONNECT_S = 5.0  # pgpool itself logs in to the writer and to a reader before it answers
DEFAULT_SETTINGS = "keepalives=0"  # like Linux's default, which sends the first one after two hours
# Nothing resets a connection to a node's own address. This is as short as that of `primacy drill`.
SHORT_TIMEOUTS = "tcp_user_timeout=1000"
INTERVAL_S = 0.01
DIRECT_INTERVAL_S = 0.1
VISIT_S = 0.2
QUERY_TIMEOUT_S = 1.0
IDS_PER_STREAM = 10_000_000
IDS_PER_TENTH = 200_000_000  # of a second, so that recorders that start in turn never write the same ID


class Acks(list[Ack]):
    """Acknowledgements, in the order in which the clients reported them."""

    def hear(self, line: str) -> None:
        self.append(Ack(*json.loads(line)))


class Recorder:
    """A context manager that runs a client via the virtual IP, and one per node to detect split brain."""

    def __init__(
        self,
        lab: Lab,
        app: str,
        nodes: dict[str, str],
        pooled: bool = False,
        every_s: float = INTERVAL_S,
        connect_s: float = CONNECT_S,
        conninfo: str = "service=writer",
        is_visitor: bool = False,
        timeout_s: float = 0,
    ) -> None:
        """Set up clients on host `app` for `nodes` (name to address). `pooled` adds one via the pooler."""
        first = first_id()
        streams: list[tuple[object, ...]] = [
            ("writer", conninfo, every_s, first, connect_s, is_visitor, timeout_s)
        ]
        for number, (node, address) in enumerate(sorted(nodes.items()), start=1):
            dsn = f"{conninfo} host={address} target_session_attrs=any keepalives=1"  # nothing resets it
            streams.append((node, dsn, DIRECT_INTERVAL_S, first + number * IDS_PER_STREAM, connect_s))
        if pooled:
            first += (len(nodes) + 1) * IDS_PER_STREAM
            streams.append((POOL, "service=pool", every_s, first, POOLED_CONNECT_S))
        self.pooled = pooled
        self._lab, self._app = lab, app
        self._conninfo = conninfo
        # Unlike psycopg, libpq does not try the next of several hosts after "permission denied".
        hosts = re.search(r"host=(\S+)", conninfo)
        self._readers = [f"{conninfo} host={host}" for host in hosts[1].split(",")] if hosts else [conninfo]
        self._acks = Acks()
        self._program = Program(lab, app, writer, json.dumps(streams), self._acks.hear)

    def __enter__(self) -> Recorder:
        self._program.__enter__()
        wait_for("the first acknowledged write", lambda: bool(self._acks), 90, check=self._program.check)
        return self

    def __exit__(self, *_: object) -> None:
        self._program.__exit__()

    def with_new_sessions(self, connect_s: float) -> Recorder:
        """Return another recorder, whose only client opens a session for each of its large rows."""
        return Recorder(
            self._lab,
            self._app,
            {},
            every_s=VISIT_S,
            connect_s=connect_s,
            conninfo=f"{self._conninfo} tcp_user_timeout=0",
            is_visitor=True,
        )

    def with_a_timeout(self) -> Recorder:
        """Return another recorder, whose only client cancels a write after QUERY_TIMEOUT_S."""
        return Recorder(self._lab, self._app, {}, conninfo=self._conninfo, timeout_s=QUERY_TIMEOUT_S)

    def acks(self) -> list[Ack]:
        return list(self._acks)

    def sent_since(self, moment: float, via: str = "writer") -> list[Ack]:
        """Return the acks of writes *sent* after `moment`, oldest first. Cheap enough for polling.

        Raises DeadEnd if the clients have died, which ends any wait for a write.
        """
        self._program.check()
        found = []
        for ack in reversed(self._acks):
            if ack.received < moment:
                break
            if ack.via == via and ack.sent > moment:
                found.append(ack)
        return found[::-1]

    def acked_since(self, moment: float, via: str = "writer") -> bool:
        """True if a write *sent* after `moment` was acknowledged."""
        return bool(self.sent_since(moment, via))

    def present(self) -> set[int]:
        """Return the IDs on the primary, read through the virtual IP. Retries while the gate is closed."""
        table = wait_for(f"the test table to be readable from {self._app}", self._read_table, timeout_s=30)
        return {int(row) for row in table.split()[1:]}

    def _read_table(self) -> str | None:
        """Return the IDs under a header, so that an empty table is an answer too."""
        for conninfo in self._readers:
            query = ("psql", "-X", "--csv", "-c", "select id from rehearsal", conninfo)
            with contextlib.suppress(BuildFailed):
                return self._lab.execute(self._app, *query, timeout_s=60)
        return None


def listing(addresses: Iterable[str]) -> str:
    """Return the settings with which a client finds the primary among these nodes, without a virtual IP."""
    return f"host={','.join(addresses)} load_balance_hosts=random"


def first_id() -> int:
    return int(time.time() * 10) * IDS_PER_TENTH
