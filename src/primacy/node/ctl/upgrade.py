"""`failoverctl upgrade`: starts a prepared major upgrade, and follows its progress."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import click

from failover_agent import config
from failover_agent.errors import AgentError, UpgradeFailed
from primacy.node.ctl.control import control_client
from primacy.node.ctl.output import confirm, node_command, print_json, yes_option
from primacy.node.indexes.status import is_checking_indexes, refuse_unchecked_indexes
from primacy_base.common.cluster_status import ClusterStatus, UpgradeStatus
from primacy_base.common.wait import poll

POLL_S = 0.5
PROPAGATION_S = 15.0  # by then every node knows of an order, unless the primary died with it
LATE_S = 180.0  # beyond the limit: for the agents' restarts, or a failover after an undo


@click.command()
@yes_option
@click.option("--no-wait", is_flag=True, help="Return once the primary has accepted the request.")
@click.option(
    "--undo-after",
    type=click.FloatRange(1, 86400),
    default=300,
    metavar="SECONDS",
    help="Return to the old version if the new data directories are not built by then. Default: 300.",
)
@node_command
def upgrade(path: Path, yes: bool, no_wait: bool, undo_after: float, as_json: bool) -> None:
    """Upgrade to the major version for which `primacy upgrade` has prepared every node.

    That command runs this one. The agents finish the upgrade or undo it, also after Ctrl-C or a crash.
    Run it again, on any node, to follow the progress. The exit status is 1 if it is refused or undone.
    """
    control = control_client(path)
    previous = control.cluster().get("upgrade")
    last: Mapping[str, Any]  # an UpgradeStatus, or the answer to the request
    begun = False
    if previous and (previous["under_way"] or (previous["state"] == "done" and not _is_prepared(path))):
        last = previous
        attempt = previous["attempt"]
    else:
        if not yes:
            plan = control.order("upgrade", limit_s=undo_after, check=True)
            versions = f"from {plan['from_version']} to {plan['to_version']}"
            confirm(f"Stop PostgreSQL on every node, and upgrade it {versions}?", "the upgrade")
        last = control.order("upgrade", limit_s=undo_after) | {"state": "running"}
        attempt, begun = last["attempt"], last["begun"]
    changed = begun or last["state"] != "done"
    if changed and not no_wait:
        last = follow(attempt, control.cluster, poll(math.inf, POLL_S), undo_after + LATE_S)
    if as_json:
        print_json({**last, "ok": True, "changed": changed})
    else:
        click.echo(_describe(last))


def _is_prepared(path: Path) -> bool:
    return bool(control_client(path).order("upgrade", node=config.load(path).node)["to_version"])


def _describe(last: Mapping[str, Any]) -> str:
    if last["state"] != "done":
        return f"the upgrade to {last['to_version']} is in progress; `failoverctl upgrade` follows it"
    steps = ", ".join(f"{step} {seconds:.1f} s" for step, seconds in last["seconds"].items())
    took = f"; writes stopped for {last['downtime_s']:.1f} s ({steps})" if last["downtime_s"] else ""
    return f"the cluster was upgraded from PostgreSQL {last['from_version']} to {last['to_version']}{took}"


def follow(
    attempt: str,
    read: Callable[[], ClusterStatus],
    turns: Iterable[object],
    limit_s: float,
    now: Callable[[], float] = time.monotonic,
) -> UpgradeStatus:
    """Print the progress at each of `turns`, and return once the new version serves. Raises UpgradeFailed."""
    shown, began = "", now()
    for _turn in turns:
        try:
            status = read()
        except AgentError:
            text = "no answer from the agent; still waiting"
        else:
            last = status.get("upgrade")
            refuse_unchecked_indexes(status)
            if is_checking_indexes(status):
                began = now()
            serves = any(member["state"] == "running" for member in status["members"])
            if last is None or last["attempt"] != attempt:
                if serves and now() - began > PROPAGATION_S:
                    raise _undone("the primary failed before any standby took part")
                text = "ordered"
            elif last["state"] == "done":
                return last
            elif last["state"] == "undone" and serves and not last["under_way"]:
                raise _undone(last["why"] or "the primary failed")
            else:
                text = f"{last['state']}: " + ", ".join(f"{n} {step}" for n, step in last["nodes"].items())
        if text != shown:
            click.echo(shown := text, err=True)
        if now() - began > limit_s:
            break
    raise UpgradeFailed.about(
        "major upgrade",
        value=f"not finished when the command stopped waiting ({shown})",
        expected="a primary that serves clients",
        hint="The agents go on. Run `primacy explain --node NODE` for each node to see what it waits for.",
    )


def _undone(why: str) -> UpgradeFailed:
    return UpgradeFailed(
        f"the upgrade was undone: {why}",
        hint=f"The old version serves, with all its data. {UpgradeFailed.remedy}",
        object="major upgrade",
        value=why,
        expected="a complete upgrade",
    )
