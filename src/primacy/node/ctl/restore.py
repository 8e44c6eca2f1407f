"""`failoverctl restore`: point-in-time recovery of the running cluster, in place.

The command shows the plan and asks for confirmation. The agent executes it, even if the command is killed.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from failover_agent import config as configuration
from failover_agent.core.backup.restoring import OVER, undo_options
from failover_agent.core.failover.unlogged_loss import without_consent
from failover_agent.core.replication import lsn
from failover_agent.errors import (
    AgentError,
    BackupElsewhere,
    NoAgent,
    RestoreFailed,
    RestoreRefused,
)
from primacy.node.backup.restore import targets, times
from primacy.node.control_client import ControlClient
from primacy.node.ctl.control import control_client, outlive_connection
from primacy.node.ctl.orders import lose_unlogged_option
from primacy.node.ctl.output import (
    confirm,
    json_option,
    print_json,
    report_errors,
    show,
    show_progress,
    yes_option,
)
from primacy.node.ctl.table import in_bytes
from primacy.node.indexes.status import refuse_unchecked_indexes
from primacy.node.writer_check import WriterCheck
from primacy_base.common import programs
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.common.typed_commands import is_of_verb
from primacy_base.common.units import quantity
from primacy_base.common.wait import call_with_retry, poll

if TYPE_CHECKING:
    from primacy.node.backup.restore.plan import DelayedStandby, Plan
    from primacy.node.backup.settings import Settings

POLL_S = 1.0
UNREACHABLE_S = 120.0  # how long a restarting agent may be unreachable
UNDO_S = 15.0  # until the agent has resumed failover after a failure, if a standby has the old data
TRIES, AGAIN_S = 5, 0.3
RESUMED = "given up: failover was resumed"
ROLES_STAY = "roles, passwords and memberships stay current; privileges and owners return to the target"
ROLES_RETURN = "roles and privileges return to the target: replaced passwords and ended logins work again"
PRIVILEGES = (
    "privileges are those of that time: run `primacy apply` on the controller, and repeat later GRANTs and"
    " REVOKEs"
)
# `primacy restore` applies the declared ones itself.
UNDECLARED_PRIVILEGES = "privileges are those of that time: repeat later GRANTs and REVOKEs of your own"


@click.command()
@click.option(
    "--to",
    "to_time",
    metavar="TIME",
    help="Target time: 2026-12-24T16:40:00Z, `10 minutes ago` or `latest`. The default time zone is UTC.",
)
@click.option("--to-name", metavar="NAME", help="The newest restore point of this name.")
@click.option("--to-xid", metavar="XID", help="The commit of this transaction, inclusive.")
@click.option("--to-lsn", metavar="LSN", help="Everything before this WAL location.")
@click.option("--to-backup", metavar="NAME", help="The end of this named backup.")
@click.option("--timeline", type=int, default=0, help="The timeline to follow. Default: the current one.")
@click.option(
    "--base-backup", metavar="LABEL", default="", help="Start from this backup, not the latest usable one."
)
@click.option("--from-backup", is_flag=True, help="Use a backup even if a delayed standby is faster.")
@click.option(
    "--allow-invalid-databases", is_flag=True, help="Accept databases that were being dropped at the target."
)
@click.option(
    "--restore-roles",
    is_flag=True,
    help="Roll roles and passwords back too. By default they stay current. Without a target, it completes a"
    " restore that cannot apply the current ones.",
)
@click.option("--dry-run", is_flag=True, help="Only show what would be done and discarded.")
@lose_unlogged_option
@yes_option
@json_option
@click.pass_obj
@report_errors
def restore(path: Path, /, timeline: int, dry_run: bool, yes: bool, as_json: bool, **options: Any) -> None:
    """Roll this cluster back to a recovery target. Everything committed after it is discarded.

    Run on the primary. Clients are locked out until the restored data is verified. If the restore fails, a
    standby takes over with the old data. The last line is the command that rolls the cluster forward again.
    """
    from primacy.node.backup.restore import in_place

    typed = {name.removeprefix("to_"): value for name, value in options.items() if name.startswith("to_")}
    if not any(typed.values()) and options["restore_roles"]:
        _accept_old_roles(control_client(path), dry_run=dry_run, yes=yes, as_json=as_json)
        return
    if not any(typed.values()):
        raise click.UsageError("Missing option '--to', '--to-name', '--to-xid', '--to-lsn' or '--to-backup'.")
    now_us = times.from_seconds(time.time())
    target = targets.parse(typed | {"timeline": timeline}, now_us, targets.OPTIONS)
    control = control_client(path)
    cluster = control.cluster()
    settings = _settings(path, cluster, target)
    _refuse_blocked_roles(control, cluster)
    standbys: list[DelayedStandby] = []
    if not (unfinished := _unfinished(cluster)):
        # Under Pacemaker the primary must stay where it is.
        if not (options["from_backup"] or options["base_backup"] or cluster.get("stack") == "pacemaker"):
            standbys += _delayed_standbys(control, cluster)
        in_place.archive_until_now(settings)
    plan, order = in_place.plan(
        settings, cluster["system_identifier"], target, standbys, options["base_backup"]
    )
    order["allow_invalid"] = options["allow_invalid_databases"]
    order["restores_roles"] = options["restore_roles"]
    if "backup" in order:
        in_place.refuse_foreign_files(configuration.load(path).postgres.data_dir, settings.user)
    summary = _summary(plan, now_us)
    summary["warnings"] = [*plan.warnings(), *in_place.warnings(settings)]
    summary["warnings"] += targets.warnings(typed, target)
    summary["warnings"] += _of_the_partner(cluster, summary)
    summary["restores_roles"] = options["restore_roles"]
    if dry_run or not as_json:
        _show(summary, as_json)
    if dry_run:
        return
    if not _is_under_way(unfinished, order):
        _require_consent(path, settings, summary["to"], yes=yes, loses_unlogged=options["loses_unlogged"])
        control.order("restore", **order)
    outlive_connection(path)
    ended = _follow(control, quiet=as_json)
    if not as_json:
        summary["warnings"] = []  # they were shown with the plan
    summary["warnings"] += _carried_over(control, ended, configuration.load(path).node)
    summary["warnings"] += _unreached(control)
    summary["warnings"] += in_place.prepared_transactions(settings)
    _finish(ended, summary, as_json)


def _blocked_roles(control: ControlClient, cluster: ClusterStatus) -> str:
    """Return why the primary keeps failing to apply the current roles; empty if it does not."""
    holder = cluster.get("holder")
    if not holder or any(member["state"] == "running" for member in cluster["members"]):
        return ""
    with suppress(AgentError):
        return str(control.order("go-back", by=holder, carry_over=True).get("blocked", ""))
    return ""


def _refuse_blocked_roles(control: ControlClient, cluster: ClusterStatus) -> None:
    if why := _blocked_roles(control, cluster):
        raise RestoreFailed.about(
            f"the restored data on {cluster['holder']}",
            value=f"it admits no clients ({why})",
            expected="the current roles and passwords",
            hint="Remove the cause, and the agent admits clients. Or let old passwords work again with"
            " `primacy restore --in-place --restore-roles`, without a target. Afterwards, run"
            " `primacy apply`.",
        )


def _accept_old_roles(control: ControlClient, *, dry_run: bool, yes: bool, as_json: bool) -> None:
    """Let a primary that cannot apply the current roles admit clients with those of the restored data."""
    cluster = control.cluster()
    why = _blocked_roles(control, cluster)
    if not why:
        raise click.UsageError("Name a target: no restore is blocked by its roles.")
    show_progress(f"{why}\n  {ROLES_RETURN}")
    if dry_run:
        return
    if not yes:
        confirm("Admit clients with the roles and passwords of the restored data?", "accept the old roles")

    node = cluster["holder"]
    control.order("go-back", by=node, carry_over=True, accepts_old_roles=True)
    if not any(not _blocked_roles(control, control.cluster()) for _ in poll(UNREACHABLE_S, POLL_S)):
        _refuse_blocked_roles(control, control.cluster())

    summary = {"warnings": _carried_over(control, {}, node) + _unreached(control)}
    _back_up_now()
    if as_json:
        print_json(summary)
        return
    _warn(summary)
    click.echo("the cluster serves clients, with the roles of the restored data")


def _require_consent(path: Path, settings: Settings, to: str, *, yes: bool, loses_unlogged: bool) -> None:
    """Raises AgentError. The undo brings the commits back but not unlogged rows, so --yes is not enough."""
    from primacy.node.backup.restore import in_place

    is_accepted = loses_unlogged or configuration.load(path).lose_unlogged_rows
    tables = [] if is_accepted else in_place.unlogged_tables(settings)
    loss = SwitchoverLoss(unlogged_tables=tables).unlogged_loss()
    if yes and loss:
        remedy = "No backup has their rows. Dump those that you need, and add --lose-unlogged-rows."
        raise without_consent(f"restore to {to}", loss, remedy)
    if not yes:
        also = f" This also {loss}" if loss else ""
        confirm(f"Discard everything that was committed after {to}?{also}", f"restore to {to}")


def _of_the_partner(cluster: ClusterStatus, summary: Mapping[str, Any]) -> list[str]:
    if not (partner := cluster.get("partner")) or partner["state"] != "writer":
        return []
    return [
        f"the standby cluster {partner['cluster']} follows: it has the old data for about"
        f" {_minutes(summary['takes_about_s'])}, and then cannot take over while it rewinds or clones, which"
        " can take as long again"
    ]


def _unfinished(cluster: ClusterStatus) -> Mapping[str, Any]:
    """Return the state of the last restore; empty if there was none, or it is over."""
    order = cluster.get("restore")
    return order if order and order["step"] not in OVER else {}


def _delayed_standbys(control: ControlClient, cluster: ClusterStatus) -> Iterator[DelayedStandby]:
    """Yield the delayed standbys. An unreachable one is skipped with a warning, since a backup works too."""
    from primacy.node.backup.restore.plan import DelayedStandby

    for member in cluster["members"]:
        name = member["name"]
        if member.get("replay_delay_min") and name != cluster["holder"]:
            try:
                position = _position_of(control, name)
                yield DelayedStandby(
                    name, position["replayed_lsn"], position["received_lsn"], position["left_bytes"]
                )
            except AgentError as error:
                click.echo(f"{name} does not report its position: {error.args[0]}", err=True)


def _summary(plan: Plan, now_us: int) -> dict[str, Any]:
    from primacy.node.backup.wal_gaps import Backup

    summary: dict[str, Any] = {
        "to": times.show(plan.until_us()),
        "timeline": plan.timeline,
        "end_lsn": lsn.show(plan.end_lsn),
        "takes_about_s": round(plan.takes_s()),
        "thrown_away_s": round((now_us - plan.until_us()) / times.US),
    }
    if not isinstance(plan.base, Backup):
        return summary | {"by": plan.base.name, "backup": None, "wal_bytes": plan.base.left_bytes}
    return summary | {
        "backup": plan.base.label,
        "backup_ended": times.show(times.from_seconds(plan.base.ended)),
        "database_bytes": plan.base.size,
        "wal_files": plan.segments,
        "thrown_away_wal_files": plan.later_segments,
    }


def _position_of(control: ControlClient, name: str) -> Mapping[str, Any]:
    """Ask a delayed standby for its position, with retries: a backup is slower. Raises AgentError."""
    for _ in range(TRIES - 1):
        with suppress(AgentError):
            return control.order("go-back", by=name, look=True)
        time.sleep(AGAIN_S)
    return control.order("go-back", by=name, look=True)


def _carried_over(control: ControlClient, ended: Mapping[str, Any], me: str) -> list[str]:
    """Return what the node that restored the data did to its roles and its logical replication."""
    node = ended.get("by") or me
    try:
        return list(control.order("go-back", by=node, carry_over=True)["findings"])
    except (AgentError, KeyError):
        return [
            f"{node} does not report the roles and subscriptions. Unless `journalctl -u failover-agent`"
            " there shows event=after-restore, run `primacy apply` on the controller, and create the"
            " subscriptions again"
        ]


def _unreached(control: ControlClient) -> list[str]:
    """Wait for the writer's address. Its failure is a warning, because the restore must not be repeated."""
    try:
        WriterCheck(control).run()
    except AgentError as error:
        return [f"{error.args[0]}. {error.hint}"]
    return []


