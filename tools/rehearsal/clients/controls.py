"""Two control clients, which show how much of a stall is due to the agent.

    writer   app1 ── network ── route ── gate ── PostgreSQL     what clients see
    echo     app1 ── network ── a port without a gate           the network, or an overloaded machine
    local    Unix socket on the primary's host ── PostgreSQL    PostgreSQL, or an overloaded machine

All three use the same client code. A stall of the writer that neither control shares comes from something
that only the agent touches: the gate, the virtual IP or the route. A stop, restart or promotion by the agent
stalls the local control too, so after a takeover or a reopened gate every stall counts (see `judge`).
"""

from __future__ import annotations

import json
from contextlib import ExitStack
from dataclasses import dataclass

from rehearsal.aws import port_open
from rehearsal.clients import echo, writer
from rehearsal.clients.history import Ack, gaps, unexplained_s
from rehearsal.clients.program import Program
from rehearsal.clients.recorder import Acks, first_id
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

ECHO_PORT = 7007
INTERVAL_S = 0.02
EXCUSE_OVER_S = 0.1  # a control that waits longer than this has stalled
# The agent's interpreter has psycopg. Only the superuser may connect through the socket.
AGENTS_PYTHON = ("runuser", "-u", "postgres", "--", "/opt/failover-agent/current/venv/bin/python")
LOCAL_DSN = "host=/run/postgresql dbname=postgres user=postgres"


class Controls:
    """A context manager that runs both controls against one primary."""

    def __init__(self, cluster: Cluster, primary: str) -> None:
        self._cluster, self._primary = cluster, primary
        self._acks = Acks()
        self._stack = ExitStack()

    def __enter__(self) -> Controls:
        lab, host, app = self._cluster.lab, self._primary, self._cluster.app
        address = self._cluster.nodes()[host]
        streams = [("local", LOCAL_DSN, INTERVAL_S, first_id())]
        with ExitStack() as stack:
            stack.enter_context(port_open(lab, host, ECHO_PORT))
            stack.enter_context(Program(lab, host, echo, f"server {ECHO_PORT}", print))
            asked = f"client {address} {ECHO_PORT} {INTERVAL_S}"
            stack.enter_context(Program(lab, app, echo, asked, self._acks.hear))
            stack.enter_context(
                Program(lab, host, writer, json.dumps(streams), self._acks.hear, python=AGENTS_PYTHON)
            )
            wait_for("both controls", lambda: {"echo", "local"} <= {a.via for a in self.acks()}, 90)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def acks(self) -> list[Ack]:
        return list(self._acks)


@dataclass(frozen=True, slots=True)
class Verdict:
    """The writer's stalls within a period, and their attribution."""

    longest_s: float  # the writer's longest gap
    agents_s: float  # the largest part of one gap that no control shares
    controls_s: float  # the longest gap of a control, which shows how overloaded the machine or network was


def judge(clients: list[Ack], controls: list[Ack], since: float, until: float, undisturbed: bool) -> Verdict:
    """Attribute the writer's stalls. Controls count only if `undisturbed`: no takeover, no reopened gate."""
    own = gaps(clients, "writer", since, until)
    excuses = [
        gap for via in ("echo", "local") for gap in gaps(controls, via, since - 1, until + 1, EXCUSE_OVER_S)
    ]
    accepted = excuses if undisturbed else []
    return Verdict(
        longest_s=max((gap.seconds for gap in own), default=until - since),
        agents_s=max((unexplained_s(gap, accepted) for gap in own), default=until - since),
        controls_s=max((gap.seconds for gap in excuses), default=0.0),
    )
