"""Rebuild a standby from the primary (N5). The standby records the request, and its rules carry it out.

`step` is `check` (report the consequences and change nothing), `begin`, or `look` (report the progress).
"""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.model import Server
from failover_agent.core.replication.delayed_standby import delayed_first
from failover_agent.core.replication.reinit import Obstacle, consequences, obstacle
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, ReinitRefused
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, member
from failover_agent.runtime.context import AgentContext

STEPS = ("check", "begin", "look")


class ReinitCommand(Command):
    kind = "reinit"
    within_s = 60.0  # the primary measures its files
    again = True

    def does(self, order: OperatorRequest) -> str:
        return f"rebuild {order.text('name')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "name", members)
        if order.text("step") not in STEPS:
            raise impossible(f"step {order.text('step')!r}", "unknown", f"one of {', '.join(STEPS)}")

    def acts_here(self, asked: CommandContext) -> bool:
        return self.acts_elsewhere(asked) == asked.context.me

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("name")

    def when_silent(self, asked: CommandContext) -> str:
        node = self.acts_elsewhere(asked)
        return f"Check that {node} is up, and `systemctl status failover-agent` there. Then run it again."

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        context, step = asked.context, asked.order.text("step")
        if step == "look" or context.reinit.open_epoch():
            return _progress(asked)
        single_copy = asked.order.words.get("accept_single_copy") is True
        seen = self._checked(asked, single_copy)
        item = seen.item()
        assert item is not None, "a rebuild without a lease has an obstacle"
        context.ports.postgres.verify_upstream(_source(asked), to_clone=True)
        if step == "check":
            return _progress(asked) | {"step": "checked", "warnings": consequences(seen)}
        context.reinit.take(item.epoch, single_copy)
        context.wake()
        return _progress(asked) | {"warnings": consequences(seen)}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        context.reinit.round(seen, has_permit=bool(context.jobs.permit_from))

    def _checked(self, asked: CommandContext, single_copy: bool) -> Snapshot:
        """Return the snapshot in which nothing is in the way. Raises ReinitRefused."""
        seen, context = asked.seen, asked.context
        if seen is None:
            raise self._no(asked, Obstacle("its agent has just started", "Run the command again shortly."))
        if found := obstacle(seen, single_copy):
            raise self._no(asked, found)
        if (job := context.jobs.doing()) not in ("", "start"):
            raise self._no(asked, Obstacle(f"it is busy: {job}", "`failoverctl status` shows the progress."))
        if against := context.sealer.against():
            why = f"it has stopped replicating from {against} for a failover"
            raise self._no(asked, Obstacle(why, "Wait for the failover to end, then run the command again."))
        return seen

    def _no(self, asked: CommandContext, found: Obstacle) -> AgentError:
        expected, hint = "a standby that the cluster can spare", f"{found.hint} Nothing was changed."
        return self.refused(asked.order, found.why, expected=expected, hint=hint, error=ReinitRefused)


def _source(asked: CommandContext) -> str:
    holder = serving_holder(asked.seen) if asked.seen else None
    return holder.name if holder else asked.holder


def _progress(asked: CommandContext) -> dict[str, object]:
    context = asked.context
    request = context.reinit.request  # first: `copied` must not be paired with the old server's streaming
    doing, server = context.jobs.doing(), context.ports.postgres.observe(fresh=True)
    follows = (
        isinstance(server, Server)
        and server.upstream == _source(asked)
        and (server.streaming or delayed_first(context.settings.replay_delay_min, server))
    )
    return {
        "ok": True,
        "node": context.me,
        "source": _source(asked),
        "step": "streaming" if request.step == "copied" and follows and not doing else request.step,
        "doing": doing if request.step != "requested" or context.jobs.permit_from else "",
        "failure": request.why if request.step == "failed" else "",
        "warnings": [],
    }


COMMAND = ReinitCommand()
