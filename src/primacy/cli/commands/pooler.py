"""`primacy pooler`: the tasks for connection poolers that `apply` does not cover."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.generation import as_group_db, postgres_settings
from primacy.cli.shared import procedure
from primacy.cli.shared.procedure import Procedure


@procedure.command("passwords")
def passwords(cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Give PgBouncer the roles' current passwords, after you have changed roles with SQL.

    Only PgBouncer on Debian 12 keeps a copy of them. For a newer one, this repairs its way to look them up.
    """
    effect = f"This updates the logins in the poolers of {cluster.name}. Sessions continue."
    if not (cluster.generations() and any(host.group == "db_previous" for host in cluster.hosts)):
        return Procedure("pool_passwords", effect, asks=False)

    version = int(postgres_settings(cluster, cluster.nodes)["version"])
    source, variables = as_group_db(cluster.nodes[0].generation, version)
    return Procedure("pool_passwords", effect, variables, asks=False, more_sources=[source])


@procedure.command("for-rds")
def for_rds(_cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Set up pgpool-II on your own hosts, in front of RDS or Aurora. It needs no cluster."""
    effect = "This sets up pgpool-II on the hosts of the group pool. If it restarts, its sessions end."
    return Procedure("pgpool_rds", effect, preview=(), needs_nodes=False)


@procedure.command("image")
def image(_cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Write the build context of a container image with pgpool-II. It needs no cluster."""
    effect = "This writes the image's build context and its certificate on this computer."
    return Procedure("pgpool_container", effect, asks=False, preview=(), needs_nodes=False)


pooler = click.Group(
    "pooler",
    [passwords, for_rds, image],
    help="Update PgBouncer's passwords, or set up pgpool-II outside a cluster.",
)