def _is_under_way(order: Mapping[str, Any], wanted: Mapping[str, Any]) -> bool:
    """True if this restore is already running, so we only wait. Any other replaces an unverified restore."""
    same = all(order.get(key) == wanted[key] for key in ("end_lsn", "timeline", "allow_invalid"))
    same &= bool(order.get("restores_roles")) == wanted["restores_roles"]
    same_base = bool(order.get("by")) or order.get("backup") == wanted.get("backup")
    return same and same_base and order["step"] != "failed"


def _finish(ended: Mapping[str, Any], summary: Mapping[str, Any], as_json: bool) -> None:
    by = ended.get("by") or ""
    if not by:
        _back_up_now()
    undo = _undo(ended)
    if as_json:
        left = {"left": ended["left"], "left_timeline": ended["left_timeline"]}
        print_json({**summary, **left, "forward": f"failoverctl restore {undo}"})
        return
    _warn(summary)
    click.echo(f"the cluster is restored to {summary['to']} and serves clients")
    show(UNDECLARED_PRIVILEGES if is_of_verb() else PRIVILEGES)
    if by:
        again = "run `primacy switchover` to make it a delayed standby again"
        show(f"{by} is the primary now. Once the other nodes are streaming, {again}")
    show(f"a full backup is starting. To undo this restore: `primacy restore --in-place {undo}`")


