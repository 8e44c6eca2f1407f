"""Every kind of order that this agent knows: what lies in this folder with a `COMMAND`."""

from __future__ import annotations

import pkgutil
from collections.abc import Collection, Iterator
from importlib import import_module

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime import commands
from failover_agent.runtime.commands.command import Command, impossible


def _found() -> Iterator[Command]:
    for module in pkgutil.iter_modules(commands.__path__, f"{commands.__name__}."):
        command = getattr(import_module(module.name), "COMMAND", None)
        if isinstance(command, Command):
            yield command


COMMANDS = {command.kind: command for command in _found()}


def command_for(order: OperatorRequest, members: Collection[str]) -> Command:
    """Raises Impossible, or ValueError, where no node could carry it out."""
    command = COMMANDS.get(order.kind)
    if command is None:
        raise impossible(f"order {order.kind!r}", "there is none", f"one of {', '.join(sorted(COMMANDS))}")
    command.check(order, members)
    return command
