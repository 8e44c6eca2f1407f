"""`failoverctl switchover`: now, as a dry run, or at a scheduled time."""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import click

from failover_agent.core.failover import unlogged_loss
from failover_agent.core.failover.logical_loss import without_consent
from failover_agent.errors import ScheduleRefused
from primacy.node import schedule
from primacy.node.backup.restore import times
from primacy.node.control_client import ControlClient
from primacy.node.ctl.control import control_client, lease_store
from primacy.node.ctl.orders import lose_slots_option, lose_unlogged_option, operator, reason_option
from primacy.node.ctl.output import confirm, node_command, respond, show_progress, yes_option
from primacy.node.monitor import pair
from primacy.node.primary_change import PrimaryChange
from primacy_base.common.cluster_status import MemberStatus
from primacy_base.common.switchover_loss import SwitchoverLoss, listed
from primacy_base.common.units import duration

TIMER = Path("/etc/systemd/system/timers.target.wants/failover-schedule.timer")
FURTHEST_DAYS = 366


class _Consent(NamedTuple):
    """The options that say what the switchover may do."""

    yes: bool
    keeps_slots: bool
    loses_slots: bool
    loses_unlogged: bool

    @property
    def accepts_named_slots(self) -> bool:
        """True with the option, or if a question follows, whose yes accepts the slots that it has named."""
        return self.loses_slots or not (self.yes or self.keeps_slots)


@click.command()
@click.option("--to", "target", default="", help="The node to promote. Default: the best standby.")
@click.option(
    "--dry-run",
    is_flag=True,
    help="Only show which standbys could take over. The exit status is 1 if it would be refused, or wait.",
)
@click.option(
    "--at",
    metavar="TIME",
    help="Schedule it: '03:00', 'Sun 3am Europe/Berlin', 'in 2 hours' or a date and time. Default zone: UTC.",
)
@click.option("--cancel", is_flag=True, help="Cancel the scheduled switchover, or dismiss one that failed.")
@click.option(
    "--max-wait",
    "max_wait_s",
    type=click.FloatRange(min=0),
    metavar="SECONDS",
    help="Give up if replay or the checkpoint delay the switchover for longer. Default: while they advance.",
)
@click.option(
    "--keep-slots",
    "keeps_slots",
    is_flag=True,
    help="Refuse if a logical replication slot would be lost, instead of asking.",
)
@lose_slots_option
@lose_unlogged_option
@reason_option
@yes_option
@node_command
def switchover(
    path: Path,
    *,
    target: str,
    dry_run: bool,
    at: str | None,
    cancel: bool,
    max_wait_s: float | None,
    keeps_slots: bool,
    loses_slots: bool,
    loses_unlogged: bool,
    reason: str,
    yes: bool,
    as_json: bool,
) -> None:
    """Make another node the primary without data loss, and wait until clients reach it.

    Client sessions are terminated. The command prefers a standby that has the logical replication slots, and
    waits for failover slots while they synchronize. The loss of a slot needs a yes to the question that names
    it, or --lose-logical-slots.
    Unlogged tables are emptied. If one has rows, that needs a yes to the question, --lose-unlogged-rows, or
    the inventory's primacy_lose_unlogged_rows.
    Clients are served until the target has replayed nearly all WAL, for as long as that backlog shrinks.
    It fails if the other nodes do not reach the new primary at the writer's address within a minute.
    In quorum mode it also waits up to 8 s until a standby could replace the new primary, and warns otherwise.
    In a standby cluster it moves the standby leader; `region switchover` changes which cluster writes.

    A scheduled switchover starts within about a minute after TIME, on the node that is the primary then.
    While failover is paused or no standby can take over, it waits; after 5 minutes it is given up.
    It fails rather than lose a slot that was not named when it was scheduled, or rows without consent.
    """
    if cancel and (target or dry_run or at is not None):
        raise click.UsageError("--cancel cannot be combined with --to, --dry-run or --at.")
    if dry_run and at is not None:
        raise click.UsageError("--dry-run checks the cluster as it is now. Use either --dry-run or --at.")
    if keeps_slots and loses_slots:
        raise click.UsageError("Use either --keep-slots or --lose-logical-slots.")
    consent = _Consent(yes, keeps_slots, loses_slots, loses_unlogged)
    if cancel:
        outcome, text = _cancel(path)
    elif dry_run:
        outcome = _dry_run(path, target, consent)
        text = _checked(outcome, consent)
    elif at is not None:
        outcome, text = _schedule(path, target, _time(at), reason, consent)
    else:
        change = PrimaryChange(
            control_client(path), show_progress, math.inf if max_wait_s is None else max_wait_s
        )
        outcome, text = _now(path, change, target, reason, consent)
    respond(as_json, outcome, text)
    if dry_run and (not outcome["possible"] or outcome["needs_consent"]):
        sys.exit(1)


