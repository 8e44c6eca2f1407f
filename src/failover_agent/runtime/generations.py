"""This agent's contact with the cluster's other generation, on a separate thread (T1).

A holder without the clients reads the other lease, so that it takes them even without a request. Every
holder polls the other generation's nodes, to forward packets to their poolers (R3). That also keeps the
connections open that a switch needs.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial

from failover_agent.core.lease.turns import may_take
from failover_agent.core.model import LeaseItem, Member, Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.journal import Journal
from failover_agent.ports import Clock, LeaseStore, Peers
from failover_agent.runtime.lease.keeper import LeaseKeeper
from primacy_base.common.threads import Workers

ROUND_S = 1.0  # shorter than the time after which a peer closes an idle connection
SILENT_S = 4.0  # a node's pooler keeps its sessions for this long without an answer, as over a restart
READING = "reading the other generation's lease"


@dataclass(frozen=True, slots=True)
class OtherGeneration:
    number: int
    members: tuple[Member, ...]  # without its replicas
    store: LeaseStore
    peers: Peers  # its agents; they accept no request but `forward`


class Generations:
    """This agent's view of the other generation: its lease's last offer, and its nodes' answers.

    Threads: its own thread calls `round`. The commands `turn` and `take-clients` also read and poll, and the
    routers report to it and query it. It has no lock: each field or answer is replaced as a whole.
    """

    def __init__(
        self,
        number: int,
        other: OtherGeneration | None,
        *,
        keeper: LeaseKeeper,
        clock: Clock,
        workers: Workers,
        journal: Journal,
        wake: Callable[[], None],
    ) -> None:
        self.number = number
        self.other = other
        self._keeper = keeper
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._wake = wake
        self.offer: LeaseItem | None = None  # the other's lease, when it last showed a turn to take
        self.lacked_in = 0  # the epoch in which this holder was last seen without the clients
        self.keeps_sessions = False  # this node's pooler is healthy, and its kernel forwards packets
        self.routed = threading.Event()  # set when the writer's routes point to this node
        self._polled_at = float("-inf")
        self._answers: dict[str, tuple[float, Mapping[str, object]]] = {}

    def has_clients(self) -> bool:
        """True if this generation has the clients, as far as this node knows. Never a basis for the gate."""
        item = self._keeper.latest()
        return item.clients if item else self.number == 1

    def round(self) -> None:
        held_lease = self._keeper.held_lease()
        if held_lease is None:
            return
        if not held_lease.item.clients:
            self.read_other()
        self.poll()

    def read_other(self) -> LeaseItem | Unknown | None:
        """Read the other generation's lease, and wake the loop if it has a turn for this holder."""
        item = self.other.store.read() if self.other else None
        if isinstance(item, Unknown):
            self._journal.problem(READING, item)
            return item
        self._journal.resolved(READING)
        if item is None:
            return None

        held_lease = self._keeper.held_lease()
        if held_lease is not None and may_take(self.number, held_lease.item, item):
            self.offer = item
            self._wake()
        return item

    def poll(self) -> list[str]:
        """Ask every node of the other generation for its state. Return those whose agents answered."""
        answered: list[str] = []

        def ask(name: str) -> None:
            answer = self.send(name, {"step": "look"}, ROUND_S)
            if not isinstance(answer, Unknown):
                self._answers[name] = (self._clock.now(), answer)
                answered.append(name)

        self._workers.all([partial(ask, name) for name in self.addresses()])
        self._polled_at = self._clock.now()
        return sorted(answered)

    def send(self, name: str, words: Mapping[str, object], within_s: float) -> Mapping[str, object] | Unknown:
        """Send the command `turn` to a node of the other generation."""
        assert self.other is not None
        request = OperatorRequest("turn", {**words, "from": self.number, "to": self.other.number})
        return self.other.peers.forward(name, request, within_s, again=True)

    def report(self) -> dict[str, object]:
        """Answer the other generation's poll. Before its first turn a new generation has no sessions."""
        item = self._keeper.latest()
        had_clients = item is not None and (item.clients or item.turn > 0)
        return {
            "ok": True,
            "holds": bool(self._keeper.held_lease()),
            "pool": self.keeps_sessions and had_clients,
        }

    def addresses(self) -> dict[str, str]:
        return {member.name: member.address for member in self.other.members} if self.other else {}

    def poolers(self) -> tuple[str, ...]:
        """Return the other generation's nodes whose poolers may have sessions.

        A new holder, or a restarted agent, has not asked yet. Leaving a node out would reset its sessions.
        """
        item = self._keeper.latest()
        has_no_recent_poll = self._clock.now() - self._polled_at > SILENT_S
        if has_no_recent_poll and item is not None and item.has_turns:
            return tuple(self.addresses())
        return tuple(name for name in self.addresses() if self._reported(name, "pool"))

    def holders_address(self) -> str:
        """Return the address of the other generation's holder; empty if none has said so lately."""
        return next((at for name, at in self.addresses().items() if self._reported(name, "holds")), "")

    def holder_first(self) -> list[str]:
        """Return the other generation's nodes: its holder, then those that answer, then the rest."""
        return sorted(
            self.addresses(), key=lambda n: (not self._reported(n, "holds"), not self._reported(n, "ok"))
        )

    def _reported(self, name: str, word: str) -> bool:
        at, answer = self._answers.get(name, (0.0, {}))
        return bool(answer.get(word)) and self._clock.now() - at <= SILENT_S
