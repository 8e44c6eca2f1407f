"""Shell completion. It never contacts AWS or a host: names come from the inventory as it was last read."""

from __future__ import annotations

import click
from click.shell_completion import CompletionItem, ShellComplete

from primacy.cli.cluster import inventory

NODE_PARAMETERS = ("node", "nodes", "target")  # those of failoverctl that take a node's name


def node_names(context: click.Context, _: click.Parameter | None, incomplete: str) -> list[str]:
    """Complete the name of a database node."""
    sources = [str(source) for source in context.find_root().params.get("inventory") or ()]
    hosts = last_read.hosts if (last_read := inventory.cached(sources)) else ()
    names = (host.name for host in hosts if host.group in ("db", "db_next"))
    return [name for name in names if name.startswith(incomplete)]


class NodeName(click.types.StringParamType):
    """Text that is completed with the nodes' names."""

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        return [CompletionItem(name) for name in node_names(ctx, param, incomplete)]


def failoverctl_command(args: list[str]) -> click.Command:
    """Return the subcommand of this installation's failoverctl that `args` name, or else its group."""
    from primacy.node.ctl.main import main

    command: click.Command = main
    for arg in args:
        if isinstance(command, click.Group):
            command = command.commands.get(arg, command)
    return command


def failoverctl_args(context: click.Context, incomplete: str) -> list[CompletionItem]:
    """Complete the next word after `ctl`, as failoverctl itself would."""
    args = list(context.params.get("args") or ())
    found = ShellComplete(failoverctl_command([]), {}, "failoverctl", "").get_completions(args, incomplete)
    if not found and args:
        for parameter in failoverctl_command(args).params:
            is_next = isinstance(parameter, click.Argument) or args[-1] in parameter.opts
            if is_next and parameter.name in NODE_PARAMETERS:
                return [CompletionItem(name) for name in node_names(context, None, incomplete)]
    return found
