"""Check that clients reach the primary at the writer's address. Changes nothing.

EC2 accepts a route before packets follow it, and the primary reaches its own address without any route. So
the other nodes connect, each through the route table of its zone.
"""

from __future__ import annotations

import threading
from dataclasses import dataclass, field
from functools import partial

from failover_agent.core.failover.revocation import LEAST_WITNESSES
from failover_agent.core.model import PeerReport, Unknown
from failover_agent.core.regions.partner import qualified
from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import Command, CommandContext
from failover_agent.runtime.context import AgentContext

KIND = "await-writer"
TRYING_S = 3.0  # for each request; the client repeats it
ANSWER_S = 5.0  # for a node's last attempts, and its answer
PAUSE_S = 0.02  # between two attempts


@dataclass(slots=True)
class Reach:
    """The nodes' results. A node that does not answer is in no mapping."""

    waited_s: dict[str, float] = field(default_factory=dict)  # by node: until its successful attempt began
    misrouted: dict[str, str] = field(default_factory=dict)  # by node: why its last attempt failed
    cut_off: dict[str, str] = field(default_factory=dict)  # the same, if the primary's own address fails too

    def failures(self) -> dict[str, str]:
        """Return why nodes did not reach the primary.

        One that is cut off may be the sick one itself. It counts only if no node got through, and another is
        cut off too.
        """
        if self.waited_s or len(self.cut_off) < LEAST_WITNESSES:
            return self.misrouted
        return self.misrouted | self.cut_off

    def after_s(self) -> float | None:
        """Return when the last node reached the primary; None if one did not, or none has tried."""
        return None if self.failures() else max(self.waited_s.values(), default=None)


class AwaitWriter(Command):
    """Asks the other nodes except the one named `sick`, or with the word `from_here` connects itself."""

    kind = KIND
    again = True

    def does(self, request: OperatorRequest) -> str:  # noqa: ARG002  # inherited
        return "check the writer's address"

    def acts_here(self, call: CommandContext) -> bool:  # noqa: ARG002  # any node
        return True

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        # The partner puts our cluster's name before our nodes'.
        primary = call.request.text("primary").removeprefix(qualified(context.settings.cluster, ""))
        if call.request.words.get("from_here") is True:
            return _connect(context, primary)

        regions = context.regions
        if regions and call.request.text("writer") == regions.partner.cluster:
            answer = regions.send(primary, {"step": KIND, "primary": primary}, TRYING_S + 2 * ANSWER_S)
            if not isinstance(answer, Unknown) and answer.get("ok"):
                return dict(answer)
            return _answer(Reach(), has_clients=True)

        # After a change between writing and following, this node may not have read the lease yet.
        is_named = call.request.text("writer") == context.settings.cluster
        if is_named or has_writers(context):
            results = reach(context, primary or call.holder, sick=call.request.text("sick"))
            return _answer(results, bool(context.settings.vips()))
        return _answer(Reach(), has_clients=False)


def _answer(found: Reach, has_clients: bool) -> dict[str, object]:
    return {
        "ok": True,
        "has_clients": has_clients,
        "reached_after_s": found.after_s(),
        "failures": found.failures(),
    }


def has_writers(context: AgentContext) -> bool:
    """False in a standby cluster, and in a generation without the clients (X3, T1)."""
    item = context.keeper.latest()
    return item is not None and item.clients and not item.follows


def reached_after_s(context: AgentContext, primary: str) -> float | None:
    """Return how long clients still wait for a primary that has just begun to serve; None if not known."""
    return reach(context, primary).after_s() if has_writers(context) else None


def reach(context: AgentContext, primary: str, sick: str = "") -> Reach:
    """Have every other node that is in contact, and not `sick`, try to reach `primary`, in parallel."""
    found = Reach()
    request = OperatorRequest(KIND, {"primary": primary, "from_here": True})

    def ask(name: str) -> None:
        if name == context.me:
            answer = _connect(context, primary)
        else:
            response = context.port_to(name).forward(name, request, TRYING_S + ANSWER_S, again=True)
            answer = {} if isinstance(response, Unknown) else dict(response)

        if isinstance(waited_s := answer.get("waited_s"), int | float):
            found.waited_s[name] = waited_s
        elif failure := answer.get("failure"):
            failures = found.cut_off if answer.get("is_cut_off") else found.misrouted
            failures[name] = str(failure)

    reports = {**context.ports.peers.reports(), **context.replica_reports()}
    names = {context.me, *(name for name, report in reports.items() if isinstance(report, PeerReport))}
    if context.settings.vips():
        context.workers.all([partial(ask, name) for name in sorted(names - {primary, sick})])
    return found


def _connect(context: AgentContext, primary: str) -> dict[str, object]:
    clock = context.ports.clock
    began = clock.now()
    while True:
        waited_s = clock.now() - began
        failure = _why_not_reached(context, primary)
        if not failure:
            return {"ok": True, "waited_s": waited_s}
        if clock.now() - began >= TRYING_S:
            return {"ok": True, "failure": failure, "is_cut_off": _is_cut_off(context, primary)}
        clock.wait(threading.Event(), PAUSE_S)


def _is_cut_off(context: AgentContext, primary: str) -> bool:
    settings = context.settings
    port = next(endpoint.port for endpoint in settings.endpoints if endpoint.leads_to == "primary")
    addresses = (member.address for member in settings.members() if member.name == primary)
    return any(isinstance(context.ports.clients.server_at(address, port), Unknown) for address in addresses)


def _why_not_reached(context: AgentContext, primary: str) -> str:
    for endpoint in context.settings.endpoints:
        if endpoint.leads_to != "primary":
            continue

        server = context.ports.clients.server_at(endpoint.vip, endpoint.port)
        if isinstance(server, Unknown):
            return f"{endpoint.vip}: {server.why}"
        # An operator's own certificate may name no node, and then any answer has to do.
        if server != primary and server in (member.name for member in context.settings.members()):
            return f"{endpoint.vip}: {server} answers"
    return ""


COMMAND = AwaitWriter()