def _settings(path: Path, cluster: ClusterStatus, target: targets.Target) -> Settings:
    """Load the backup settings. On a standby, raises BackupElsewhere with the command for the primary."""
    from primacy.node.backup import settings as settings_file
    from primacy.node.backup.restore import in_place

    settings, me = settings_file.load(), configuration.load(path).node
    arguments = target.spelled(targets.OPTIONS)
    if (partner := cluster.get("partner")) and partner["state"] == "standby":
        raise BackupElsewhere.about(
            "in-place restore",
            value="this is a standby cluster",
            expected="the writer, whose restore this cluster follows",
            hint=in_place.hint_in_standby_cluster(settings, target)
            or f"Run `primacy -i PARTNER_INVENTORY restore --in-place {arguments}`.",
        )
    if cluster.get("holder") not in (me, "", None):
        raise BackupElsewhere.about(
            "in-place restore",
            value=f"{me} is not the primary",
            expected="the primary, the only node that can start it",
            hint=f"Run `primacy restore --in-place {arguments}`, which uses {cluster['holder']}.",
        )
    return settings


def _show(summary: Mapping[str, Any], as_json: bool) -> None:
    if as_json:
        print_json(summary)
        return
    takes = _minutes(summary["takes_about_s"])
    click.echo(f"restore to {summary['to']} on timeline {summary['timeline']}, in about {takes}:", err=True)
    if summary.get("by"):
        wal = in_bytes(summary["wal_bytes"])
        source = f"the delayed standby {summary['by']} replays at most {wal} and becomes the primary"
    else:
        source = (
            f"backup {summary['backup']} of {summary['backup_ended']}, {in_bytes(summary['database_bytes'])},"
            f" then {quantity(summary['wal_files'], 'WAL segment')}"
        )
    for line in (
        f"{source}; recovery ends at {summary['end_lsn']}",
        f"discarded: all commits of the last {_minutes(summary['thrown_away_s'])}",
        ROLES_RETURN if summary["restores_roles"] else ROLES_STAY,
        "the other nodes then rewind, with WAL from the archive if needed, or are cloned over their old data",
    ):
        show_progress(f"  {line}")
    _warn(summary)


