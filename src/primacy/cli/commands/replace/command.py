"""The command line of `primacy replace`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import click

from primacy.cli.cluster import pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import arguments, consent
from primacy.cli.console.errors import Failure, reported
from primacy.cli.console.text import say
from primacy_base.inventory.storage import MAX_GIB


def _word(_context: click.Context, _parameter: click.Parameter, typed: str | None) -> str:
    return (typed or "").strip().lower()


def _instance_type(context: click.Context, parameter: click.Parameter, typed: str | None) -> str:
    return _word(context, parameter, typed).removeprefix("db.")  # as RDS writes it


@click.command(short_help="Give a dead or working host a new instance.")
@click.argument("host", required=False, callback=_word)
@click.option("--all", "is_all", is_flag=True, help="Replace all nodes and read replicas, one at a time.")
@click.option(
    "--zone", "--az", callback=_word, metavar="ZONE", help="Default: the host's, unless it is avoided."
)
@click.option(
    "--type",
    "--instance-type",
    "instance_type",
    callback=_instance_type,
    metavar="TYPE",
    help="Default: the inventory's.",
)
@click.option("--keep-volume", "keeps_volume", is_flag=True, help="Move the data volume to the new instance.")
@click.option("--volume", "volume_id", callback=_word, metavar="ID", help="Attach this data volume instead.")
@click.option("--volume-gib", type=arguments.gib(1, MAX_GIB), help="With --all: the new data volumes' size.")
@click.option("--accept-collations", is_flag=True, help="Let a node join whose collation versions differ.")
@consent.lose_slots_option
@consent.lose_unlogged_option
@pair.partner_option_for(
    "In a pair: also run `apply` for the partner, which admits the new node. Required with --all."
)
@pair.extra_vars_option
@consent.previews_without_yes("Do it. Without this, only show the plan.")
@click.pass_obj
def replace(cluster: Cluster, /, extra: Sequence[str], is_all: bool, yes: bool, **given: Any) -> None:
    """Replace the instance of HOST, such as db2 or nat-a, with one from the current image.

    A primary switches over first, which needs consent if it loses logical slots or unlogged rows. A new node
    copies the primary, and an old EBS data volume is kept. After an interruption, repeat the command to
    continue.
    """
    from primacy.cli.commands.replace import all_nodes  # slow to import
    from primacy.cli.hosts import switchover
    from primacy.cli.hosts.replacement import partners, plan, run
    from primacy.cli.hosts.survey import Settings, take_survey
    from primacy.controller import aws

    _check_options(given, is_all=is_all)
    volume_gib = given.pop("volume_gib") or 0
    partner_inventory = given.pop("partner")
    if given.pop("accept_collations"):
        extra = (*extra, "-e", "update_accept_collations=true")

    with reported(), aws.failing_as("AwsCallFailed", plan.AWS_HINT):
        settings = Settings.read(cluster, extra)
        accepted = switchover.Consent(given.pop("loses_slots"), given.pop("loses_unlogged"))
        request = plan.Request(**given, consent=accepted.with_settings(settings.get))
        partner = partners.named(settings, partner_inventory, is_required=is_all)
        survey = take_survey(cluster, settings)
        planned = None if is_all else plan.from_survey(survey, request)
        lines = planned.lines() if planned else all_nodes.lines(cluster, survey, request, volume_gib)
        for line in lines:
            say(line)
        if planned.switches_over if planned else all_nodes.switches_over(survey):
            loss = switchover.foresee(cluster, cluster.node(survey.informant), request.consent)
            for line in loss.lines():
                say(line)
            request.consent.require(loss)
        if settings.has("partner") and (not planned or planned.role == "db"):
            say(partners.note(settings, partner))

        if not yes:
            say("Nothing was changed. To do this, add --yes.")
        elif planned:
            run.replace(cluster, planned, partner)
        else:
            all_nodes.replace(cluster, survey, request, volume_gib, partner)


def _check_options(given: dict[str, Any], *, is_all: bool) -> None:
    if is_all == bool(given["host"]):
        raise Failure("BadArgument", "expected either a host or --all", "For example: `primacy replace db2`")
    if is_all and (given["zone"] or given["volume_id"]):
        raise Failure("BadArgument", "--zone and --volume are for one host", "Name it in place of --all.")
    if given["volume_gib"] and not is_all:
        hint = "Write --all in place of the host: a standby's volume follows the primary's size."
        raise Failure("BadArgument", "--volume-gib is for all nodes", hint)
    if given["volume_gib"] and given["keeps_volume"]:
        raise Failure("BadArgument", "--volume-gib needs new volumes", "Omit --keep-volume.")
