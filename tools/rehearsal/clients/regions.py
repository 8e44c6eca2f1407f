"""Clients that try to write in both regions of a pair, all the time."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import count

from primacy.node.drill.attempts import CONNECT_S
from rehearsal.clients import writer
from rehearsal.clients.history import Ack, Gap, longest_gap
from rehearsal.clients.program import Program
from rehearsal.clients.recorder import DIRECT_INTERVAL_S, IDS_PER_STREAM, INTERVAL_S, Acks, first_id
from rehearsal.cluster import Cluster
from rehearsal.pair import SETTLE_S, Pair, name_of
from rehearsal.waiting import wait_for


class Writers(ExitStack):
    """A context manager that runs clients on each application host: via the virtual IP, and one per node.

    The former is named after its cluster, the others `CLUSTER.NODE`. No client leaves its region.
    """

    def __init__(self, pair: Pair, every_s: float = INTERVAL_S, connect_s: float = CONNECT_S) -> None:
        super().__init__()
        self._pair, self._every_s, self._connect_s = pair, every_s, connect_s
        self._ids = count(first_id(), IDS_PER_STREAM)
        self._acks = Acks()
        self._programs: dict[str, Program] = {}

    def start(self, writing: Cluster) -> Writers:
        """Start all clients, and wait for the first write."""
        writing.lab.execute(writing.app, "psql", "service=writer", "-Xqc", writer.TABLE)
        for cluster in self._pair.both:
            self.start_in(cluster)
        self.wait_for_write(writing)
        return self

    def start_in(self, cluster: Cluster) -> None:
        """Start the clients of one region; again, after its application host lost power."""
        name = name_of(cluster)
        streams = [(name, "service=writer", self._every_s, next(self._ids), self._connect_s)]
        for node, address in cluster.nodes().items():
            dsn = f"service=writer host={address} target_session_attrs=any"
            streams.append((f"{name}.{node}", dsn, DIRECT_INTERVAL_S, next(self._ids), self._connect_s))
        python = ("env", f"{writer.PREPARED}=1", "python3")
        self._programs[name] = self.enter_context(
            Program(cluster.lab, cluster.app, writer, json.dumps(streams), self._acks.hear, python)
        )

    def acks(self, cluster: Cluster | None = None) -> list[Ack]:
        """Return the acks of all clients, or of those in one region."""
        return [a for a in list(self._acks) if not cluster or a.via.partition(".")[0] == name_of(cluster)]

    def wait_for_write(self, cluster: Cluster, since: float = 0.0) -> Ack:
        """Return the first ack via the cluster's virtual IP of a write sent after `since`, or now."""
        via, moment = name_of(cluster), since or time.time()

        def first() -> Ack | None:
            return next((a for a in list(self._acks) if a.sent > moment and a.via == via), None)

        return wait_for(f"a write in {via}", first, SETTLE_S, check=self._programs[via].check)

    def longest_gap(self, since: float) -> Gap:
        """Return the longest period after `since` in which neither virtual IP acknowledged a write."""
        either = [
            Ack("", a.id, a.sent, a.received, a.node, a.timeline) for a in self.acks() if "." not in a.via
        ]
        gap = longest_gap(either, "", since, time.time())
        assert gap is not None, "the caller has waited for a write"
        return gap

    def lost(self, writing: Cluster) -> Sequence[Ack]:
        """Return the acknowledged writes that the cluster's primary does not have."""
        acks = self.acks()
        query = ("psql", "-h", "/run/postgresql", "-d", "app", "-XAtc", "select id from rehearsal")
        present = set(map(int, writing.as_superuser(writing.primary(), *query, timeout_s=120).split()))
        return [ack for ack in acks if ack.id not in present]
