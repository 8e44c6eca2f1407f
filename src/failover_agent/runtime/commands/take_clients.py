"""Take the clients from a generation that is lost for good (T2).

The holder waits for the other lease to expire, and writes into it what its holder would have written. So a
lost generation that returns has no clients. Promises can keep its gate open without renewals (P1), which is
why an operator must confirm that its instances are stopped.
"""

from __future__ import annotations

import threading
from collections.abc import Collection

from failover_agent.core.lease.turns import revoked
from failover_agent.core.model import LeaseItem, Unknown, Version, WriteAccepted
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import HeldLease
from failover_agent.core.timings import CLOCK_RATE_ERROR
from failover_agent.errors import AgentError
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, log_request
from failover_agent.runtime.commands.turn import STEP_S

POLL_S = 0.05
_ALIVE = "Nothing was changed. Use `primacy migrate switch` or `back`, or stop that generation's instances."


class TakeClients(Command):
    kind = "take-clients"
    within_s = 60.0

    def does(self, request: OperatorRequest) -> str:  # noqa: ARG002  # inherited
        return "take the clients"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        value = request.words.get("other_is_stopped")
        if value is not True:
            raise impossible("other_is_stopped", repr(value), "true, once its instances are stopped")

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        held_lease = self._held_lease(call)
        result: dict[str, object] = {"ok": True, "generation": context.generations.number, "changed": True}
        if held_lease.item.clients:
            return result | {"changed": False}
        if names := context.generations.poll():
            why = f"the other generation is running: {', '.join(names)} answered"
            raise self.refused(call.request, why, expected="stopped instances", hint=_ALIVE)

        other = context.generations.read_other()
        if isinstance(other, Unknown):
            raise self._unsure(call, f"the other generation's lease cannot be read: {other.why}")
        if other is not None:
            self._revoke(call, other, held_lease.item)

        log_request(context, call.request, held_lease.epoch)
        until = context.ports.clock.now() + STEP_S
        while True:
            held_lease = self._held_lease(call)
            if held_lease.item.clients:
                return result
            if context.ports.clock.now() >= until:
                raise self._unsure(call, f"the lease update was not confirmed within {STEP_S:g} s")
            if context.generations.read_other() is None:
                context.keeper.clients.write_taken(held_lease.epoch, held_lease.item.turn + 1)
            context.wake()
            context.ports.clock.wait(threading.Event(), POLL_S)

    def _revoke(self, call: CommandContext, other: LeaseItem, own: LeaseItem) -> None:
        """Write the other lease, provided that it stays as it is for its ttl (L4)."""
        context = call.context
        generations = call.context.generations
        assert generations.other is not None
        context.ports.clock.wait(threading.Event(), other.ttl_s * (1 + 2 * CLOCK_RATE_ERROR))
        new = revoked(other, own, generations.number)
        new = new.but(token=context.keeper.clients.fresh_token())
        outcome = generations.other.store.write(new, only_if=Version(other.epoch, other.token))
        if isinstance(outcome, Unknown):
            raise self._unsure(call, f"the other generation's lease could not be written: {outcome.why}")
        if not isinstance(outcome, WriteAccepted):
            why = "the other generation is running: its lease was renewed"
            raise self.refused(call.request, why, expected="an expired lease", hint=_ALIVE)

    def _held_lease(self, call: CommandContext) -> HeldLease:
        held_lease = call.context.keeper.held_lease()
        if held_lease is None:
            raise self._unsure(call, f"{call.context.me} has lost the lease")
        return held_lease

    def _unsure(self, call: CommandContext, why: str) -> AgentError:
        hint = "Check `primacy status`, then run the command again; it is safe to repeat."
        return self.refused(call.request, why, expected="an updated lease", hint=hint)


COMMAND = TakeClients()
