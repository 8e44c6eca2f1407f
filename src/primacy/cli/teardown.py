"""`primacy teardown`: deletes a cluster. In a pair, it first leaves the database to the partner."""

from __future__ import annotations

import json
import shlex
from collections.abc import Sequence

import click

from primacy.cli import pair
from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure
from primacy.cli.run_ansible import play, playbook_argv
from primacy.cli.text import printable, progress

PLAYBOOK = "teardown"
ORDERED = ("--yes", "--reason=primacy teardown")


@click.command(short_help="Delete the cluster's instances and network.")
@pair.partner_option
@pair.extra_vars_option
@click.option("--confirm", metavar="NAME", help="The cluster's name. Without it, only show the steps.")
@click.pass_obj
def teardown(cluster: Cluster, partner: Sequence[str], extra: Sequence[str], confirm: str | None) -> None:
    """Delete this cluster with teardown.yml, which keeps its data volumes, backups and secrets.

    The partner is not deleted. It becomes the writer, without losing a commit, and detaches.
    """
    other = pair.partner_of(cluster, partner) if partner else None  # the playbook refuses an attached one
    ours, theirs = _states(cluster, other) if other else ("", "")
    variables: dict[str, object] = {"teardown_confirm": confirm} if confirm else {}
    if ours in ("writer", "standby") or theirs == "writer":
        variables |= {"teardown_ends_pair": True, "teardown_final_snapshot": False}
    options = (*extra, "-e", json.dumps(variables)) if variables else extra
    command = shlex.join(playbook_argv(PLAYBOOK, cluster.inventory, *options))
    if other and theirs != "detached":
        click.echo(printable(_announcement(cluster.name, other.name, is_writer=ours == "writer")))
    if not confirm:
        click.echo(printable(f"Would run: {command}"))
        click.echo("Nothing was changed. To delete the cluster, add --confirm with its name.")
        return
    if other and theirs != "detached":
        play(PLAYBOOK, cluster.inventory, *options, "--check")  # what it refuses must not end the pair
        if ours == "writer":
            progress(pair.order(cluster, "switchover", f"--to={other.name}", *ORDERED, retry_s=0))
        pair.order(other, "detach", "--as-writer", *ORDERED)
        progress(f"The pair has ended. If the playbook is interrupted, continue with: {command}")
    play(PLAYBOOK, cluster.inventory, *options, as_typed=True)
    if other:
        click.echo(printable(f"Remove primacy_partner from the inventory of {other.name}, and run site.yml."))


def _states(cluster: Cluster, other: Cluster) -> tuple[str, str]:
    """Return both clusters' parts in the pair. Refuses unless the partner writes, or can be made to."""
    match states := (pair.state_of(cluster), pair.state_of(other)):
        case ("writer", "standby") | ("standby" | "", "writer") | ("standby" | "detached" | "", "detached"):
            return states
    ours, theirs = (state or "without an agent" for state in states)
    raise Failure(
        "PartnerRefused",
        f"{cluster.name} is {ours} and {other.name} is {theirs}, so that might not keep the database",
        "Nothing was changed. See `primacy ctl status` in both. To delete a cluster that is not attached,"
        " omit --partner.",
    )


def _announcement(name: str, partner: str, *, is_writer: bool) -> str:
    first = f"{partner} becomes the writer, and clients must connect to its region. " if is_writer else ""
    return f"{first}{partner} detaches, and keeps the database. {name} is deleted without a final backup."
