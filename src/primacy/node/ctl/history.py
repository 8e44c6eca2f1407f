"""`failoverctl history`: reads the changes of primary from DynamoDB."""

from __future__ import annotations

import time
from pathlib import Path

import click

from primacy.node.ctl.control import lease_store
from primacy.node.ctl.output import node_command, print_json, show

TIMEOUT_S = 10.0


@click.command()
@click.option(
    "--limit",
    type=click.IntRange(min=1),
    default=20,
    show_default=True,
    metavar="N",
    help="Show the last N changes. The last 100 are kept.",
)
@node_command
def history(path: Path, limit: int, as_json: bool) -> None:
    """List the changes of primary, newest first, with cause, phases, the clients' outage and data loss.

    `no primary` is the time in which no gate was open. `outage` begins with the old primary's last progress,
    and ends when another node first connects through the writer endpoint.

    It reads DynamoDB, so neither the agent nor the monitor needs to be running.
    """
    from primacy.node.monitor.history.changes import read_changes
    from primacy.node.monitor.history.text import as_text

    changes = read_changes(lease_store(path, TIMEOUT_S))[:limit]
    if as_json:
        print_json({"read_at": time.time(), "error": None, "changes": changes})
    else:
        show(as_text(changes))
