"""Lets a fenced node back: done by the node that is asked, whoever holds the lease."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import Command, CommandContext, member


class Unfence(Command):
    kind = "unfence"
    only_here = True

    def does(self, order: OperatorRequest) -> str:
        return f"let {order.text('name')} back"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "name", members)

    def acts_here(self, asked: CommandContext) -> bool:  # noqa: ARG002  # whoever is asked
        return True

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        settings = asked.context.settings
        members = {m.name: m for m in (settings.me, *settings.others)}
        return asked.context.unfencer.unfence(members[asked.order.text("name")])


COMMAND = Unfence()
