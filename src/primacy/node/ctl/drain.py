"""`failoverctl drain` and `undrain`: prepare this standby for a planned stop, and end that."""

from __future__ import annotations

from pathlib import Path

import click

from primacy.node.ctl.control import control_client
from primacy.node.ctl.orders import operator
from primacy.node.ctl.output import json_option, print_json, report_errors


@click.command()
@click.option(
    "--timeout",
    "timeout_s",
    type=click.FloatRange(1, 100),
    default=30,
    metavar="SECONDS",
    help="How long to wait. Default: 30.",
)
@click.option("--force", is_flag=True, help="Drain even if strict mode needs this standby for commits.")
@json_option
@click.pass_obj
@report_errors
def drain(path: Path, timeout_s: float, force: bool, as_json: bool) -> None:
    """Take this standby out of the sync set and move its readers, so that stopping it stalls no commit.

    Returns when the primary confirms both. Replication and open sessions continue. The drain lasts until
    `undrain` or the next boot; a shutdown of the host drains automatically. Safe to repeat.
    """
    told = control_client(path).order("drain", timeout_s=timeout_s, force=force, by=operator())
    if as_json:
        print_json({name: value for name, value in told.items() if name != "ok"})
        return
    commits = "no commit waits for it" if told["left_sync_set"] else "commits will block while it is down"
    click.echo(f"{told['node']} is drained: {commits}")
    for endpoint in told["endpoints_left_here"]:
        click.echo(f"endpoint {endpoint} is still routed to it, because no other node can serve it")


@click.command()
@json_option
@click.pass_obj
@report_errors
def undrain(path: Path, as_json: bool) -> None:
    """End this standby's drain. It rejoins the sync set, and gets its readers back after 10 s."""
    told = control_client(path).order("drain", end=True, by=operator())
    if as_json:
        print_json({name: value for name, value in told.items() if name != "ok"})
    else:
        click.echo(f"{told['node']} {'is no longer' if told['changed'] else 'was not'} drained")
