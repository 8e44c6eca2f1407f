"""The holder's part in passing the clients between two generations (T1).

Invariant: the gate is open for a primary only while the lease has the clients, no pending write gives them
up, and they are not stopped. The write that gives them up is sent only while they are stopped.
"""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.lease import turns
from failover_agent.core.model import LeaseItem
from failover_agent.errors import GateFailed
from failover_agent.runtime.lease.changes import settled
from failover_agent.runtime.lease.state import LeaseState


@dataclass(frozen=True, slots=True)
class Stop:
    """The clients are stopped, so that this generation can give them up (T1)."""

    epoch: int
    token: str
    until: float


class ClientTurns:
    """Stops the clients, gives them up and takes them, for the commands `turn` and `take-clients`.

    Any thread may ask `are_ours` and `are_admitted`. `stopped` changes under the gate's lock, except that
    `LeaseKeeper.repair_gate` clears it without.
    """

    def __init__(self, lease: LeaseState) -> None:
        self._lease = lease
        self.fresh_token = lease.fresh_token
        self.stopped: Stop | None = None

    def are_ours(self) -> bool:
        """True if the lease has the clients and no pending write gives them up."""
        held_lease, pending = self._lease.confirmed_and_pending()
        if held_lease is None or not held_lease.item.clients:
            return False
        return pending is None or pending.item.clients

    def are_admitted(self) -> bool:
        """True if the clients are ours and not stopped, so that the gate may open."""
        with self._lease.gate.lock:
            return self.are_ours() and self.stopped is None

    def stop(self, epoch: int, until: float) -> Stop:
        """Close the gate until `resume`, under a new token. Raises GateFailed."""
        lease = self._lease
        with lease.gate.lock:
            stop = Stop(epoch, lease.fresh_token(), until)
            self.stopped = stop
            try:
                lease.gate.withhold()
            except GateFailed:
                self.stopped = None
                raise
        return stop

    def resume(self) -> None:
        """End the stop. The gate opens unless the clients have been given, or may have been."""
        with self._lease.gate.lock:
            self.stopped = None
            self._lease.update_gate_deadline()

    def give(self, token: str, to: int) -> bool:
        """Send the write that gives the clients up. False if the stop with this token has ended."""
        lease = self._lease
        with lease.writing:
            with lease.gate.lock:
                stop = self.stopped
                if stop is None or stop.token != token or lease.gate.serving_epoch != stop.epoch:
                    return False
                if settled(lease, stop.epoch) is None or not self.are_ours():
                    return True  # the keeper is still resending a write

                lease.prepare_renewal(lease.clock.now(), change=lambda item: turns.given(item, to))
            lease.send()
        return True

    def take(self, epoch: int, generation: int, other: LeaseItem) -> None:
        """Send the write that takes the clients, if the other generation's lease allows it."""
        with self._lease.writing:
            own = settled(self._lease, epoch)
            if own is not None and turns.may_take(generation, own, other):
                self.write_taken(epoch, other.turn)

    def write_taken(self, epoch: int, turn: int) -> None:
        """Send that write unchecked. An operator's confirmation may replace the other lease (T2)."""
        lease = self._lease
        with lease.writing:
            if settled(lease, epoch) is not None:
                lease.prepare_renewal(lease.clock.now(), change=lambda item: turns.taken(item, turn))
                lease.send()
