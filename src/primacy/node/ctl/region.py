"""`failoverctl region`: operates a pair of clusters in two regions."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from failover_agent.errors import AgentError, LossNotAccepted
from primacy.node.control_client import ControlClient
from primacy.node.ctl.control import control_client, outlive_connection
from primacy.node.ctl.orders import lose_slots_option, lose_unlogged_option, operator, reason_option
from primacy.node.ctl.output import confirm, node_command, respond, show_progress, yes_option
from primacy.node.ctl.switchover import consents_to_unlogged, show_emptied, slot_consent
from primacy.node.long_work import RUN_VARIABLE
from primacy.node.monitor import pair
from primacy.node.primary_change import PrimaryChange
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.common.units import size

GONE = (
    "Write only in this cluster, and lose the partner's commits that are neither here nor in its archive?"
    " Unless the witness answers,"
    " you must keep the partner's instances stopped or cut off from it, or both will accept writes."
)
AFTER_GONE = {  # by the answer's `witnessed`
    True: "detached; the witness keeps the partner from writing. Remove the partner with"
    " `primacy -i PARTNER_INVENTORY teardown`, and then primacy_partner from this inventory",
    False: "detached, but no witness says so. Keep the partner's instances stopped, and primacy_partner in"
    " this inventory, until `primacy status` no longer warns: the partner could accept writes too",
}


ARCHIVE_NOT_READ = {
    "none": "the partner's archive is not used: that needs backups in both clusters",
    "skipped": "the partner's archive is skipped",
    "unread": "except what the partner's archive has: that is replayed first, if S3 answers",
}

skip_archive_option = click.option(
    "--skip-archive",
    is_flag=True,
    help="Do not replay the partner's WAL archive first, or no more of it. The commits in it are lost.",
)


@click.group()
def region() -> None:
    """Change which of two paired clusters is the writer, or end the pair."""


@region.command()
@click.option(
    "--again",
    is_flag=True,
    help="Attach the standby cluster that this cluster has left. It catches up, rewinds or clones.",
)
@node_command
def attach(path: Path, again: bool, as_json: bool) -> None:
    """Make this cluster the writer of a new pair. `primacy apply` runs this.

    The partner then copies the data.
    """
    outcome = control_client(path).order("region", step="attach", again=again)
    respond(as_json, outcome, f"attached, in term {outcome['term']}")


@region.command()
@click.option(
    "--to", "target", default="", help="The cluster that is to write. Default: the standby cluster."
)
@lose_slots_option
@lose_unlogged_option
@reason_option
@yes_option
@node_command
def switchover(
    path: Path, *, target: str, loses_slots: bool, loses_unlogged: bool, reason: str, yes: bool, as_json: bool
) -> None:
    """Make the standby cluster the writer, without losing a commit. Run it in either cluster.

    Sessions end, and clients must connect to the other region. Refused unless that streams and could serve.
    All logical replication slots are lost, and unlogged tables are emptied. Both need consent, as for
    `switchover`. Only in the writer cluster can the question name the slots.
    """
    lost_slots = _lost_slots(path, target)
    if lost_slots is not None:
        for line in SwitchoverLoss(lost_slots).lines():
            show_progress(line)
        loses_unlogged = consents_to_unlogged(path, loses_unlogged, yes)
    if not yes:
        confirm(
            f"Stop this pair's primary, and write in {target or 'the standby cluster'}?",
            "a region switchover",
        )
    if RUN_VARIABLE in os.environ:  # `primacy teardown` follows it
        outlive_connection(path)
    change = PrimaryChange(control_client(path), show_progress)
    consent = slot_consent(loses_slots, () if yes else lost_slots or ())
    if loses_unlogged:
        consent["lose_unlogged_rows"] = True
    outcome = change.run("region", step="switchover", to=target, by=operator(), reason=reason, **consent)
    show_emptied(outcome)
    text = f"{outcome['writer']} is the writer in term {outcome['term']}"
    if outcome["changed"]:
        text += f"; {outcome['primary']} served after {outcome['outage_s']:.1f} s"
    if (clients_s := outcome.get("clients_outage_s")) is not None:
        text += f", and clients reached it after {clients_s:.1f} s"
    if lost := outcome.get("lost_logical_slots"):
        text += f"\nthese logical slots do not exist there: {', '.join(lost)}"
    respond(as_json, outcome, text)


def _lost_slots(path: Path, target: str) -> list[str] | None:
    """Return the slots that the writer leaves behind, which only its nodes know. None if it will not move."""
    from primacy.node.ctl import unreplicated  # slow to import

    try:
        status = control_client(path).cluster()
    except AgentError:
        return None  # the command itself says what is wrong
    follows = pair.is_standby_cluster(status)
    if target and (target == status["cluster"]) != follows:
        return None  # it is the writer already, or no cluster of this pair

    if follows:
        return []
    return sorted({*unreplicated.logical_slots(path), *SwitchoverLoss.of(status).slots})


@region.command()
@click.option("--accept-loss", is_flag=True, help="Accept losing the commits that are not here or archived.")
@skip_archive_option
@reason_option
@yes_option
@node_command
def takeover(
    path: Path, accept_loss: bool, skip_archive: bool, reason: str, yes: bool, as_json: bool
) -> None:
    """Make this standby cluster the writer, because the partner is lost or cut off. Safe to repeat.

    Without --accept-loss it only reports what would be lost, and exits with status 1. It waits up to 20 s for
    the partner's gate to close, and then replays the partner's WAL archive, if S3 answers.
    """
    control = control_client(path)
    take_over = {"step": "takeover", "skip_archive": skip_archive}
    is_decided = accept_loss and yes
    outcome = control.order("region", **take_over, accept_loss=False, reads_archive=not is_decided)
    if "loss" in outcome:
        text = _describe(outcome["loss"])
        if not accept_loss:
            raise _loss_not_accepted(text, outcome)
        show_progress(text)
        if not yes:
            confirm("Write in this cluster, and lose that data?", "a takeover")
        click.echo(
            "taking over: this can take 20 s, and longer with much WAL in the partner's archive", err=True
        )
        change = PrimaryChange(control, show_progress)
        outcome = change.run("region", **take_over, accept_loss=True, by=operator(), reason=reason)
        if "highest_timeline" in outcome:  # the agent answered before the replay had ended
            shown = {"loss": outcome["loss"], "highest_timeline": outcome.pop("highest_timeline")}
            outcome["loss"] = _real_loss(control, shown)
    text = f"{outcome['writer']} is the writer in term {outcome['term']}, on {outcome['primary']}"
    if loss := outcome.get("loss"):
        text += f"\nany WAL after {loss['lsn']} on timeline {loss['timeline']} is lost here"
        text += "; the partner saves it in diverged/ when it rejoins"
        text += _describe_replay(loss)
    respond(as_json, outcome, text)


@region.command()
@click.option(
    "--partner-is-gone",
    is_flag=True,
    help="Make this cluster the only writer, even if the witness is lost too. Confirms that the partner's"
    " instances are stopped or cut off from the witness, and stay so until this cluster has written it.",
)
@click.option(
    "--independent-copy",
    is_flag=True,
    help="Promote this standby cluster although its writer is down, unreachable or no longer followed."
    " That still accepts writes too, whenever it runs.",
)
@click.option("--as-writer", is_flag=True, help="Refuse in the standby cluster, so that none is promoted.")
@skip_archive_option
@reason_option
@yes_option
@node_command
def detach(path: Path, reason: str, yes: bool, as_json: bool, **flags: bool) -> None:
    """End the pair. A standby cluster is promoted, with its subscriptions disabled.

    Both clusters then accept writes, independently, so a standby cluster refuses unless it sees its writer
    serve. With --partner-is-gone only this one does. It replays the partner's WAL archive first, if S3
    answers, and loses the later commits.
    """
    if not yes:
        question = GONE if flags["partner_is_gone"] else "End the pair, and let both clusters accept writes?"
        confirm(f"{question} Once both have written, only a new full copy can pair them again.", "detaching")
    change = PrimaryChange(control_client(path), show_progress)
    outcome = change.run("region", step="detach", **flags, by=operator(), reason=reason)
    text = "detached; remove primacy_partner from both inventories, and run `primacy -i EACH_INVENTORY apply`"
    if flags["partner_is_gone"]:
        text = AFTER_GONE[bool(outcome.get("witnessed"))] + _describe_replay(outcome)
    respond(as_json, outcome, text if outcome["changed"] else "this cluster is not attached")


def _describe(loss: Mapping[str, Any]) -> str:
    if not loss:
        return "this cluster was the writer, but cannot confirm that the partner has not taken over"
    lines = [f"every commit after {loss['lsn']} on timeline {loss['timeline']} will be lost"]
    if last_commit_at := loss.get("last_commit_at"):
        later = "" if loss["last_commit_is_exact"] else ", or later"
        lines.append(f"the last commit that will survive is of {_time(last_commit_at)}{later}")
    elif "last_commit_at" in loss:
        lines.append("the time of the last commit that will survive is unknown")
    archive = loss.get("archive", {})
    if archive:
        lines += _describe_archive(archive)

    if not loss["has_streamed"] and not archive.get("bytes"):
        lines.append("it has not replicated in the partner's term, so every commit of that term is lost")
    elif loss["partner_lsn"] and loss["bytes"]:
        lines.append(
            f"{loss['partner_silent_s']:.0f} s ago the partner was at {loss['partner_lsn']}:"
            f" {loss['bytes']} bytes are missing, plus anything written since"
        )
    elif loss["partner_lsn"]:
        lines.append(
            f"the partner last answered {loss['partner_silent_s']:.0f} s ago: how much it has written since"
            " is unknown"
        )
    if loss["partner_reachable"]:
        lines.append("the partner still answers: `primacy region switchover` would lose no commit")
    elif not loss["has_witness"]:
        lines.append(
            "there is no witness: if the partner is only cut off, it keeps accepting writes. Stop it first"
        )
    return "\n".join(lines)


def _describe_archive(archive: Mapping[str, Any]) -> list[str]:
    if archive["state"] == "unreachable":
        return [archive["left_out"], "the takeover tries the archive again, but does not wait for it"]
    if archive["state"] != "readable":
        return [ARCHIVE_NOT_READ[archive["state"]]]

    lines = []
    if archive["bytes"]:
        lines.append(f"the partner's archive has {size(archive['bytes'])} more WAL, which is replayed first")
    if archive["left_out"]:
        lines.append(f"nothing more can be replayed from the partner's archive: {archive['left_out']}")
    return lines or ["the partner's archive has no WAL that this cluster lacks"]


def _describe_replay(outcome: Mapping[str, Any]) -> str:
    text = ""
    if last_commit_at := outcome.get("last_commit_at"):
        text += f"\nthe partner's last commit here is of {_time(last_commit_at)}"
    if left_out := outcome.get("archive_left_out"):
        text += f"\nthe partner's archive was not replayed to its end: {left_out}"
    return text


def _time(iso: str) -> str:
    return f"{iso[:10]} {iso[11:19]} UTC"


def _real_loss(control: ControlClient, shown: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the loss as of the promotion; empty if it cannot be told. The takeover has succeeded."""
    try:
        answer = control.order("region", step="takeover", accept_loss=False, reads_archive=False, **shown)
    except AgentError:
        return {}
    loss: Mapping[str, Any] = answer.get("loss", {})
    return loss


def _loss_not_accepted(text: str, outcome: Mapping[str, Any]) -> LossNotAccepted:
    error = LossNotAccepted(
        text,
        hint="Wait for the partner, or run the command again with --accept-loss. Nothing was changed.",
        object="takeover from the partner",
        value="commits may be missing",
        expected="--accept-loss",
    )
    error.answer = {"loss": outcome["loss"]}
    return error
