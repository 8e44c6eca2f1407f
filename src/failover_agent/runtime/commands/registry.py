"""Registry of operator commands: every module in this package that exports `COMMAND`."""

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


def command_for(request: OperatorRequest, members: Collection[str]) -> Command:
    """Look up and validate a command. Raises Impossible or ValueError if no node could execute it."""
    command = COMMANDS.get(request.kind)
    if command is None:
        raise impossible(f"command {request.kind!r}", "unknown", f"one of {', '.join(sorted(COMMANDS))}")
    command.check(request, members)
    return command