def _now(
    path: Path, change: PrimaryChange, target: str, reason: str, consent: _Consent
) -> tuple[dict[str, Any], str]:
    cluster = change.control.cluster()
    if consent.keeps_slots:  # before the question
        _require_slots(check(change.control, target))
    named = _warn_of_slots(cluster["members"], target)
    follows = pair.is_standby_cluster(cluster)
    loses_unlogged = not follows and consents_to_unlogged(path, consent.loses_unlogged, consent.yes)
    if not consent.yes:
        holder, successor = cluster.get("holder") or "no primary", target or "the best standby"
        effect = "This only moves the standby leader" if follows else "This ends all client sessions"
        confirm(f"Switch over from {holder} to {successor}? {effect}", "a switchover")
    words = slot_consent(consent.loses_slots, named if consent.accepts_named_slots else ())
    if loses_unlogged:
        words["lose_unlogged_rows"] = True
    outcome = change.run("switchover", to=target, by=operator(), reason=reason, **words)
    show_emptied(outcome)
    if lost := outcome.get("lost_logical_slots"):
        show_progress(f"the logical slots {', '.join(lost)} are lost; their consumers must resynchronize")
    if outcome.get("replaceable") is False:
        show_progress(
            f"no standby has joined the sync set of {outcome.get('target')} yet, so none could replace it;"
            " `primacy status` shows when one has"
        )
    outage = None if follows else outcome.get("outage_s")
    took = f", {float(outage):.2f} s without a primary" if isinstance(outage, int | float) else ""
    if (clients_s := outcome.get("clients_outage_s")) is not None:
        took += f", {clients_s:.2f} s until clients reached it"
    return outcome, f"{outcome.get('from')} → {outcome.get('target')}{took}"


def slot_consent(has_option: bool, confirmed: Iterable[str] = ()) -> dict[str, object]:
    """Return the words with which the agent refuses to lose any slot that the operator has not accepted."""
    return {} if has_option else {"may_lose": sorted(confirmed)}


def _warn_of_slots(members: list[MemberStatus], target: str) -> set[str]:
    """Name the slots that each possible target lacks, and return them."""
    named = set()
    for member in members:
        if (lost := member.get("lost_logical_slots")) and target in ("", member["name"]):
            click.echo(f"promoting {member['name']} loses the logical slots {', '.join(lost)}", err=True)
            named.update(lost)
    return named


def _require_slots(checked: dict[str, Any]) -> None:
    """Raise LogicalSlotsLost if the target lacks a slot that no wait would bring."""
    if slots := SwitchoverLoss.of(checked).slots:
        raise without_consent(checked["target"] or "a standby", slots)


def consents_to_unlogged(path: Path, has_option: bool, yes: bool) -> bool:
    """Name the unlogged tables. True if their loss is accepted, once the question that follows has a yes."""
    if yes and not has_option:
        return False

    found = _unlogged_tables(path)
    for line in found.lines():
        show_progress(line)
    return has_option or bool(found.unlogged_loss())


def show_emptied(outcome: Mapping[str, Any]) -> None:
    if tables := outcome.get("unlogged_tables"):
        show_progress(f"the unlogged tables {listed(tables)} have lost their rows")


def _unlogged_tables(path: Path) -> SwitchoverLoss:
    from primacy.node.ctl import unreplicated  # slow to import

    return unreplicated.unlogged_tables(path)


def _dry_run(path: Path, target: str, consent: _Consent) -> dict[str, Any]:
    """Return the primary's check, and whether the switchover needs consent that it does not have."""
    control = control_client(path)
    checked = check(control, target)
    if consent.keeps_slots:
        _require_slots(checked)
        if checked["possible"] and (slots := SwitchoverLoss.of(checked).synchronizing):
            why = f"the logical slots {', '.join(slots)} are not ready. It is refused if they stay so"
            checked |= {"possible": False, "would_wait": True, "why_not": why}

    if "unlogged_tables" not in checked and not pair.is_standby_cluster(control.cluster()):  # 0.4.0's agent
        found = _unlogged_tables(path)
        if found.unlogged_tables is not None:
            checked |= {"unlogged_tables": found.unlogged_tables, "unlogged_unknown": found.unlogged_unknown}

    return checked | {"needs_consent": bool(_missing_options(checked, consent))}


def _missing_options(checked: Mapping[str, Any], consent: _Consent) -> list[str]:
    """Return the options without which --yes would be refused."""
    missing = []
    if SwitchoverLoss.of(checked).slots and not consent.loses_slots:
        missing.append("--lose-logical-slots")
    may_lose_rows = consent.loses_unlogged or checked.get("may_lose_unlogged_rows")
    if SwitchoverLoss.of_unlogged(checked).unlogged_loss() and not may_lose_rows:
        missing.append("--lose-unlogged-rows")
    return missing


def check(control: ControlClient, target: str) -> dict[str, Any]:
    """Ask the primary whether it would switch over. Raises AgentError."""
    return control.order("switchover-check", to=target)


