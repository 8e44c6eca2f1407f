"""`primacy list`: the account's clusters, found by the tags of their instances."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import click

from primacy.cli.cluster.remote import Json
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable
from primacy_base.common.ownership import CLUSTER, tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import InstanceTypeDef

ROLE = "primacy:role"
CHECK = (
    "Check your AWS credentials, which need ec2:DescribeInstances. To ask only some regions, add --region."
)


@click.command("list")
@click.option(
    "--region",
    "regions",
    multiple=True,
    metavar="REGION",
    help="Only this region; may be repeated. Default: all that the account has enabled.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
def list_clusters(regions: Sequence[str], as_json: bool) -> None:
    """List the clusters of the AWS account, without an inventory.

    It shows what EC2 knows, not whether a cluster is healthy. If a region cannot be read, the others are
    still listed, and the exit status is 1.
    """
    from primacy.controller import aws

    filters = [aws.where("tag-key", CLUSTER), aws.NOT_TERMINATED]
    try:
        session = aws.session(regions[0] if regions else None)
        client = aws.clients(session, aws.BRIEF)
        if not regions:
            enabled = client("ec2", session.region_name or "us-east-1").describe_regions()["Regions"]
            regions = [one["RegionName"] for one in enabled]
        clients = {region: client("ec2", region) for region in regions}
    except (*aws.ERRORS, ValueError) as error:
        raise Failure("AwsCallFailed", f"cannot list the account's clusters: {error}", CHECK) from error
    with ThreadPoolExecutor(8) as threads:
        pending = {name: threads.submit(aws.instances, ec2, Filters=filters) for name, ec2 in clients.items()}
    found: list[Json] = []
    unread: dict[str, str] = {}
    for region, answer in pending.items():
        try:
            found += _clusters(region, answer.result())
        except aws.ERRORS as error:
            unread[region] = str(error)
    found.sort(key=lambda one: (one["name"], one["region"]))
    if as_json:
        click.echo(json.dumps({"clusters": found, "unread": unread}, indent=2))
    elif found:
        click.echo("\n".join(_table(found)))
    elif not unread:
        click.echo(printable(f"No cluster in {', '.join(regions) if len(regions) < 4 else 'any region'}."))
    if unread:
        message = f"cannot list the clusters in {', '.join(unread)}: {next(iter(unread.values()))}"
        failure = Failure("AwsCallFailed", message, CHECK)
        failure.is_answered = True
        raise failure


def _clusters(region: str, instances: Sequence[InstanceTypeDef]) -> Iterator[Json]:
    ours = [one for one in instances if tag_of(one, ROLE)]
    for name in {tag_of(one, CLUSTER) for one in ours}:
        hosts = [one for one in ours if tag_of(one, CLUSTER) == name]
        # Read replicas are normally off, and are not counted as nodes.
        nodes = [one for one in hosts if tag_of(one, ROLE) == "db" and tag_of(one, "Name")[:4] != "read"]
        yield {
            "name": name,
            "region": region,
            "nodes": len(nodes),
            "running_nodes": sum(one["State"]["Name"] == "running" for one in nodes),
            "instances": len(hosts),
            "running_instances": sum(one["State"]["Name"] == "running" for one in hosts),
            "types": sorted({one["InstanceType"] for one in nodes}),
            "vpc": hosts[0].get("VpcId", ""),
        }


def _table(clusters: Sequence[Json]) -> Iterator[str]:
    rows = [["cluster", "region", "nodes running", "instances running", "type", "vpc"]]
    for one in clusters:
        counts = (f"{one[f'running_{what}']} of {one[what]}" for what in ("nodes", "instances"))
        rows.append([printable(one["name"]), one["region"], *counts, ",".join(one["types"]), one["vpc"]])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        yield "  ".join(map(str.ljust, row, widths)).rstrip()
