"""`primacy ctl` and `primacy psql`: programs that run on one node."""

from __future__ import annotations

import sys
from collections.abc import Sequence

import click
from click.shell_completion import CompletionItem

from primacy.cli.choose import STATUS_TIMEOUT_S, choose
from primacy.cli.completion import failoverctl_command, failoverctl_words, node_names
from primacy.cli.connection import Cluster, Host
from primacy.cli.errors import Failure, SessionLost
from primacy.cli.terminal import attach, operator
from primacy.cli.text import note

WATCH_OPTIONS = ("--watch", "-w", "--interval")
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env")


class _Ctl(click.Command):
    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        if ctx.params.get("words"):
            return failoverctl_words(ctx, incomplete)
        return super().shell_complete(ctx, incomplete)


@click.command(cls=_Ctl, context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False})
@click.option("--node", metavar="NAME", shell_complete=node_names, help="Run it on this node only.")
@click.argument(
    "words",
    metavar="COMMAND…",
    nargs=-1,
    type=click.UNPROCESSED,
    shell_complete=lambda context, _, incomplete: failoverctl_words(context, incomplete),
)
@click.pass_obj
def ctl(cluster: Cluster, node: str | None, words: Sequence[str]) -> None:
    """Run a failoverctl command on the primary or, if that does not answer, on another node.

    The exit status is failoverctl's. If the connection is lost, it is 255 and the command is not sent again;
    only `status --watch` continues on another node. Without COMMAND, list failoverctl's commands.
    """
    if node is None:
        node, words = take_node(words)
    argv = ["env", "LC_ALL=C.UTF-8", f"PRIMACY_OPERATOR={operator()}", "failoverctl", *(words or ["--help"])]
    only_watches = (
        node is None
        and list(words[:1]) == ["status"]
        and any(word.partition("=")[0] in WATCH_OPTIONS for word in words)
    )
    while True:
        host = cluster.node(node) if node is not None else _any_node(cluster)
        try:
            sys.exit(attach(cluster.link(host), argv, prompts=True))
        except SessionLost:
            if not only_watches:
                raise
            note(f"lost the connection to {host.name}")


def take_node(words: Sequence[str]) -> tuple[str | None, list[str]]:
    """Take out a `--node` that follows the command, unless the command has such an option itself."""
    rest = list(words)
    if not any(word.partition("=")[0] == "--node" for word in rest):
        return None, rest
    options = [one for one in failoverctl_command(rest).params if isinstance(one, click.Option)]
    with_value = {name for option in options if not option.is_flag for name in option.opts}
    for at, word in enumerate(rest if "--node" not in with_value else ()):
        if word == "--":
            break
        if at and rest[at - 1] in with_value:
            continue
        if word.startswith("--node="):
            return word.removeprefix("--node="), rest[:at] + rest[at + 1 :]
        if word == "--node" and at + 1 < len(rest):
            return rest[at + 1], rest[:at] + rest[at + 2 :]
    return None, rest


def _any_node(cluster: Cluster) -> Host:
    choice = choose(cluster)
    if choice.why_not_primary:
        note(f"{choice.why_not_primary}; using {choice.node.name}")
    return choice.node


@click.command(context_settings={"help_option_names": ["--help"], "ignore_unknown_options": True})
@click.option("--node", metavar="NAME", shell_complete=node_names, help="Connect to this node instead.")
@click.argument("words", metavar="[PSQL ARGUMENTS]…", nargs=-1, type=click.UNPROCESSED)
@click.pass_obj
def psql(cluster: Cluster, node: str | None, words: Sequence[str]) -> None:
    """Run psql on the primary, as the superuser postgres.

    File names refer to the node, so redirect local files: `primacy psql app < script.sql`. The node's sudo
    log records the arguments, but not the input.
    """
    host = cluster.node(node) if node is not None else _primary(cluster)
    settings = ("LC_ALL=C.UTF-8", "PGHOST=/run/postgresql", f"PGPORT={host.postgres_port}")
    try:
        sys.exit(attach(cluster.link(host), [*AS_POSTGRES, "env", "--chdir=/", *settings, "psql", *words]))
    except SessionLost as lost:
        lost.hint = "The last statement may or may not have been committed. Check before you repeat it."
        raise


def _primary(cluster: Cluster) -> Host:
    choice = choose(cluster, patience_s=STATUS_TIMEOUT_S)
    if choice.why_not_primary:
        raise Failure(
            choice.why_not_primary,
            hint=f"See `primacy ctl status`, or name a node: primacy psql --node {choice.node.name}",
        )
    return choice.node
