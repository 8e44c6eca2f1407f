"""`primacy stop` and `primacy start`: power a cluster off and on, without an alert or a failover.

Failover is paused meanwhile, so only the last primary may claim the lease. It stops first: the standbys are
still in its sync set then, and can replace it without loss if its instance should never start again.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click

from primacy.cli import operations, pair
from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure, reported
from primacy.cli.text import note, printable, progress
from primacy.common.ownership import Owner
from primacy.common.wait import call_with_retry, poll
from primacy.hosts import healthy
from primacy.node.monitor.alerts.stops import FILE as STOPS

if TYPE_CHECKING:
    from primacy.controller.power import Power, Stop

HEALTHY_S = 900.0
ORDER_S = 120.0
COMMAND_S = 240.0  # longer than the monitor's TimeoutStartSec
AGAIN = "Remove the cause, then run `primacy stop --yes` or `primacy start`."
TIMER = "/etc/systemd/system/failover-monitor.timer"
# The timer starts the monitor if a node runs on without `primacy start`, which would otherwise go unnoticed.
MUTE = f"""set -e; test -e /etc/systemd/system/failover-monitor.service || exit 0
printf '[Timer]\\nOnActiveSec=30min\\n[Install]\\nWantedBy=timers.target\\n' >{TIMER}; chmod 644 {TIMER}
systemctl enable -q failover-monitor.timer; systemctl restart failover-monitor.timer
systemctl disable -q --now failover-monitor.service; sync -f {TIMER}"""
UNMUTE = f"""set -e; test -e /etc/systemd/system/failover-monitor.service || exit 0
echo "$0 $(date +%s)" >>{STOPS}; chmod 644 {STOPS}; systemctl enable -q --now failover-monitor.service
if test -e {TIMER}; then systemctl disable -q --now failover-monitor.timer; rm {TIMER}; fi"""
MIGRATES = ("systemctl", "is-enabled", "-q", "failover-migration.service")


@click.command(short_help="Stop all of the cluster's instances, without alerts.")
@click.option("--yes", is_flag=True, help="Stop the cluster. Without it, only run the checks.")
@click.pass_obj
def stop(cluster: Cluster, yes: bool) -> None:
    """Pause failover, silence the alerts, and stop all instances. Their volumes are still billed.

    All sessions end. If the command is interrupted, run it again, or run `primacy start`.
    """
    operations.require(cluster, "stop")
    with _power(cluster, "primacy stop") as power:
        record, running = power.recorded(), power.running()
        is_serving = record is None or not record.is_quiet or record.ids("db")[0] in running
        if record is None or is_serving:
            record = _checked(cluster, power, record)
        if not yes:
            names = ", ".join(name for name, _ in running.values()) or "none"
            raise Failure("NotConfirmed", f"these instances would stop: {names}", "Confirm that with --yes.")
        power.record(record)
        power.mute(record.alarms)
        _switch(power, record, record.ids("mon"), on=False)
        if is_serving:
            record = _quiesce(cluster, power, record)
        nodes = record.ids("db")
        for ids in (nodes[:1], nodes[1:], record.ids(but=("db", "mon", "nat"))):
            _switch(power, record, ids, on=False)
        if record.ids("nat") and (users := power.egress_users()):
            note(f"the NAT instances keep running for {', '.join(users)}")
        else:
            _switch(power, record, record.ids("nat"), on=False)
    click.echo(printable(f"{cluster.name} is stopped. `primacy start` makes {record.primary} the primary."))


@click.command(short_help="Start a cluster that `primacy stop` has stopped.")
@click.pass_obj
def start(cluster: Cluster) -> None:
    """Start the instances, wait until the cluster is healthy, and resume failover and the alerts.

    If the command is interrupted, run it again.
    """
    with _power(cluster, "primacy start") as power:
        if (record := power.recorded()) is None:
            running = power.running()
            if down := [node.name for node in cluster.nodes if node.instance_id not in running]:
                hint = "It may have been fenced. See `primacy ctl status` before you start it in EC2."
                raise Failure("NotStopped", f"`primacy stop` has not stopped {', '.join(down)}", hint)
            click.echo(printable(f"{cluster.name} is not stopped."))
            return
        _switch(power, record, record.ids(but=("db", "mon")), on=True)
        _switch(power, record, record.ids("db"), on=True)
        progress("Waiting until the cluster is healthy")
        primary = _await_healthy(cluster, HEALTHY_S, AGAIN)["holder"]
        power.record(replace(record, is_quiet=False))
        if not record.was_paused:
            _run(cluster, [primary], "failoverctl", "resume")
        _run(cluster, _running_nodes(power), "sh", "-c", UNMUTE, f"{record.at:.0f}")
        _switch(power, record, record.ids("mon"), on=True)
        for alarm in power.unmute(record.alarms):
            note(f"the alarm {alarm} has not returned to OK")
        power.forget()
    paused = " Failover is still paused, as before the stop." if record.was_paused else ""
    click.echo(printable(f"{cluster.name} is running, and {primary} is the primary.{paused}"))


def _checked(cluster: Cluster, power: Power, earlier: Stop | None) -> Stop:
    """Return the record of a cluster that may stop. An `earlier` one knows what was changed since."""
    from primacy.controller.power import Stop

    status = _await_healthy(cluster, 15, "Nothing was stopped. See `primacy ctl status`.")
    if cluster.run(status["holder"], MIGRATES).ok or any(one.group == "db_next" for one in cluster.hosts):
        operations.require(cluster, "stop", {"migration": "see `primacy migrate status`"})
    stop = earlier or Stop(time.time(), "", status["paused"], {}, [])
    alarms = sorted({*stop.alarms, *power.enabled_alarms()})
    return replace(stop, primary=status["holder"], instances=stop.instances | power.running(), alarms=alarms)


def _quiesce(cluster: Cluster, power: Power, record: Stop) -> Stop:
    """Stop the monitors, which also start and stop replicas, and pause failover. Returns the final record."""
    progress("Stopping the monitors, and pausing failover")
    _run(cluster, _running_nodes(power), "sh", "-c", MUTE)
    _run(cluster, [record.primary], "failoverctl", "pause")
    primary = _await_healthy(cluster, ORDER_S, AGAIN)["holder"]
    record = replace(record, primary=primary, instances=record.instances | power.running(), is_quiet=True)
    power.record(record)
    return record


def _await_healthy(cluster: Cluster, timeout_s: float, hint: str) -> Any:
    """Return the status, once there is one routed primary and all standbys stream."""
    for _ in poll(timeout_s, 2):
        try:
            status = pair.status_of(cluster)
            problems = list(healthy.problems(status, None, True)) if status else [healthy.NO_ANSWER]
        except Failure as failure:
            problems = [failure.message]
        if not problems:
            return status
    raise Failure("ClusterNotWhole", f"{cluster.name} is not healthy: {', '.join(problems)}", hint)


def _running_nodes(power: Power) -> list[str]:
    return [name for name, role in power.running().values() if role == "db"]


def _run(cluster: Cluster, hosts: Sequence[str], *argv: str) -> None:
    """Run a command that does no harm twice. It is repeated while a host boots or an agent is busy."""

    def attempt() -> None:
        for host in hosts:
            if not (done := cluster.run(host, argv, COMMAND_S)).ok:
                raise Failure("RemoteCommandFailed", f"{host}: {done.stderr.strip()}", AGAIN)

    call_with_retry(attempt, lambda error: isinstance(error, Failure), ORDER_S, 2)


def _switch(power: Power, record: Stop, ids: Sequence[str], *, on: bool) -> None:
    if ids:
        progress(f"{'Starting' if on else 'Stopping'} {', '.join(record.instances[one][0] for one in ids)}")
        power.switch(ids, on=on)


@contextlib.contextmanager
def _power(cluster: Cluster, command: str) -> Iterator[Power]:
    """Hold the playbook lock, and yield the cluster's AWS side."""
    from primacy.controller import aws, lock_keeper, processes  # slow to import
    from primacy.controller.power import Power

    cluster.reload()
    name, region, table = cluster.name, cluster.region, cluster.store_table
    process = processes.name(os.getpid())
    request = lock_keeper.Request(region, table, name, command, process, deletes_lock=True)
    with reported(), aws.failing_as("AwsCallFailed", AGAIN):
        state, message = lock_keeper.take(lock := lock_keeper.lock_for(request))
        if state != "held":
            why = message.partition(": ")[2].partition(" HINT: ")[0] or f"there is no table {table}"
            raise Failure("ClusterLocked" if state == "taken" else "LockUnavailable", why, AGAIN)
        threading.Thread(target=lock_keeper.keep, args=(lock, request), daemon=True).start()
        try:
            yield Power(aws.clients(aws.session(region)), Owner(name, region), table)
        finally:
            cluster.reload()
            with contextlib.suppress(*aws.ERRORS):  # then the lock expires
                lock.release()
