"""`primacy teardown`: deletes a cluster. In a pair, it first leaves the database to the partner."""

from __future__ import annotations

import json
import shlex
from collections.abc import Sequence
from typing import NamedTuple

import click

from primacy.cli.cluster import operations, pair
from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary, status_on
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.description import describe
from primacy.cli.console import consent, hints
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable, progress, say
from primacy.cli.playbook.run_ansible import play, playbook_argv

PLAYBOOK = "teardown"
ORDERED = ("--yes", "--reason=primacy teardown")
AGAIN = "Nothing was deleted. Remove the cause, and run this again."
WHAT_GOES = (
    "This deletes the instances and the network. Data volumes, backups and secrets remain. On instance"
    " store there is no data volume: all copies are erased, and only the backups remain."
)
LAST_STEP = (
    "Finally, remove primacy_partner from the inventory of {}, and run `primacy -i PARTNER_INVENTORY apply`."
)


class _States(NamedTuple):
    """The two clusters' states in their pair. One is empty if no agent reports it."""

    ours: str
    theirs: str

    @property
    def partner_keeps_database(self) -> bool:
        """True if the partner has, or will get, all of this cluster's data, so no final backup is needed."""
        return self.ours in ("writer", "standby") or self.theirs == "writer"


@click.command(short_help="Delete the cluster's instances and network.")
@pair.partner_option
@pair.extra_vars_option
@click.option("--confirm", metavar="NAME", help="The cluster's name. Without it, only show the steps.")
@consent.lose_slots_option
@consent.previews_without_yes("Like --confirm with the inventory's primacy_cluster.")
@click.option("-v", "--verbose", is_flag=True, help="Print Ansible's output.")
@click.pass_obj
def teardown(
    cluster: Cluster,
    *,
    partner: Sequence[str],
    extra: Sequence[str],
    confirm: str | None,
    loses_slots: bool,
    yes: bool,
    verbose: bool,
) -> None:
    """Delete this cluster, but keep its data volumes, backups and secrets.

    It ends with a list of what remains. The partner is not deleted. It becomes the writer by a switchover, if
    necessary, and detaches.
    """
    if consent.is_dry_run():
        confirm = None
    elif yes and not confirm:
        confirm = describe(cluster.inventory, extra)["cluster"]  # its nodes may be gone

    # Without --partner, the playbook refuses a cluster that is attached.
    other = _partner_of(cluster, partner) if partner else None
    states = _states(cluster, other) if other else _States("", "")

    variables: dict[str, object] = {"teardown_confirm": confirm} if confirm else {}
    if other and states.partner_keeps_database:
        variables |= {"teardown_ends_pair": True, "teardown_final_snapshot": False}
        click.echo(printable(_announcement(cluster.name, other.name, is_writer=states.ours == "writer")))
    options = (*extra, "-e", json.dumps(variables)) if variables else extra

    if not confirm:
        _show_steps(cluster, options)
    elif other:
        _leave_database_to(other, cluster, states, options, loses_slots=loses_slots)
        _delete_former_partner(cluster, other, options, is_verbose=verbose)
    else:
        play(PLAYBOOK, cluster.inventory, *options, is_verbose=verbose, say=say)


def _show_steps(cluster: Cluster, options: Sequence[str]) -> None:
    say(WHAT_GOES)
    say(f"Would run: {_command_line(cluster, options)}")
    click.echo("Nothing was changed. To delete the cluster, add --confirm with its name.")
    click.echo("That is refused while the inventory has `primacy_deletion_protection: true`.")


def _leave_database_to(
    other: Cluster, cluster: Cluster, states: _States, options: Sequence[str], *, loses_slots: bool
) -> None:
    """Return once the partner serves as a detached writer."""
    if states.theirs == "detached":
        _require_serving(other)
        return

    # A dry run comes first, so that a teardown which the playbook refuses does not end the pair.
    play(PLAYBOOK, cluster.inventory, *options, "--check")

    with operations.locked(cluster, PLAYBOOK, AGAIN), operations.locked(other, PLAYBOOK, AGAIN):
        if states.ours == "writer":
            accepted = ["PRIMACY_LOSE_LOGICAL_SLOTS=True"] if loses_slots else []  # 0.4.0 has no such option
            words = ("switchover", f"--to={other.name}", *ORDERED)
            progress(pair.order(cluster, *words, retry_s=0, variables=accepted))
        _require_serving(other)  # after the detach, this cluster cannot take over
        pair.order(other, "detach", "--as-writer", *ORDERED)
    progress("The pair has ended.")


def _delete_former_partner(
    cluster: Cluster, other: Cluster, options: Sequence[str], *, is_verbose: bool
) -> None:
    """Run the playbook. A failure names its command line, because --partner needs nodes that may be gone."""
    last_step = LAST_STEP.format(other.name)
    hint = f"Continue with: {_command_line(cluster, options)}\n{last_step}"

    try:
        play(PLAYBOOK, cluster.inventory, *options, is_verbose=is_verbose, say=say)
    except Failure as failure:
        raise failure.with_hint(hint) from None
    except KeyboardInterrupt:
        raise Failure("Canceled", "interrupted", hint) from None
    click.echo(printable(last_step))


def _command_line(cluster: Cluster, options: Sequence[str]) -> str:
    return shlex.join(playbook_argv(PLAYBOOK, cluster.inventory, *options))


def _partner_of(cluster: Cluster, inventory: Sequence[str]) -> Cluster | None:
    try:
        _ = cluster.name  # reads only this inventory: a partner without nodes must not get the hint below
    except Failure as failure:
        if failure.name != "NoDatabaseNodes":
            raise
        hint = "If an earlier teardown has terminated them, omit --partner to delete the rest."
        raise failure.with_hint(f"{hint} {LAST_STEP.format('the partner')}") from None
    return pair.partner_of(cluster, inventory)


def _require_serving(other: Cluster) -> None:
    with hints.about(other.inventory):
        primary = require_primary(other, AGAIN, STATUS_TIMEOUT_S)
        states = {member["name"]: member["state"] for member in status_on(other, primary)["members"]}
    if states.get(primary.name) != "running":
        raise Failure("PrimaryMissing", f"{primary.name} of {other.name} does not serve clients", AGAIN)


def _states(cluster: Cluster, other: Cluster) -> _States:
    """Read both clusters' states. Raises Failure unless the partner writes, or can be made to."""
    ours = "" if cluster.is_stopped else pair.state_of(cluster)
    theirs = pair.state_of(other)
    match ours, theirs:
        case ("writer", "standby") | ("standby" | "", "writer") | ("standby" | "detached" | "", "detached"):
            return _States(ours, theirs)

    unknown = "without an agent"
    raise Failure(
        "PartnerRefused",
        f"{cluster.name} is {ours or unknown} and {other.name} is {theirs or unknown}, so the database might"
        " be lost",
        "Nothing was changed. See `primacy -i EACH_INVENTORY status`. To delete a cluster that is not"
        " attached, omit --partner.",
    )


def _announcement(name: str, partner: str, *, is_writer: bool) -> str:
    text = f"{partner} keeps the database, and {name} is deleted without a final backup."
    if is_writer:
        return (
            f"{text} {partner} becomes the writer first, so clients must connect to its region."
            " New commits cannot be restored until it has taken a full backup."
        )
    return f"{text} If a takeover left commits behind, they remain only on the data volumes of {name}."
