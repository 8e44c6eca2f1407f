"""Pass the clients between the cluster's two generations, one step per request (T1).

    close    hold the poolers, close the gate, end the sessions; returns a token
    reopen   undo `close`; returns whether this generation still has the clients
    give     with that token: write into the lease that the other generation has the clients
    take     read that in the other generation's lease, write it into this one, and serve
    look     this node's state, for the other generation's holder

With `other: true` the request is for the other generation. The holder executes each step between two
decisions, so none overlaps a switchover or the binding of a virtual IP.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from failover_agent.core.lease.turns import may_take
from failover_agent.core.model import LeaseItem, Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import HeldLease, Snapshot
from failover_agent.errors import AgentError, PeerSilent
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.handover import pause_poolers
from failover_agent.runtime.commands.command import Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext

STOP_S = 60.0  # after `close`, this generation serves again unless it has given the clients up
SESSIONS_S = 3.0  # for the clients' backends to exit
STEP_S = 10.0
ROUTED_S = 3.0  # `take` waits this long for the routes, and succeeds without them
STEPS = {
    "close": "stop the clients",
    "reopen": "admit the clients again",
    "give": "give the clients to the other generation",
    "take": "take the clients from the other generation",
    "look": "report to the other generation",
}
Result = dict[str, object] | None  # of a step; None: not known yet
_AGAIN = "Check `primacy status` in both generations, then run the command again."


class Turn(Command):
    """The steps of a turn. `give` and `execute` run on the request's thread; `in_round` runs the step."""

    kind = "turn"
    within_s = STEP_S + ROUTED_S + 2
    again = True

    def does(self, request: OperatorRequest) -> str:
        return STEPS[request.text("step")]

    def works_in_a_pair(self, request: OperatorRequest) -> bool:  # noqa: ARG002  # inherited
        return False

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if request.text("step") not in STEPS:
            raise impossible("step", repr(request.text("step")), f"one of {', '.join(STEPS)}")
        request.text("token")

    def give(self, call: CommandContext) -> dict[str, object]:
        generations = call.context.generations
        request = call.request
        other = generations.other.number if generations.other else None
        try:
            if other is None or request.words.get("from", other) != other:
                expected = f"other_generation {request.words.get('from', 'to be set')}"
                raise self._misconfigured(call, f"other_generation {other or 'unset'}", expected)
            if request.words.get("to", generations.number) != generations.number:
                expected = f"generation {request.words['to']}"
                raise self._misconfigured(call, f"generation {generations.number}", expected)
            if request.words.get("other") is True and "from" not in request.words:
                return self._ask_other(call)
        except AgentError as error:
            return error.refusal(self.does(request))

        if request.text("step") == "look":
            return generations.report()
        return super().give(call)

    def _misconfigured(self, call: CommandContext, found: str, expected: str) -> AgentError:
        why = f"agent.yml of {call.context.me} has {found}"
        hint = "Configure both generations: run `primacy migrate start` again."
        return self.refused(call.request, why, expected=expected, hint=hint)

    def _ask_other(self, call: CommandContext) -> dict[str, object]:
        """Send the request to the first node of the other generation that answers."""
        generations = call.context.generations
        request = call.request
        words = {word: request.text(word) for word in ("step", "token")}
        lease_can_answer = words["step"] in ("reopen", "give")
        if lease_can_answer and self._other_has_given(call.context, read=False):
            return {"ok": True, "clients": False}

        response = None
        silent = []
        for name in generations.holder_first():
            answer = generations.send(name, words, self.within_s + 1)
            if not isinstance(answer, Unknown) and "ok" in answer:
                response = dict(answer)
                break
            reason = answer.why if isinstance(answer, Unknown) else answer.get("why")
            silent.append(f"{name}: {reason}")

        if response and response["ok"]:
            return response
        if lease_can_answer and self._other_has_given(call.context, read=True):
            return {"ok": True, "clients": False}
        if response:
            return response
        why = f"no agent of the other generation answers ({'; '.join(silent)})"
        raise self.refused(request, why, expected="a response", hint=_AGAIN, error=PeerSilent)

    def _other_has_given(self, context: AgentContext, *, read: bool) -> bool:
        """True if the leases show that. They answer even if the other generation has failed since."""
        generations = context.generations
        held_lease = context.keeper.uncontested_lease()
        if held_lease is not None and context.keeper.clients.are_ours():
            return True
        if not read:
            return False
        item = generations.read_other()
        return isinstance(item, LeaseItem) and item.given_to == generations.number

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        request = call.request
        takes = request.text("step") == "take"
        if takes:
            self._check_offer(context, request)

        late = self._failed(request, f"{context.me} has not completed it within {STEP_S:g} s")
        result = self.wait_for_round(call, STEP_S, late).result
        assert isinstance(result, dict)
        if takes:
            result["routed"] = context.ports.clock.wait(context.generations.routed, ROUTED_S)
        return {"ok": True, "holder": context.me, **result}

    def _check_offer(self, context: AgentContext, request: OperatorRequest) -> None:
        if context.keeper.clients.are_ours():
            return
        other = context.generations.read_other()
        held_lease = context.keeper.held_lease()
        if isinstance(other, Unknown):
            raise self._failed(request, f"the other generation's lease cannot be read: {other.why}")
        if held_lease is None:
            return

        is_offered = other is not None and may_take(context.generations.number, held_lease.item, other)
        if not held_lease.item.clients and not is_offered:
            raise self._failed(request, "the other generation has not given them up")

    def _failed(self, request: OperatorRequest, why: str) -> AgentError:
        return self.refused(request, why, expected="a completed step", hint=_AGAIN)

    # In the loop

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: ARG002  # inherited
        _end_stop_when_due(context)
        _take_what_is_given(context)
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return

        steps: dict[str, Callable[[AgentContext, HeldLease, OperatorRequest], Result]]
        steps = {"close": self._close, "reopen": self._reopen, "give": self._give, "take": self._take}
        try:
            held_lease = context.keeper.held_lease()
            if held_lease is None:
                raise self._failed(ticket.request, f"{context.me} has lost the lease")
            result = steps[ticket.request.text("step")](context, held_lease, ticket.request)
        except AgentError as error:
            context.pending.close(ticket, error=error)
        else:
            if result is not None:  # else the next round tries again
                context.pending.close(ticket, result)

    def _close(
        self, context: AgentContext, held_lease: HeldLease, request: OperatorRequest
    ) -> dict[str, object]:
        keeper = context.keeper
        if not keeper.clients.are_ours():
            raise self._failed(request, f"generation {context.generations.number} does not have the clients")
        if keeper.serving_epoch() != held_lease.epoch:
            raise self._failed(request, f"{context.me} holds the lease, but is not serving yet")

        if keeper.clients.stopped is None:
            pause_poolers(context, hold_s=STOP_S)

        stop = keeper.clients.stop(held_lease.epoch, context.ports.clock.now() + STOP_S)
        try:
            keeper.gate.disconnect()
            context.unbind_vips()
            context.ports.postgres.end_client_sessions(SESSIONS_S)
        except AgentError:
            _resume(context, "the sessions could not be ended")
            raise

        context.journal.event("clients-stopped", epoch=held_lease.epoch, turn=held_lease.item.turn)
        crash_point("clients-stopped-before-give")
        return {"token": stop.token}

    def _reopen(self, context: AgentContext, _held_lease: HeldLease, _: OperatorRequest) -> Result:
        _resume(context, "requested")
        held_lease = context.keeper.uncontested_lease()  # else a successor may have given the clients up
        if held_lease is None:
            return None
        if held_lease.item.clients and not context.keeper.clients.are_ours():
            return None
        return {"clients": held_lease.item.clients}

    def _give(self, context: AgentContext, held_lease: HeldLease, request: OperatorRequest) -> Result:
        clients = context.keeper.clients
        other = context.generations.other
        assert other is not None
        if clients.are_ours():
            is_given = clients.give(request.text("token"), other.number)
            if not is_given and clients.are_ours():
                raise self._failed(request, "the clients have not been stopped without a break since `close`")
            crash_point("given-before-answer")

        held_lease = context.keeper.held_lease() or held_lease
        if held_lease.item.clients:
            return None
        if held_lease.item.given_to != other.number:
            raise self._failed(request, f"generation {context.generations.number} does not have the clients")
        _end_stop_when_due(context)
        return {"clients": False, "turn": held_lease.item.turn}

    def _take(self, context: AgentContext, held_lease: HeldLease, _: OperatorRequest) -> Result:
        if not context.keeper.gate.admits_writers():
            return None
        return {"clients": True, "turn": held_lease.item.turn}


