"""`failoverctl failover`: promotes a standby without the help of the primary."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from failover_agent.errors import LossNotAccepted, PeerRefused
from primacy.node.control_client import ControlClient, Refused
from primacy.node.ctl.control import control_client
from primacy.node.ctl.orders import operator, reason_option
from primacy.node.ctl.output import confirm, node_command, respond, show_progress, yes_option
from primacy.node.ctl.switchover import check
from primacy.node.primary_change import PrimaryChange
from primacy_base.common.wait import wait_until

CLAIM_TTLS = 4  # the old primary itself claims after two
REJOIN_S = 30.0  # for a standby to join the new sync set
POLL_S = 0.2
EMPTIES = "like every failover, this empties unlogged tables"


@click.command()
@click.option("--to", "target", default="", help="The standby to promote. Optional with --force.")
@click.option("--force", is_flag=True, help="Replace a primary that still holds the lease.")
@click.option("--accept-loss", is_flag=True, help="Accept losing the commits that this standby lacks.")
@click.option("--dry-run", is_flag=True, help="Only show what would be done, and what would be lost.")
@reason_option
@yes_option
@node_command
def failover(
    path: Path,
    *,
    target: str,
    force: bool,
    accept_loss: bool,
    dry_run: bool,
    reason: str,
    yes: bool,
    as_json: bool,
) -> None:
    """Promote a standby without the help of a primary that has failed or, with --force, is sick.

    Without --force it is refused while a primary exists, and promotes a standby that may lack commits. Then,
    without --accept-loss, it only reports what would be lost, and exits with status 1. An accepted loss is
    recorded in DynamoDB and in the journal.

    --force is for a primary that cannot switch over. It revokes the lease, which stops the primary. In quorum
    and strict mode no commit is lost: the standby that has them all takes over, and then switches over to
    --to. It needs --accept-loss in async mode, and if the sync set is empty or one of its members is down.
    It overrides a pause, and pauses failover again afterwards.

    Like every failover, it empties unlogged tables.
    """
    if not target and (accept_loss or not force):
        raise click.MissingParameter(param_hint="'--to'", param_type="option")

    control = control_client(path)
    if dry_run:
        respond(as_json, *_preview(control, target, force))
    elif force:
        respond(as_json, *_force(control, target, accept_loss, reason, yes))
    else:
        respond(as_json, *_with_loss(control, target, accept_loss, reason, yes))


def _preview(control: ControlClient, target: str, force: bool) -> tuple[dict[str, Any], str]:
    if not force:
        answer = control.order("failover", to=target, accept_loss=False)
        return answer | {"dry_run": True}, f"{target} would be promoted: {_loss(target, answer)}"

    holder = control.cluster().get("holder")
    outcome = {"dry_run": True, "from": holder, "target": target or None}
    if not holder:
        return outcome, "no node holds the lease, so there is none to revoke"
    successor = target or "the best standby"
    revoked = f"the lease of {holder} would be revoked, for {successor} to take over"
    return outcome, f"{revoked}. That empties unlogged tables"


def _force(
    control: ControlClient, target: str, accept_loss: bool, reason: str, yes: bool
) -> tuple[dict[str, Any], str]:
    if not yes:
        holder = control.cluster().get("holder") or "the primary"
        loss = ", and may lose its last commits" if accept_loss else ""
        effects = f"This ends all client sessions and empties unlogged tables{loss}"
        confirm(f"Replace {holder} without its help? {effects}", "a forced failover")
    else:
        show_progress(EMPTIES)

    who = {"by": operator(), "reason": reason}
    revocation = control.order("revoke", to=target, accept_loss=accept_loss, **who)
    source = revocation["source"]
    change = PrimaryChange(control, show_progress, sick=source)
    show_progress(f"the lease of {source} is revoked; waiting for a standby to take over")
    if revocation["was_paused"]:
        show_progress("failover was paused; it is resumed until a standby has taken over")

    if _awaits_the_operator(control, revocation, target):
        try:
            change.run("failover", to=target, accept_loss=True, **who)
        except Refused:
            if not _is_claimed(control, revocation):  # else an election came first
                raise
    primary = change.await_primary(target)["primary"]
    if revocation["was_paused"]:
        control.order("pause", pause=True)
    if primary == source:
        hint = "`primacy status` shows why the standbys cannot take over."
        raise PeerRefused(f"no standby took over, so {source} has restarted as the primary", hint=hint)

    outcome = {"ok": True, "done": True, "from": source, "target": target or primary}
    if target and primary != target:
        show_progress(f"{primary} had more WAL and took over; switching over to {target}")
        wait_until(lambda: check(control, target)["possible"], REJOIN_S, POLL_S)  # else it says why not
        change.run("switchover", to=target, may_lose=[], lose_unlogged_rows=True, **who)
    else:
        change.await_writer(outcome)
    return outcome, f"{source} → {outcome['target']}"


def _is_claimed(control: ControlClient, revocation: Mapping[str, Any]) -> bool:
    return control.cluster()["epoch"] > int(revocation["epoch"])


def _awaits_the_operator(control: ControlClient, revocation: Mapping[str, Any], target: str) -> bool:
    """Wait until the revoked lease is claimed. True if it has expired instead, and a loss was accepted."""

    def has_expired() -> bool:
        try:
            control.order("failover", to=target, accept_loss=False)
        except Refused:
            return False
        return True

    may_lose = bool(revocation["risk"])
    limit_s = CLAIM_TTLS * revocation["ttl_s"]
    wait_until(lambda: _is_claimed(control, revocation) or (may_lose and has_expired()), limit_s, POLL_S)
    if _is_claimed(control, revocation):
        return False
    if may_lose:
        return True
    raise PeerRefused(
        f"the lease of {revocation['source']} is revoked, but no node has claimed it",
        hint="`primacy status` shows what the standbys wait for.",
    )


def _with_loss(
    control: ControlClient, target: str, accept_loss: bool, reason: str, yes: bool
) -> tuple[dict[str, Any], str]:
    answer = control.order("failover", to=target, accept_loss=False)
    loss = _loss(target, answer)
    if not accept_loss:
        raise _loss_not_accepted(target, loss, answer)
    click.echo(loss, err=True)
    show_progress(EMPTIES)
    if not yes:
        confirm(f"Promote {target} and lose this data permanently?", "a failover with loss")
    change = PrimaryChange(control, show_progress)
    outcome = change.run("failover", to=target, accept_loss=True, by=operator(), reason=reason)
    return outcome, f"{target} is the primary in epoch {outcome.get('epoch')}; DynamoDB records the loss"


def _loss(target: str, answer: Mapping[str, Any]) -> str:
    lost, waits_for = answer["lost"], answer.get("waits_for")
    loss = (
        f"the lease last recorded {lost['lease_lsn']} on timeline {lost['lease_timeline']},"
        f" {target} has {lost['lsn']} on timeline {lost['timeline']}: {lost['bytes']} bytes are missing,"
        " plus anything written after the last lease renewal"
    )
    if waits_for:
        loss += f"; automatic failover is blocked: {waits_for}"
    return loss


def _loss_not_accepted(target: str, loss: str, answer: Mapping[str, Any]) -> LossNotAccepted:
    error = LossNotAccepted(
        loss,
        hint="Recover the failed node, or run the command again with --accept-loss. Nothing was changed.",
        object=f"failover to {target}",
        value=f"{answer['lost']['bytes']} bytes are missing",
        expected="no data loss, or --accept-loss",
    )
    error.answer = {name: answer.get(name) for name in ("done", "target", "lost", "waits_for")}
    return error
