"""`failoverctl`: for people.

Asked all the time, by people and by scripts on hosts that are busy: what only one command needs, and takes
long to load (EC2's and PostgreSQL's clients), is loaded by that command.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, get_args

import click
from rich.console import Console

from failover_agent import config as configuration
from failover_agent.adapters.http.control_client import ControlClient
from failover_agent.adapters.linux.systemd import looks
from failover_agent.cli import table
from failover_agent.cli.backup import backup
from failover_agent.cli.output import confirm, json_option, print_json, report_errors
from failover_agent.cli.restore import restore
from failover_agent.cli.version import own_version
from failover_agent.cli.wait import wait
from failover_agent.core.model import Mode, Stack
from failover_agent.errors import LossNotAccepted

READ_S = 10.0  # by then a node has read what its holder wrote, unless the store is away for it


@click.group(context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--config",
    "path",
    type=click.Path(path_type=Path),
    default=configuration.DEFAULT_PATH,
    show_default=True,
    help="The agent's configuration file.",
)
@click.version_option(own_version(), message="%(version)s")
@click.pass_context
def main(context: click.Context, path: Path) -> None:
    """Look at and steer the cluster, from any of its nodes, as root.

    What is refused is told on standard error with a hint, and the exit status is 1.
    """
    context.obj = path


@main.command()
@json_option
@click.pass_obj
@report_errors
def status(path: Path, as_json: bool) -> None:
    """Show which node is primary, how far the standbys are, where the virtual IP leads, and all problems."""
    cluster = _control(path).cluster()
    if as_json:
        print_json(cluster)
    else:
        table.show(cluster, Console(highlight=False))


@main.command()
@click.option("--to", "target", default="", help="The next primary; the best standby if you name none.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@json_option
@click.pass_obj
@report_errors
def switchover(path: Path, target: str, yes: bool, as_json: bool) -> None:
    """Make another node the primary, losing no row; return when it serves clients.

    It first names the logical replication slots that the other node lacks. Clients' sessions end.
    """
    control = _control(path)
    cluster = control.cluster()
    for member in cluster["members"]:
        if (lost := member.get("lost_logical_slots")) and target in ("", member["name"]):
            click.echo(f"{member['name']} lacks the logical slots {', '.join(lost)}: lost there", err=True)
    if not yes:
        holder, successor = cluster.get("holder") or "nobody", target or "the best standby"
        confirm(f"Hand over from {holder} to {successor}? Sessions of clients will be ended", "a switchover")
    outcome = control.order("switchover", to=target)
    if as_json:
        print_json(outcome)
        return
    outage = outcome.get("outage_s")
    took = f", {float(outage):.2f} s without a primary" if isinstance(outage, int | float) else ""
    click.echo(f"{outcome.get('from')} → {outcome.get('target')}{took}")


@main.command()
@click.option(
    "--mode", type=click.Choice(get_args(Mode)), default=None, help="Switch what a commit waits for to this."
)
@json_option
@click.pass_obj
@report_errors
def config(path: Path, mode: str | None, as_json: bool) -> None:
    """Show which standbys a commit waits for, or switch the mode of the whole cluster while it runs.

    Safe to repeat, on any node. `site.yml` sets the inventory's mode as its last step.
    """
    control = _control(path)
    switched = control.order("mode", mode=mode) if mode else {}
    cluster = _cluster_in(control, mode) if mode else control.cluster()
    told = {"changed": bool(switched.get("changed")), "before": switched.get("before")} if mode else {}
    now = switched.get("mode", cluster["mode"])
    told |= {"mode": now, "sync": cluster["sync"], "read_here": cluster["mode"] == now}
    if not told["read_here"]:
        told["sync"] = None  # of the mode before
    if as_json:
        print_json(told)
        return
    console = Console(highlight=False)
    if mode:
        since = f"since now; it was {told['before']}" if told["changed"] else "already"
        console.print(f"mode {mode} {since}")
    else:
        console.print(f"mode {told['mode']}")
    console.print(table.sync_line(cluster) if told["read_here"] else table.not_read_yet(cluster["mode"]))


def _cluster_in(control: ControlClient, mode: str) -> dict[str, Any]:
    """The cluster, once this node has read of the mode that its holder has written; else as it knows it."""
    cluster = control.cluster()
    for _left in looks(READ_S, every_s=0.2):
        if cluster["mode"] == mode:
            break
        cluster = control.cluster()
    return cluster


@main.command()
@click.argument("decides", type=click.Choice(get_args(Stack)), required=False)
@json_option
@click.pass_obj
@report_errors
def stack(path: Path, decides: str | None, as_json: bool) -> None:
    """Show who decides which node is primary, or let the agents or Pacemaker decide from now on.

    PostgreSQL goes on meanwhile. Safe to repeat, on any node. `change_stack.yml` does all that belongs to it.
    """
    control = _control(path)
    outcome = control.order("stack", stack=decides) if decides else {"stack": control.cluster()["stack"]}
    told: dict[str, Any] = {name: outcome[name] for name in ("stack", "before", "changed") if name in outcome}
    if as_json:
        print_json(told)
    else:
        click.echo(table.stack_told(told))


@main.command()
@json_option
@click.pass_obj
@report_errors
def pause(path: Path, as_json: bool) -> None:
    """Let no node take over by itself while you work on the cluster.

    `switchover` and `failover` still work. Safe to repeat, on any node. It tells since when failover is
    paused.
    """
    _tell_pause(_control(path).order("pause", pause=True), as_json)


@main.command()
@json_option
@click.pass_obj
@report_errors
def resume(path: Path, as_json: bool) -> None:
    """End the pause, from any node; also if the primary is gone and its lease has expired."""
    _tell_pause(_control(path).order("pause", pause=False), as_json)


def _tell_pause(outcome: dict[str, object], as_json: bool) -> None:
    if as_json:
        names = ("paused", "since", "before", "before_since", "changed")
        print_json({name: outcome.get(name) for name in names})
    else:
        click.echo(table.pause_told(outcome))


@main.command()
@click.option("--to", "target", required=True, help="The node that shall take over.")
@click.option(
    "--accept-loss", is_flag=True, help="What the lost primary had and this node has not may be lost."
)
@click.option("--yes", is_flag=True, help="Do not ask.")
@json_option
@click.pass_obj
@report_errors
def failover(path: Path, target: str, accept_loss: bool, yes: bool, as_json: bool) -> None:
    """Make a standby the primary although it lacks rows of the lost one; refused while there is a primary.

    Without --accept-loss nothing is changed: it says what would be lost, and the exit status is 1. An
    accepted loss is noted in DynamoDB and in the journal.
    """
    control = _control(path)
    answer = control.order("failover", to=target, accept_loss=False)
    lost, waits_for = answer["lost"], answer.get("waits_for")
    told = (
        f"the lease last named {lost['lease_lsn']} on timeline {lost['lease_timeline']},"
        f" {target} has {lost['lsn']} on timeline {lost['timeline']}: {lost['bytes']} bytes are missing,"
        " and whatever was written after the lease's last renewal"
    )
    if waits_for:
        told += f"; without a person's word it waits: {waits_for}"
    if not accept_loss:
        raise _loss_not_accepted(target, told, answer)
    click.echo(told, err=True)
    if not yes:
        confirm(f"Let {target} take over and lose this for good?", "a failover with loss")
    outcome = control.order("failover", to=target, accept_loss=True)
    if as_json:
        print_json(outcome)
    else:
        click.echo(
            f"{target} serves in epoch {outcome.get('epoch')}; the accepted loss is noted in the store"
        )


def _loss_not_accepted(target: str, told: str, answer: Mapping[str, Any]) -> LossNotAccepted:
    error = LossNotAccepted(
        told,
        hint="Bring the lost node back, or run it again with --accept-loss. Nothing was changed.",
        object=f"failover to {target}",
        value=f"{answer['lost']['bytes']} bytes are missing there",
        expected="none missing, or --accept-loss",
    )
    error.answer = {name: answer.get(name) for name in ("done", "target", "lost", "waits_for")}
    return error


@main.command()
@click.argument("node")
@click.option("--yes", is_flag=True, help="Do not ask.")
@json_option
@click.pass_obj
@report_errors
def unfence(path: Path, node: str, yes: bool, as_json: bool) -> None:
    """Let a fenced node back: start its machine, or give its subnet the old network ACL back."""
    if not yes:
        confirm(f"Let {node} back into the cluster?", f"letting {node} back")
    outcome = _control(path).order("unfence", name=node)
    if as_json:
        print_json(outcome)
    else:
        click.echo(f"{node} ({outcome.get('instance')}) may come back")


@main.command("confirm-fenced")
@click.argument("node")
@click.option("--yes", is_flag=True, help="Do not ask.")
@json_option
@click.pass_obj
@report_errors
def confirm_fenced(path: Path, node: str, yes: bool, as_json: bool) -> None:
    """Let a failover go on that waits until NODE is fenced: you know that NODE is off or reaches nobody.

    Nothing checks your word. Only the old node's own gate is left to keep it from writing.
    """
    if not yes:
        confirm(
            f"Are you sure that {node} is off or reaches nobody? If it is not, nothing but its own gate"
            " keeps it from writing",
            f"vouching for {node}",
        )
    outcome = _control(path).order("confirm-fenced", name=node)
    if as_json:
        print_json(outcome)
    else:
        click.echo(f"{node} counts as fenced, on your word")


@main.command("gate-table")
@click.pass_obj
@report_errors
def print_gate_table(path: Path) -> None:
    """Print the gate's nftables table, closed, as failover-gate.service loads it at boot."""
    from failover_agent.adapters.linux.gate_table import table_text
    from failover_agent.gate_plan import gate_plan

    click.echo(table_text(gate_plan(configuration.load(path))), nl=False)


