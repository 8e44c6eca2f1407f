"""`primacy remove`: takes Primacy off the hosts, and leaves a plain PostgreSQL."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.description import describe
from primacy.cli.console import consent
from primacy.cli.console.errors import Failure
from primacy.cli.shared import procedure
from primacy.cli.shared.completion import NodeName
from primacy.cli.shared.procedure import Procedure

LOSSES = (
    "PostgreSQL keeps running, without failover and synchronous replication. Any IAM logins end, and a load"
    " balancer for readers sends sessions to every node."
)


@procedure.command("remove")
@click.argument("nodes", metavar="[NODE]...", type=NodeName(), nargs=-1)
@click.option("--all", "is_all", is_flag=True, help="Remove it from the whole cluster.")
@click.option("--stop-standbys", is_flag=True, help="Shut the standbys down. Default: they keep replicating.")
@click.option("--unbind-vips", is_flag=True, help="With --all: the primary releases the virtual IPs.")
@click.option("--stop-backups", is_flag=True, help="With --all: end the archiving and the backups.")
def remove(
    cluster: Cluster,
    extra: Sequence[str],
    *,
    nodes: Sequence[str],
    is_all: bool,
    stop_standbys: bool,
    unbind_vips: bool,
    stop_backups: bool,
) -> Procedure:
    """Remove Primacy from the cluster or from standbys, and keep their instances and PostgreSQL.

    For NODE, first lower primacy_node_count or primacy_replicas.max. It then loses its access to the primary.
    To terminate instances, use `shrink` or `teardown`.
    """
    if is_all == bool(nodes):
        raise click.UsageError("Name the standbys, or give --all.")
    if nodes and (unbind_vips or stop_backups):
        raise click.UsageError("--unbind-vips and --stop-backups apply only to --all.")

    variables: dict[str, object] = {"remove_confirm": str(cluster.name), "remove_hosts": list(nodes)}
    if stop_standbys:
        variables["remove_standbys"] = "stop"
    if unbind_vips:
        variables["remove_vip"] = "unbind"
    if stop_backups:
        variables["remove_backup"] = "stop"

    if is_all:
        return Procedure(
            "remove", f"This removes Primacy from {cluster.name}. {LOSSES}", variables, preview=()
        )
    _require_surplus(cluster, nodes, extra)
    effect = f"This takes {', '.join(nodes)} out of {cluster.name}. The instances and their data are kept."
    return Procedure("remove", effect, variables, preview=(), needs_apply=True)


def _require_surplus(cluster: Cluster, nodes: Sequence[str], extra: Sequence[str]) -> None:
    """The final `apply` would launch a new instance for a node that the inventory still has."""
    names = [cluster.node(node).name for node in nodes]
    surplus = describe(cluster.inventory, extra)["surplus"]
    if wanted := [name for name in names if name not in surplus]:
        hint = (
            "Lower primacy_node_count, or primacy_replicas.max for a read replica. The nodes with the highest"
            f" numbers leave. {consent.NOTHING_CHANGED}"
        )
        raise Failure("NotConfigured", f"the inventory still has {', '.join(wanted)}", hint)
