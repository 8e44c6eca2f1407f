"""The command line of `primacy drill`."""

from __future__ import annotations

import getpass
import json
import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.commands.drill import remote
from primacy.cli.console import consent, hints
from primacy.cli.console.errors import Failure, not_written
from primacy.cli.console.text import printable, progress

# As in primacy.node.drill.plan, which is too slow to import for --help and completion.
KINDS = ("switchover", "power-loss", "cut-off", "nat", "agent", "region")


@click.command()
@click.argument("kind", type=click.Choice(KINDS, case_sensitive=False), required=False)
@consent.dry_run_option
@consent.yes_option
@consent.lose_slots_option
@consent.lose_unlogged_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
@click.option(
    "--report",
    "file",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    help="Also save the report: as JSON if the name ends in .json, otherwise as text.",
)
@click.option("--list", "listing", is_flag=True, help="List earlier drills, including scheduled ones.")
@click.option(
    "--show", "shown", metavar="ID", help="Print the report of an earlier drill; `last` is the newest."
)
@click.pass_obj
def drill(
    cluster: Cluster,
    /,
    *,
    kind: str | None,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    file: Path | None,
    listing: bool,
    shown: str | None,
    **losses: bool,
) -> None:
    """Cause a fault in the live cluster, and measure the outage and the loss.

    \b
    switchover  the primary hands over to a standby
    power-loss  the primary drops off the network and reboots without flushing its disks
    cut-off     the primary loses its network for 30 to 60 s
    nat         the NAT instance of the primary's zone forwards nothing for 45 s
    agent       the primary's agent is stopped for 30 to 60 s
    region      the standby cluster becomes the writer, and hands back

    It refuses unless the cluster would survive, says what clients will notice, and asks. The nodes undo the
    fault and store the report even if this command is killed. The exit status is 0 only if the drill passed.
    """
    if [bool(kind), listing, bool(shown)].count(True) != 1 or (listing and file):
        raise click.UsageError("Name one drill, or use --show ID, or --list without --report.")
    if file and not os.access(file.parent, os.W_OK):
        raise click.BadParameter(f"cannot write to the directory {file.parent}", param_hint="--report")
    try:
        if listing:
            _list(remote.reports(cluster), as_json)
            return
        if kind and dry_run:
            notices = _check(cluster, kind)["notices"]
            answer = json.dumps({"dry_run": True, "kind": kind, "notices": notices}, indent=2)
            click.echo(answer if as_json else consent.NOTHING_CHANGED)
            return
        report = _run(cluster, kind, yes, **losses) if kind else _earlier(cluster, shown or "")
    except Failure as failure:
        if as_json:
            fields = {"error": failure.name, "message": failure.message, "remedy": failure.hint}
            click.echo(json.dumps(hints.in_document(fields), indent=2))
            failure.is_answered = True
        raise
    click.echo(_render(report, as_json))
    if file:
        try:
            file.write_text(_render(report, file.suffix == ".json") + "\n")
        except OSError as error:
            hint = f"Save it with `primacy drill --show {report['id']} --report FILE`."
            unwritten = not_written(file, error, hint)
            unwritten.is_answered = True
            raise unwritten from error
    sys.exit(0 if report["result"] == "passed" else 1)


def _check(cluster: Cluster, kind: str) -> dict[str, Any]:
    progress(f"Checking whether {cluster.name} would survive the {kind} drill")
    plan = remote.check(cluster, kind)
    for notice in plan["notices"]:
        progress(f"  {notice}")
    return plan


def _run(
    cluster: Cluster, kind: str, yes: bool, *, loses_slots: bool, loses_unlogged: bool
) -> dict[str, Any]:
    plan = _check(cluster, kind)
    if not yes:
        consent.ask(f"Run this drill on {cluster.name}?")
        loses_slots |= bool(plan["lost_slots"])  # the notices have named both
        loses_unlogged |= bool(plan.get("unlogged_loss"))

    try:
        by = os.environ.get("PRIMACY_OPERATOR") or getpass.getuser()
        drill_id = remote.begin(cluster, plan, by, loses_slots=loses_slots, loses_unlogged=loses_unlogged)
        progress(f"Drill {drill_id} has begun")
        return remote.follow(cluster, plan, drill_id)
    except KeyboardInterrupt:
        raise Failure("Canceled", "interrupted; this does not stop the drill", remote.LATER) from None


def _earlier(cluster: Cluster, drill_id: str) -> dict[str, Any]:
    for report in remote.reports(cluster)["reports"]:
        if drill_id in (report["id"], "last"):
            return dict(report)
    raise Failure("BadArgument", f"{cluster.name} has no report {drill_id!r}", "See `primacy drill --list`.")


def _list(listing: Mapping[str, Any], as_json: bool) -> None:
    if as_json:
        click.echo(json.dumps(listing, indent=2))
        return
    rows = [("ID", "RESULT", "OUTAGE", "LOST", "BY")]
    rows += [(listing["running"], "running", "", "", "")] if listing["running"] else []
    for one in listing["reports"]:
        outage = "-" if one["outage_s"] is None else f"{one['outage_s']:.2f} s"
        lost = "-" if one["lost_rows"] is None else str(one["lost_rows"])
        rows.append((one["id"], one["result"], outage, lost, one["by"]))
    for row in rows if len(rows) > 1 else ():
        click.echo(printable("{:29}{:9}{:10}{:6}{}".format(*row)).rstrip())
    if len(rows) == 1:
        click.echo("No drill has run.")


def _render(report: Mapping[str, Any], as_json: bool) -> str:
    from primacy.node.drill.report import text

    return (
        json.dumps(hints.in_document(report), indent=2)
        if as_json
        else "\n".join(map(printable, text(report).split("\n")))
    )