def _warn(summary: Mapping[str, Any]) -> None:
    for warning in summary["warnings"]:
        show_progress(f"WARNING: {warning}")


def _undo(order: Mapping[str, Any]) -> str:
    return undo_options(order["left"], order["left_timeline"])


def _minutes(seconds: int) -> str:
    return f"{seconds} s" if seconds < 120 else f"{round(seconds / 60)} minutes"


def _follow(control: ControlClient, quiet: bool) -> Mapping[str, Any]:
    """Show progress until clients can connect again. The agent continues if this command is killed."""
    before, stuck_at = "", time.monotonic() + UNDO_S
    while True:
        cluster = call_with_retry(
            control.cluster, lambda error: isinstance(error, NoAgent), UNREACHABLE_S, POLL_S
        )
        now, order = time.monotonic(), cluster.get("restore") or {}
        step, states = order.get("step"), {member["name"]: member["state"] for member in cluster["members"]}
        running = [name for name, state in states.items() if state == "running"]
        if step != "failed" or not cluster.get("paused"):
            stuck_at = now + UNDO_S
        if step == "failed" or (step == "given up" and order["why"]):
            if running or now > stuck_at:  # a standby serves the old data, or it is clear that none will
                raise _failed(order, running)
        elif step in ("refused", "given up"):
            raise _ended(order, order["why"] or RESUMED)
        elif step not in (None, "ordered", "done") and set(running) - {order.get("by")}:
            raise _ended(order, f"{order['by']} did not take over" if step == "handed" else RESUMED)
        if (step == "done" and cluster["holder"] in running) or (step == "handed" and order["by"] in running):
            return dict(order)
        if step in ("ready", "handed"):
            _refuse_blocked_roles(control, cluster)
        if step in ("done", "handed"):
            refuse_unchecked_indexes(cluster)
        node = order.get("by") or cluster["holder"]
        state = states.get(node, "")
        if state == "not streaming":  # the restored server has no upstream, so that is no fault
            state = "in recovery"
        if state and state != before and not quiet:
            click.echo(f"  {node}: {state}", err=True)
        before = state
        time.sleep(POLL_S)


def _failed(order: Mapping[str, Any], running: Sequence[str]) -> RestoreFailed:
    return RestoreFailed.about(
        f"restore to {order['until']}",
        value=order["why"],
        expected="verified data",
        hint=f"No commit is lost: {running[0]} is the primary now, with the old data. This node clones it."
        if running
        else "No node serves clients, because no standby has all the old data. Run the command again with"
        f" another target, or restore the old data: `primacy ctl --node THIS_NODE restore {_undo(order)}`",
    )


def _ended(order: Mapping[str, Any], why: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"restore to {order['until']}",
        value=why,
        expected="failover to stay paused until the end, and a reachable archive",
        hint="`primacy status` shows which node is the primary.",
    )


def _back_up_now() -> None:
    """Start a full backup without waiting the few minutes for the timer."""
    programs.run(("systemctl", "start", "--no-block", "failover-backup.service"), timeout_s=10)
