"""Dispatch requests from the local Pacemaker to the component that handles them."""

from __future__ import annotations

import threading
from typing import cast, get_args

from failover_agent.core.model import Unknown
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.pacemaker.requests import DONE, FAILED, NOT_RUNNING, Answer, Verb

ROUTE_S = 50.0  # below the operation's timeout in Pacemaker's configuration
LOOK_S = 0.1


def answer(context: AgentContext, what: str, node: str) -> Answer:
    if what in get_args(Verb):
        return context.pacemaker.order(cast(Verb, what))
    if what == "fence-off":
        return context.pacemaker_fence.off(node)
    if what == "fence-status":
        return context.pacemaker_fence.status(node)
    if what == "fence-monitor":
        return context.pacemaker_fence.monitor()
    return _led_here(context) if what == "route-monitor" else _wait_until_led_here(context)


def _wait_until_led_here(context: AgentContext) -> Answer:
    """Wait for the routes to point here. The agent moves them automatically once it is serving."""
    clock = context.ports.clock
    until = clock.now() + ROUTE_S
    context.routes_waker.set()
    while (found := _led_here(context)) != DONE and clock.now() < until:
        clock.wait(threading.Event(), LOOK_S)
    return found if found in (DONE, NOT_RUNNING) else Answer(FAILED, found.why)


def _led_here(context: AgentContext) -> Answer:
    """Check with EC2 that every route table routes the primary's virtual IPs to this node."""
    for vip in sorted(context.settings.vips()):
        targets = context.ports.routes.targets(vip)
        if isinstance(targets, Unknown):
            return Answer(FAILED, targets.why)
        if any(interface != context.settings.interface_id for interface in targets.values()):
            return NOT_RUNNING
    return DONE
