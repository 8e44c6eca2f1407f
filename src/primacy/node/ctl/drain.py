"""`failoverctl drain` and `undrain`: prepare this standby for a planned stop, and end that."""

from __future__ import annotations

from pathlib import Path

import click

from primacy.node.ctl.control import control_client
from primacy.node.ctl.orders import operator
from primacy.node.ctl.output import node_command, respond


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
@node_command
def drain(path: Path, timeout_s: float, force: bool, as_json: bool) -> None:
    """Take this standby out of the sync set and move its readers, so that stopping it stalls no commit.

    Returns when the primary confirms both. Replication and open sessions continue. The drain lasts until
    `undrain` or the next boot; a shutdown of the host drains automatically. Safe to repeat.
    """
    result = control_client(path).order("drain", timeout_s=timeout_s, force=force, by=operator())
    del result["ok"]
    commits = "no commit waits for it" if result["left_sync_set"] else "commits will block while it is down"
    text = f"{result['node']} is drained: {commits}"
    for endpoint in result["endpoints_left_here"]:
        text += f"\nendpoint {endpoint} is still routed to it, because no other node can serve it"
    respond(as_json, result, text)


@click.command()
@node_command
def undrain(path: Path, as_json: bool) -> None:
    """End this standby's drain. It rejoins the sync set, and gets its readers back after 10 s."""
    result = control_client(path).order("drain", end=True, by=operator())
    del result["ok"]
    respond(as_json, result, f"{result['node']} {'is no longer' if result['changed'] else 'was not'} drained")
