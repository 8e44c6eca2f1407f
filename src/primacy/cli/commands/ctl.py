"""`primacy ctl` and `primacy psql`: programs that run on one node."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence

import click
from click.shell_completion import CompletionItem

from primacy.cli.cluster import clients
from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, any_standby, choose, require_primary, status_on
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.lasting import LastingRun
from primacy.cli.cluster.remote import NOT_FOUND, not_installed
from primacy.cli.cluster.terminal import attach, operator
from primacy.cli.cluster.transcript import Transcript
from primacy.cli.commands.completion import failoverctl_args, failoverctl_command, node_names
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure, SessionLost
from primacy.cli.console.text import note
from primacy_base.common import session_options
from primacy_base.common.typed_commands import NODE_VARIABLE, PARTNER_VARIABLE, PROGRAM_VARIABLE

WATCH_OPTIONS = ("--watch", "-w", "--interval")
LONG_COMMANDS = ("verify", "backup", "restore", "reinit")  # their work outlives a connection
NO_PRIMARY = "See `primacy status`, or name a node: primacy psql --node {node}"
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env")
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


def run_verb(cluster: Cluster, node: str | None, args: Sequence[str]) -> int:
    """Like `run`, but the node's messages name the commands of `primacy`."""
    return run(cluster, node, args, is_verb=True)


def environment(host: Host, *, is_verb: bool, generation: str = "") -> list[str]:
    """Return the words that precede failoverctl in a command for `host`. `generation` is for its hints."""
    env = ["env", "LC_ALL=C.UTF-8", f"PRIMACY_OPERATOR={operator()}"]
    if is_verb:
        env += [f"{PROGRAM_VARIABLE}={hints.program(generation)}", f"{NODE_VARIABLE}={host.name}"]
    if is_verb and (partner := hints.partner()):
        env.append(f"{PARTNER_VARIABLE}={shlex.join(partner)}")
    return env


def _environment_on(cluster: Cluster, host: Host, *, is_verb: bool) -> list[str]:
    return environment(host, is_verb=is_verb, generation=_without_clients(cluster, host))


def _without_clients(cluster: Cluster, host: Host) -> str:
    """Return the option that names the node's generation, unless that one is known to have the clients."""
    both = cluster.generations()
    return both.option_of(host) if both and both.option_of(host) != both.with_clients else ""


def run(cluster: Cluster, node: str | None, args: Sequence[str], *, is_verb: bool = False) -> int:
    """Run failoverctl with this process's input and output, and return its exit status."""
    if args[0] in LONG_COMMANDS:
        host = node_for(cluster, node, args)
        return run_long(cluster, host, _environment_on(cluster, host, is_verb=is_verb), args)

    is_watch = args[0] == "status" and any(arg.partition("=")[0] in WATCH_OPTIONS for arg in args)
    while True:
        host = node_for(cluster, node, args)
        argv = [*_environment_on(cluster, host, is_verb=is_verb), "failoverctl", *args]
        try:
            return unless_missing(host, attach(cluster.link(host), argv, prompts=True))
        except SessionLost:
            if node is not None or not is_watch:
                raise
            note(f"lost the connection to {host.name}")


def unless_missing(host: Host, status: int) -> int:
    """Return the exit status of failoverctl. Raises Failure if the node does not have that program."""
    if status == NOT_FOUND:
        raise not_installed(host.name)
    return status


def node_for(cluster: Cluster, node: str | None, args: Sequence[str]) -> Host:
    """Return the node on which a command of failoverctl runs."""
    if args[0] == "take-clients":
        cluster.ignore_clients()
    if node is not None:
        return cluster.node(node)

    needs_no_primary = args[0] == "failover" and "--force" in args
    if needs_no_primary and (standby := any_standby(cluster)):
        return standby
    return _any_node(cluster)


def run_long(cluster: Cluster, host: Host, env: Sequence[str], args: Sequence[str]) -> int:
    """Send a command once, and follow its work over as many connections as it takes. Returns its status."""
    lasting = LastingRun(cluster, host)
    argv = [*env, lasting.variable, "failoverctl", *args]
    transcripts = (Transcript(), Transcript())
    while True:
        try:
            status = attach(cluster.link(host), argv, prompts=True, outlives_us=True, transcripts=transcripts)
            return unless_missing(host, status)
        except SessionLost as lost:
            note(f"lost the connection to {host.name}; reconnecting")
            lasting.find_again(lost)
        argv = [*env, lasting.variable, *lasting.follow]
        for transcript in transcripts:
            transcript.reconnect()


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


def _any_node(cluster: Cluster) -> Host:
    choice = choose(cluster)
    if choice.why_not_primary:
        note(f"{choice.why_not_primary}; using {choice.node.name}")
    return choice.node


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
    if _without_clients(cluster, host):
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
