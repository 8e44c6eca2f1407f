"""`primacy history`: reads the changes of primary from DynamoDB, without any node."""

from __future__ import annotations

import json
import time
from functools import partial

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import Json
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note

TIMEOUT_S = 10.0
PARTNER_TIMEOUT_S = 3.0  # its region may be down
CHECK = "Check your AWS credentials, which need dynamodb:Query, and --cluster, --region and --table."


@click.command()
@click.option(
    "--limit",
    type=click.IntRange(min=1),
    default=20,
    show_default=True,
    metavar="N",
    help="Show the last N changes. The last 100 are kept.",
)
@click.option("--cluster", "name", metavar="NAME", help="The cluster's name. Default: the inventory's.")
@click.option("--region", metavar="REGION", help="The cluster's region. Default: the inventory's.")
@click.option("--table", metavar="TABLE", help="The DynamoDB table. Default: the inventory's, or primacy.")
@click.option(
    "--generation",
    type=click.IntRange(min=1),
    metavar="N",
    help="The generation, after a blue/green upgrade. Default: the inventory's, or 1 with --cluster.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
@click.pass_obj
def history(
    cluster: Cluster,
    *,
    limit: int,
    name: str | None,
    region: str | None,
    table: str | None,
    generation: int | None,
    as_json: bool,
) -> None:
    """List the changes of primary, newest first, with cause, phases, time without a primary and data loss.

    It reads DynamoDB with your AWS credentials and needs no node. If the instances no longer exist, give
    --cluster and --region; the inventory is then not read.
    """
    from primacy.node.monitor.history.text import as_text
    from primacy_base.inventory import defaults

    is_of_inventory = not name
    if not (name and region):
        try:
            generation = generation or (1 if name else cluster.nodes[0].generation)
            name, region, table = name or cluster.name, region or cluster.region, table or cluster.store_table
        except Failure as error:
            raise error.with_hint(f"Give --cluster and --region. Or: {error.hint}") from error
    table = table or defaults.literals()["primacy_store_table"]
    changes = _read(name, region, table, generation or 1, TIMEOUT_S)[:limit]
    if is_of_inventory:
        _add_partners_counts(cluster, changes, table)

    if as_json:
        click.echo(
            json.dumps(
                {"read_at": time.time(), "error": None, "changes": hints.in_document(changes)}, indent=2
            )
        )
    else:
        click.echo(hints.addressed(as_text(changes)))


def _add_partners_counts(cluster: Cluster, changes: list[Json], own_table: str) -> None:
    """Only the cluster that lost the commits can count them, so a takeover's loss is in its history."""
    from primacy.node.monitor.history import lost_commits
    from primacy_base.inventory import partner_place

    if not any(map(lost_commits.awaits_partners_count, changes)):
        return
    partner = partner_place.named(cluster.inventory)
    if not partner.get("region"):
        return

    sources = hints.partner()
    table = (partner_place.written(sources) if sources else {}).get("primacy_store_table") or own_table
    read = partial(_read, partner["cluster"], partner["region"], table, timeout_s=PARTNER_TIMEOUT_S)
    try:
        theirs = read(1)  # first, because reading the inventory of a lost region would take long
        if sources and (generation := Cluster(sources).nodes[0].generation) > 1:
            theirs = read(generation)
    except Failure as failure:
        note(f"the partner's count of lost commits is unknown: {failure.message}")
        return
    lost_commits.add_partners(changes, theirs, partner["cluster"])


def _read(name: str, region: str, table: str, generation: int, timeout_s: float) -> list[Json]:
    """Raises Failure."""
    from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
    from failover_agent.core.lease.turns import partition_key
    from failover_agent.errors import AgentError
    from primacy.controller import aws
    from primacy.node.monitor.history.changes import read_changes

    where = f"cannot read the history of {name} from table {table} in {region}"
    try:
        session = aws.session(region)
        if session.get_credentials() is None:
            raise Failure("AwsCallFailed", f"{where}: there are no AWS credentials", CHECK)
        client, partition = aws.clients(session)("dynamodb"), partition_key(name, generation)
        store = DynamoLeaseStore(client, table=table, cluster=partition, request_timeout_s=timeout_s)
        return read_changes(store)
    except Failure:  # it is an AgentError too
        raise
    except (AgentError, *aws.ERRORS) as error:
        raise Failure("AwsCallFailed", f"{where}: {getattr(error, 'value', '') or error}", CHECK) from error
