"""Unfence a node. Executed by the node that receives the command, whether or not it holds the lease."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import Command, CommandContext, member


class Unfence(Command):
    kind = "unfence"
    only_here = True

    def does(self, request: OperatorRequest) -> str:
        return f"unfence {request.text('name')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        member(request, "name", members)

    def acts_here(self, call: CommandContext) -> bool:  # noqa: ARG002  # any node
        return True

    def execute(self, call: CommandContext) -> dict[str, object]:
        settings = call.context.settings
        members = {m.name: m for m in settings.members()}
        return call.context.unfencer.unfence(members[call.request.text("name")])


COMMAND = Unfence()