def _end_stop_when_due(context: AgentContext) -> None:
    stop = context.keeper.clients.stopped
    held_lease = context.keeper.held_lease()
    if stop is None:
        return
    if held_lease is None or held_lease.epoch != stop.epoch:
        _resume(context, "the epoch has ended")
    elif not held_lease.item.clients:
        context.keeper.clients.resume()
        context.journal.event(
            "clients-given", to=held_lease.item.given_to, turn=held_lease.item.turn, epoch=held_lease.epoch
        )
        context.routes_waker.set()
    elif context.ports.clock.now() >= stop.until:
        _resume(context, f"they were not given within {STOP_S:g} s")


def _resume(context: AgentContext, because: str) -> None:
    if context.keeper.clients.stopped is not None:
        context.keeper.clients.resume()
        context.journal.event("clients-stop-ended", because=because)
        _serve(context)


def _take_what_is_given(context: AgentContext) -> None:
    generations = context.generations
    held_lease = context.keeper.held_lease()
    if held_lease is None:
        return
    if not held_lease.item.clients:
        generations.lacked_in = held_lease.epoch
        generations.routed.clear()

    offer = generations.offer
    if offer and may_take(generations.number, held_lease.item, offer):
        context.keeper.clients.take(held_lease.epoch, generations.number, offer)
        crash_point("taken-before-bind")

    if generations.lacked_in == held_lease.epoch and context.keeper.clients.are_ours():
        generations.lacked_in = 0
        turn = (context.keeper.held_lease() or held_lease).item.turn
        old = offer.last_holder if offer else ""
        facts = {"turn": turn, "generation": generations.number, "old": old}
        context.journal.event("clients-taken", epoch=held_lease.epoch, **facts)
        _serve(context)


def _serve(context: AgentContext) -> None:
    """Bind and route now, instead of in the next round. The gate has followed the lease already."""
    if context.keeper.serving_epoch():
        context.bind_vips()
    context.routes_waker.set()
    context.endpoints_waker.set()


COMMAND = Turn()