@main.command("adopt", hidden=True)
@click.argument("system_identifier")
@click.pass_obj
@report_errors
def adopt_data(path: Path, system_identifier: str) -> None:
    """Make the data directory ready to be a cluster's first; for the playbooks."""
    from failover_agent.adapters.postgres.rebuild import adopt
    from failover_agent.wiring import postgres_plan

    made = adopt.prepare(postgres_plan(configuration.load(path)), system_identifier)
    click.echo(f"{system_identifier} {'was made' if made else 'is'} ready")


@main.command("check-config")
@click.pass_obj
@report_errors
def check_config(path: Path) -> None:
    """Say what is wrong with the configuration file, if anything is."""
    configuration.load(path)
    click.echo(f"{path} is fine")


@main.command()
@click.option(
    "--json", "as_json", is_flag=True, help="For programs: every check, and every problem by its fields."
)
@click.pass_obj
def doctor(path: Path, as_json: bool) -> None:
    """Look at everything this node rests on, changing nothing; exit status 1 when something is wrong."""
    from failover_agent.cli.doctor import look

    look(path, as_json)


@main.command()
@click.argument("name", nargs=-1)
@json_option
@click.pass_obj
@report_errors
def explain(path: Path, name: tuple[str, ...], as_json: bool) -> None:
    """Explain an error, a state, an alarm or a setting: what it means and what to do.

    Without NAME it explains what this node sees now. With NAME it needs no running agent.
    """
    from failover_agent.cli.explain import explain_name, explain_node

    if name:
        explain_name(" ".join(name), as_json)
    else:
        config = configuration.load(path)
        explain_node(config.node, _control(path), as_json)


main.add_command(backup)
main.add_command(restore)
main.add_command(wait)


def _control(path: Path) -> ControlClient:
    return ControlClient(configuration.load(path).run_dir / "control.sock")


if __name__ == "__main__":
    main()
