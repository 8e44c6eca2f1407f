"""`primacy backup`: the node's commands for backups, the restore test, and turning backups on and off."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster import inventory_files
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.shared import procedure
from primacy.cli.shared.procedure import (
    Procedure,
    accepted,
    accepted_losses,
    in_turn,
    loss_options,
    outage_option,
)
from primacy.cli.shared.verbs import CHANGE, REPORT, verb
from primacy_base.inventory import defaults
from primacy_base.inventory.features import is_true


@procedure.command("test")
@click.option("--to", metavar="TIME", help="The target time. Default: a random one.")
def restore_test(cluster: Cluster, _extra: Sequence[str], *, to: str | None) -> Procedure:
    """Restore the backups on a temporary instance, and compare the data with the cluster's."""
    effect = f"This restores the backups of {cluster.name} on a temporary instance, and then terminates it."
    return Procedure("prove_backup", effect, {"prove_backup_to": to} if to else {}, asks=False, preview=())


@procedure.command("enable")
@outage_option
@loss_options
def enable(cluster: Cluster, extra: Sequence[str], *, accept_outage: bool, **losses: bool) -> Procedure:
    """Turn backups on, after you have set `primacy_backup: true`. PostgreSQL restarts."""
    return _switch(cluster, extra, is_wanted=True, accept_outage=accept_outage, **losses)


@procedure.command("disable")
@outage_option
@loss_options
def disable(cluster: Cluster, extra: Sequence[str], *, accept_outage: bool, **losses: bool) -> Procedure:
    """Turn backups off, after you have set `primacy_backup: false`. PostgreSQL restarts."""
    return _switch(cluster, extra, is_wanted=False, accept_outage=accept_outage, **losses)


def _switch(
    cluster: Cluster, extra: Sequence[str], *, is_wanted: bool, accept_outage: bool, **losses: bool
) -> Procedure:
    """The playbook follows the inventory, so it would do the opposite of the command if they disagreed."""
    values = inventory_files.variables(cluster.inventory, ["primacy_backup"], extra)
    if is_true(defaults.setting(values, "primacy_backup")) != is_wanted:
        message = f"the inventory has backups turned {'off' if is_wanted else 'on'}"
        hint = f"Set `primacy_backup: {str(is_wanted).lower()}` in it, and repeat the command."
        raise Failure("NotConfigured", message, hint)

    nodes = [host.name for host in (*cluster.nodes, *cluster.replicas)]
    turns = f"This turns the backups of {cluster.name} {'on' if is_wanted else 'off'}"
    effect = in_turn(cluster, f"{turns}, and restarts PostgreSQL on {', '.join(nodes)}", nodes)
    variables = accepted("backup_without_standby", accept_outage) | accepted_losses(**losses)
    return Procedure("backup", effect, variables, preview=(), follows_an_edit=True)


backup = click.Group(
    "backup",
    [
        verb(["backup", "status"], REPORT),
        verb(["backup", "list"], REPORT),
        verb(["backup", "create"], CHANGE),
        verb(["backup", "delete"], CHANGE),
        restore_test,
        enable,
        disable,
    ],
    help="Show, take, delete and test backups, or turn them on. Regular backups run automatically.",
)
