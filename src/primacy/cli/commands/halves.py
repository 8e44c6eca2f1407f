"""`primacy provision` and `configure`: the two halves of `apply`, for when the other half cannot run."""

from __future__ import annotations

from collections.abc import Sequence

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.shared import procedure
from primacy.cli.shared.procedure import Procedure

SEE_PLAN = "`primacy plan` lists the changes."


@procedure.command("provision")
def provision(_cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Create or repair only the resources in AWS, as the first half of `apply`.

    It changes no host, so it also works while the nodes are unreachable or unhealthy.
    """
    effect = f"This creates or updates the network, the instances and the permissions. {SEE_PLAN}"
    return Procedure("provision", effect, asks=False, needs_nodes=False)


@procedure.command("configure")
@click.option("-l", "--limit", metavar="HOSTS", help="Configure only these hosts, such as db2.")
def configure(cluster: Cluster, _extra: Sequence[str], *, limit: str | None) -> Procedure:
    """Set up only the existing hosts, as the second half of `apply`.

    It launches and grows nothing in AWS, and does not apply the declared roles and databases.
    """
    effect = f"This installs and configures the software on the hosts of {cluster.name}. {SEE_PLAN}"
    return Procedure("hosts", effect, limit=limit, asks=False)
