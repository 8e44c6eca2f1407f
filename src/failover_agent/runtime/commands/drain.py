"""Drain this standby before a planned stop, or end the drain (S10).

The standby only reports that it is drained. The lease holder then moves its routes and changes the sync set
in the usual order (S3), and this command waits until the holder confirms both.
"""

from __future__ import annotations

import threading
from collections.abc import Collection
from dataclasses import dataclass

from failover_agent.core.model import ServerState, Unknown
from failover_agent.core.network.endpoints import NO_TARGET
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, DrainRefused
from failover_agent.runtime.commands import drain_check
from failover_agent.runtime.commands.command import Command, CommandContext
from failover_agent.runtime.context import AgentContext

ASK_S = 0.1
HEALTH_CHECKS_S = 1.0  # for proxies to see the changed health check, which nothing here can verify
LONGEST_S = 100.0  # the control socket's client waits a little longer


@dataclass(frozen=True, slots=True)
class Reliance:
    """The commits and endpoints that still rely on this standby, according to the lease holder."""

    left_sync_set: bool
    needed: bool  # strict mode cannot commit without it
    moving: tuple[str, ...]  # endpoints that are still routed here
    staying: tuple[str, ...]  # the same, but no other node can serve them

    def awaited(self, force: bool) -> str:
        waits = [f"endpoint {name} is still routed to it" for name in self.moving]
        may_stay_in_sync_set = force and self.needed
        if not self.left_sync_set and not may_stay_in_sync_set:
            waits.append("it is still in the sync set")
        return "; ".join(waits)


class Drain(Command):
    kind = "drain"
    only_here = True

    def does(self, request: OperatorRequest) -> str:
        return "undrain this node" if request.words.get("end") else "drain this node"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # names no node
        _timeout_s(request)

    def acts_here(self, call: CommandContext) -> bool:  # noqa: ARG002  # any node
        return True

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        request = call.request
        if request.words.get("end"):
            changed = context.drain.end(because=f"ordered by {request.text('by')}")
            _ask_holder(context)  # so that it need not wait for its next poll
            return {"ok": True, "node": context.me, "drained": False, "changed": changed}

        force = request.words.get("force") is True
        if context.keeper.held_lease() is not None:
            raise self._no(request, "it is the primary", "Run `primacy switchover` first.")
        if not force:
            self._refuse_if_needed(request, _ask_holder(context))

        changed = context.drain.begin(request.text("by"))
        found = self._wait(context, request, force)

        context.journal.event("drained", left_sync_set=found.left_sync_set, staying=",".join(found.staying))
        result = {"left_sync_set": found.left_sync_set, "endpoints_left_here": list(found.staying)}
        return {"ok": True, "node": context.me, "drained": True, "changed": changed, **result}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        if context.drain.is_on and seen.held_lease is not None and seen.state() is ServerState.PRIMARY:
            try:
                context.drain.end(because="this node has become the primary")
            except AgentError as error:
                context.journal.problem("ending the drain", error)

    def _refuse_if_needed(self, request: OperatorRequest, found: Reliance | Unknown) -> None:
        if isinstance(found, Unknown):
            hint = "Nothing was changed. Run it again when `primacy status` shows a node `running`."
            raise self._no(request, found.why, hint)
        if found.needed:
            raise self._no(
                request,
                "the mode is strict and no other standby can acknowledge commits",
                "Start or undrain another standby, or run `primacy config replication --mode quorum`."
                " With --force only the readers move, and commits block while this node is down.",
            )

    def _wait(self, context: AgentContext, request: OperatorRequest, force: bool) -> Reliance:
        clock = context.ports.clock
        timeout_s = _timeout_s(request)
        began = clock.now()
        while True:
            found = _ask_holder(context)
            awaited = found.why if isinstance(found, Unknown) else found.awaited(force)
            waited_s = clock.now() - began
            if isinstance(found, Reliance) and not awaited and waited_s >= min(HEALTH_CHECKS_S, timeout_s):
                return found
            if not context.drain.is_on:
                raise self._no(request, "the drain was ended meanwhile", "Check `primacy status`.")
            if waited_s >= timeout_s:
                raise self._no(
                    request,
                    f"after {timeout_s:g} s, {awaited}",
                    "The drain continues. Check `primacy status`, then run"
                    f" `primacy drain --node {context.me}` again to wait for it, or"
                    f" `primacy undrain --node {context.me}`.",
                )
            clock.wait(threading.Event(), ASK_S)

    def _no(self, request: OperatorRequest, why: str, hint: str) -> AgentError:
        expected = "a standby that no commit and no endpoint relies on"
        return self.refused(request, why, expected=expected, hint=hint, error=DrainRefused)


def _timeout_s(request: OperatorRequest) -> float:
    value = request.words.get("timeout_s", 30.0)
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 < value <= LONGEST_S:
        raise ValueError(f"timeout_s must be a number above 0 and at most {LONGEST_S:g}")
    return value


def _ask_holder(context: AgentContext) -> Reliance | Unknown:
    if context.settings.me.replica:  # nothing relies on it, so it can also leave while there is no primary
        return Reliance(left_sync_set=True, needed=False, moving=(), staying=())
    holders = [h.report for h in context.peer_reports() if h.report.holds_lease]
    if not holders:
        return Unknown("no primary answers")
    holder = max(holders, key=lambda report: report.epoch).name

    check = drain_check.COMMAND
    request = OperatorRequest(check.kind, {"name": context.me})
    answer = context.ports.peers.forward(holder, request, check.within_s, again=check.again)
    if isinstance(answer, Unknown):
        return Unknown(f"the primary {holder} does not answer ({answer.why})")
    if not answer.get("ok"):
        return Unknown(f"the agent on {holder} refuses, and may need an upgrade ({answer.get('why')})")
    peer = context.ask(holder)
    if peer is None:
        return Unknown(f"the primary {holder} does not answer")

    zones = {plan.vip: plan.zones for plan in peer.report.routes}
    moving = []
    staying = []
    other_endpoints = [e for e in context.settings.endpoints if e.leads_to != "primary"]
    for endpoint in other_endpoints:
        here = [zone for zone in zones.get(endpoint.vip, ()) if zone.node == context.me]
        if not zones.get(endpoint.vip) or any(zone.because != NO_TARGET for zone in here):
            moving.append(endpoint.name)  # also while the holder has yet to read its routes
        elif here:
            staying.append(endpoint.name)

    left = answer.get("left_sync_set") is True
    needed = answer.get("needed") is True
    return Reliance(left, needed, tuple(moving), tuple(staying))


COMMAND = Drain()