def _checked(outcome: dict[str, Any], consent: _Consent) -> str:
    lines = []
    for standby in outcome["standbys"]:
        verdict = "can take over" if standby["can_take_over"] else f"cannot take over: {standby['why_not']}"
        lost = ", ".join(standby["lost_logical_slots"]) if standby["can_take_over"] else ""
        lines.append(f"{standby['name']} {verdict}{lost and f', but loses the logical slots {lost}'}")
    lines += SwitchoverLoss.of(outcome).lines()
    lines += outcome.get("warnings", ())
    if outcome.get("would_wait"):
        return "\n".join((*lines, f"a switchover would wait while clients are served: {outcome['why_not']}"))
    if outcome["possible"] and outcome["needs_consent"]:
        options = " and ".join(_missing_options(outcome, consent))
        return "\n".join((*lines, f"a switchover would need a yes to its question, or {options}"))
    if outcome["possible"]:
        return "\n".join((*lines, f"a switchover would go from {outcome['from']} to {outcome['target']}"))
    return "\n".join((*lines, f"a switchover would be refused: {outcome['why_not']}"))


def _time(text: str) -> int:
    now = time.time()
    try:
        at = -(-times.parse_future(text, times.from_seconds(now)) // times.US)
        if at - now > FURTHEST_DAYS * 86400:
            raise ValueError("more than a year from now")
    except ValueError as error:
        raise ScheduleRefused.about(
            f"--at {text!r}",
            value=str(error),
            expected="a time in the coming year",
            hint="Write it like '03:00', 'Sun 03:00 Europe/Berlin' or 'in 2 hours'. Nothing was changed.",
        ) from error

    if warning := times.season_warning(text, at * times.US):
        show_progress(f"WARNING: {warning}")
    return at


def _schedule(path: Path, target: str, at: int, reason: str, consent: _Consent) -> tuple[dict[str, Any], str]:
    if not TIMER.exists():
        raise ScheduleRefused.about(
            TIMER.name,
            value="not enabled on this node",
            expected="the timer that starts scheduled switchovers",
            hint="Run `primacy apply` on the controller, which installs it. Nothing was changed.",
        )
    checked = _dry_run(path, target, consent)
    if not consent.accepts_named_slots:
        _require_slots(checked)
    if checked["needs_consent"] and consent.yes:
        raise unlogged_loss.without_consent(
            "scheduled switchover", SwitchoverLoss.of_unlogged(checked).unlogged_loss()
        )
    store = lease_store(path)
    before = schedule.ITEM.read(store)
    if before and schedule.is_open(other := schedule.as_of(before, time.time())):
        raise ScheduleRefused.about(
            "scheduled switchover",
            value=schedule.describe(other),
            expected="one at a time",
            hint="Run `primacy switchover --cancel` first. Nothing was changed.",
        )
    named = _warn_of_slots(checked["standbys"], target)
    loses_unlogged = consents_to_unlogged(path, consent.loses_unlogged, consent.yes)
    for warning in checked.get("warnings", ()):
        show_progress(warning)
    if not checked["possible"]:
        show_progress(f"at present it could not begin: {checked['why_not']}")
    if not consent.yes:
        when = f"{schedule.utc(at)}, in {duration(at - time.time())}"
        question = f"Switch over to {target or 'the best standby'} at {when}? This ends all client sessions"
        confirm(question, "a scheduled switchover")
    item = {
        "state": "scheduled",
        "at": str(at),
        "to": target,
        "by": operator(),
        "reason": reason,
        "outcome": "",
        "may_lose": " ".join(sorted(named)) if consent.accepts_named_slots else "",
    }
    if loses_unlogged:
        item["lose_unlogged_rows"] = "true"
    schedule.write(store, item, before)
    scheduled = schedule.as_of(item, time.time())
    return {"changed": True, "switchover": scheduled}, schedule.describe(scheduled)


def _cancel(path: Path) -> tuple[dict[str, Any], str]:
    store, now = lease_store(path), time.time()
    item = schedule.ITEM.read(store)
    if item is None or not schedule.needs_attention(found := schedule.as_of(item, now), now):
        return {"changed": False, "switchover": None}, "no switchover is scheduled"
    if found["state"] == "started":
        raise ScheduleRefused.about(
            "cancelling the switchover",
            value=schedule.describe(found),
            expected="one that has not started",
            hint="Follow it with `primacy status --watch`.",
        )
    cancelled = {**item, "state": "cancelled", "outcome": f"cancelled by {operator()}"}
    schedule.write(store, cancelled, item)
    text = schedule.describe(found | {"state": "cancelled", "outcome": ""})
    if found["state"] != "scheduled":
        text = f"dismissed: {schedule.describe(found)}"
    return {"changed": True, "switchover": schedule.as_of(cancelled, now)}, text
