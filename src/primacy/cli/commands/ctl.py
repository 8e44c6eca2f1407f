"""`primacy ctl` and `primacy psql`: programs that run on one node."""

from __future__ import annotations

import sys
from collections.abc import Sequence

import click
from click.shell_completion import CompletionItem

from primacy.cli.cluster import clients
from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary, status_on
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.terminal import attach
from primacy.cli.console.errors import Failure, SessionLost
from primacy.cli.console.text import note
from primacy.cli.shared.completion import failoverctl_args, failoverctl_command, node_names
from primacy.cli.shared.failoverctl import AS_POSTGRES, run, without_clients
from primacy_base.common import session_options

NO_PRIMARY = "See `primacy status`, or name a node: `primacy psql --node {node}`"
READ_ONLY = {"default_transaction_read_only": "on"}


class _Ctl(click.Command):
    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        if ctx.params.get("args"):
            return failoverctl_args(ctx, incomplete)
        return super().shell_complete(ctx, incomplete)


@click.command(cls=_Ctl, context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False})
@click.option("--node", metavar="NAME", shell_complete=node_names, help="Run it on this node only.")
@click.argument(
    "args",
    metavar="COMMAND…",
    nargs=-1,
    type=click.UNPROCESSED,
    shell_complete=lambda context, _, incomplete: failoverctl_args(context, incomplete),
)
@click.pass_obj
def ctl(cluster: Cluster, node: str | None, args: Sequence[str]) -> None:
    """Run a failoverctl command on the primary or, if that does not answer, on another node.

    The exit status is failoverctl's. If the connection is lost, it is 255 and the command is not sent again.
    But `verify`, `backup create`, `restore` and `reinit` continue on the node, and are followed over a new
    connection; `status --watch` continues on another node. Without COMMAND, list failoverctl's commands.
    """
    if node is None:
        node, args = take_node(args)
    if node is None and _asks_for_help(args):
        failoverctl_command([]).main(list(args) or ["--help"], "failoverctl")
    sys.exit(run(cluster, node, args or ["--help"]))


def _asks_for_help(args: Sequence[str]) -> bool:
    """True if the only option is --help, which therefore is no other option's value."""
    return not args or [arg for arg in args if arg.startswith("-")] in (["-h"], ["--help"])


def take_node(args: Sequence[str]) -> tuple[str | None, list[str]]:
    """Take out a `--node` that follows the command, unless the command has such an option itself."""
    rest = list(args)
    if not any(arg.partition("=")[0] == "--node" for arg in rest):
        return None, rest
    options = [one for one in failoverctl_command(rest).params if isinstance(one, click.Option)]
    with_value = {name for option in options if not option.is_flag for name in option.opts}
    for at, arg in enumerate(rest if "--node" not in with_value else ()):
        if arg == "--":
            break
        if at and rest[at - 1] in with_value:
            continue
        if arg.startswith("--node="):
            return arg.removeprefix("--node="), rest[:at] + rest[at + 1 :]
        if arg == "--node" and at + 1 < len(rest):
            return rest[at + 1], rest[:at] + rest[at + 2 :]
    return None, rest


@click.command(context_settings={"help_option_names": ["--help"], "ignore_unknown_options": True})
@click.option("--node", metavar="NAME", shell_complete=node_names, help="Connect to this node instead.")
@click.argument("args", metavar="[PSQL ARGUMENTS]…", nargs=-1, type=click.UNPROCESSED)
@click.pass_obj
def psql(cluster: Cluster, node: str | None, args: Sequence[str]) -> None:
    """Run psql on the primary, as the superuser postgres.

    File names refer to the node, so redirect local files: `primacy psql app < script.sql`. The node's sudo
    log records the arguments, but not the input. Where the clients do not write, the session is read-only.
    """
    host = cluster.node(node) if node is not None else require_primary(cluster, NO_PRIMARY, STATUS_TIMEOUT_S)
    settings = ["LC_ALL=C.UTF-8", "PGHOST=/run/postgresql", f"PGPORT={host.postgres_port}"]
    if why := _why_read_only(cluster, host):
        note(why)
        settings.append(f"PGOPTIONS={session_options.as_options(READ_ONLY)}")
    try:
        sys.exit(attach(cluster.link(host), [*AS_POSTGRES, "env", "--chdir=/", *settings, "psql", *args]))
    except SessionLost as lost:
        lost.hint = "The last statement may or may not have been committed. Check before you repeat it."
        raise


def _why_read_only(cluster: Cluster, host: Host) -> str:
    """The socket admits the superuser also where the gate keeps the clients out."""
    if without_clients(cluster, host):
        return "the session is read-only. To write on purpose: SET default_transaction_read_only = off"
    if why := _why_not_writer(cluster, host):
        return f"the session is read-only: {why}. `primacy -i PARTNER_INVENTORY psql` connects there"
    return ""


def _why_not_writer(cluster: Cluster, host: Host) -> str:
    """Ask only in a pair. An agent that does not answer must not keep an operator from PostgreSQL."""
    if not (cluster.secrets_dir / "pair.json").is_file():
        return ""
    try:
        return clients.why_not_writable(status_on(cluster, host))
    except Failure:
        return ""
