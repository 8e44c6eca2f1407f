"""`primacy maintain`: its options, and the window."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Sequence

import click

from primacy.cli.cluster import pair, safeguards
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.consent import lose_slots_option, needless_yes_option
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note, utc
from primacy.cli.playbook.run_ansible import require_complete_collection
from primacy_base.common.window import Window, parse_weekly_window, window_text
from primacy_base.inventory.features import is_true

SET_IT = 'Set primacy_maintenance_window to a UTC range such as "Sun 03:00-05:00", and run `primacy apply`.'


@click.command()
@click.option("--dry-run", is_flag=True, help="Only show what is due, also outside the window.")
@click.option("--now", "at_once", is_flag=True, help="Ignore the window: do all that is due, at once.")
@click.option("--install", is_flag=True, help="Set up a systemd timer that runs this every half hour.")
@lose_slots_option
@needless_yes_option
@pair.extra_vars_option
@click.pass_obj
def maintain(
    cluster: Cluster, *, dry_run: bool, at_once: bool, install: bool, loses_slots: bool, extra: Sequence[str]
) -> None:
    """Do what is due, if the maintenance window is open.

    That is update.yml, new certificates, `failoverctl verify` and the restore test. Run it every half hour.
    The exit status is 0 unless something has failed or was refused. Updates include a switchover. Every run
    is recorded, and two hours without one raise an alert.

    With primacy_auto_replace, it first replaces a lost host, also outside the window, and moves hosts before
    the events that EC2 has scheduled for them.
    """
    from primacy.cli.commands.maintain import heartbeat, timer  # they import boto3

    if install and at_once:
        raise click.UsageError("--install and --now exclude each other.")
    if loses_slots:
        extra = (*extra, "-e", "update_lose_logical_slots=true")
    require_complete_collection()  # now, and not only when a playbook is due
    may_lack_window = at_once or _has_repairs(cluster) or (dry_run and not install)
    window = _window(cluster, is_needed=not may_lack_window)

    if install:
        timer.install(cluster, extra, dry_run)
        return
    with contextlib.nullcontext() if dry_run else heartbeat.recorded(cluster):
        _maintain(cluster, extra, window, dry_run=dry_run, at_once=at_once)


def _has_repairs(cluster: Cluster) -> bool:
    return is_true(cluster.setting("primacy_auto_replace"))


def _maintain(
    cluster: Cluster, extra: Sequence[str], window: Window | None, *, dry_run: bool, at_once: bool
) -> None:
    failure = None
    if _has_repairs(cluster):
        try:
            _repair(
                cluster,
                extra,
                dry_run,
                is_in_window=at_once or bool(window and window.opened_at(time.time())),
            )
        except Failure as error:  # the window's work may not depend on it
            note(f"{error.name}: {error.message}")
            failure = error
    if window or at_once or dry_run:
        _in_window(cluster, extra, dry_run, None if at_once else window)
    if failure:
        raise failure


def _repair(cluster: Cluster, extra: Sequence[str], dry_run: bool, *, is_in_window: bool) -> None:
    from primacy.cli.commands.maintain.repairs import Repairs  # imports boto3
    from primacy.cli.commands.maintain.run import Run

    repairs = Repairs(cluster, extra, Run(cluster, extra, math.inf), is_in_window=is_in_window)
    if dry_run:
        repairs.show()
    else:
        repairs.perform()


def _in_window(cluster: Cluster, extra: Sequence[str], dry_run: bool, window: Window | None) -> None:
    now = time.time()
    opened_at = now
    closes_at = math.inf
    if window:
        opened_at = window.opened_at(now) or round(window.next_in(now))
        closes_at = opened_at + window.lasts_s
        click.echo(f"The window of {cluster.name} is from {utc(opened_at)} to {utc(closes_at)}.")
    if not dry_run and now < opened_at:
        click.echo("Nothing to do until then.")
        return
    if cluster.is_stopped:
        click.echo("Nothing to do: the cluster is stopped.")
        return
    from primacy.cli.commands.maintain.run import Run  # imports boto3

    run = Run(cluster, extra, closes_at)
    if dry_run:
        run.show(opened_at)
        return
    with safeguards.guarded(lambda: safeguards.after_playbooks(cluster)):  # a signal's end is recorded too
        run.perform(opened_at)


def _window(cluster: Cluster, is_needed: bool) -> Window | None:
    if not (text := window_text(cluster.setting("primacy_maintenance_window"))):
        if is_needed:
            raise Failure("NotConfigured", f"the cluster {cluster.name} has no maintenance window", SET_IT)
        return None
    try:
        return parse_weekly_window(text)
    except ValueError as error:
        raise Failure("MaintenanceWindowImpossible", f"primacy_maintenance_window: {error}", SET_IT) from None
