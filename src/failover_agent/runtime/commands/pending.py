"""Orders that wait for the loop: placed by a server's thread, carried out between or by its decisions."""

from __future__ import annotations

import threading
from dataclasses import dataclass, field

from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import SwitchoverRequest
from failover_agent.errors import AgentError


@dataclass(slots=True)
class Ticket:
    """What the one who ordered waits on: `done` is set when it was carried out, or refused."""

    order: OperatorRequest
    number: int
    done: threading.Event = field(default_factory=threading.Event)
    before: str | None = None  # what the lease said when a write that changes it was sent
    result: object = None
    error: AgentError | None = None


class Pending:
    """One order of a kind at a time."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._open: dict[str, Ticket] = {}
        self._number = 0
        self.accepted_loss = 0  # the epoch a person gave up, while the order is carried out

    def place(self, order: OperatorRequest) -> Ticket | None:
        """None where one of its kind is under way."""
        with self._lock:
            if order.kind in self._open:
                return None
            self._number += 1
            ticket = self._open[order.kind] = Ticket(order, self._number)
            return ticket

    def open(self, kind: str) -> Ticket | None:
        return self._open.get(kind)

    def close(self, ticket: Ticket, result: object = None, error: AgentError | None = None) -> None:
        """Answer the one who ordered; an order that was withdrawn meanwhile has nobody to tell."""
        self.withdraw(ticket)
        ticket.result, ticket.error = result, error
        ticket.done.set()

    def withdraw(self, ticket: Ticket) -> None:
        with self._lock:
            if self._open.get(ticket.order.kind) is ticket:
                del self._open[ticket.order.kind]

    def switchover(self) -> SwitchoverRequest | None:
        """As the rules see it."""
        ticket = self.open("switchover")
        return SwitchoverRequest(ticket.number, ticket.order.text("to")) if ticket else None

    def answer_switchover(self, number: int, result: object = None, error: AgentError | None = None) -> None:
        """What came of the one that the rules saw, if somebody still waits for it."""
        ticket = self.open("switchover")
        if ticket is not None and ticket.number == number:
            self.close(ticket, result, error)
