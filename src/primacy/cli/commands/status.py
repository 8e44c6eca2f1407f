"""`primacy status`: `failoverctl status`, completed by the alerts, the stopped instances and the window."""

from __future__ import annotations

import contextlib
import json
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import click

from primacy.cli.cluster.choose import PATIENCE_S, choose, status_on
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.remote import Json
from primacy.cli.cluster.stopped import start_command
from primacy.cli.cluster.terminal import attach
from primacy.cli.console import hints
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.console.text import note, printable, utc
from primacy.cli.shared import failoverctl, verbs
from primacy.cli.shared.completion import NodeName
from primacy_base.common.typed_commands import STOPPED_VARIABLE


# The first three options are those of failoverctl, which is slow to import. A test compares them.
@click.command()
@click.option("--watch", "-w", is_flag=True, help="Repeat until interrupted, even while the agent is down.")
@click.option(
    "--interval",
    "interval_s",
    type=click.FloatRange(0.1, 3600),
    metavar="SECONDS",
    help="The time between updates; implies --watch. Default: 2.",
)
@click.option(
    "--json",
    "as_json",
    is_flag=True,
    help="Print the status, or the error's fields, as JSON; with --watch, one object per line.",
)
@click.option("--node", type=NodeName(), metavar="NAME", help="Show only what this node knows.")
@click.pass_obj
def status(
    cluster: Cluster, *, node: str | None, watch: bool, interval_s: float | None, as_json: bool
) -> None:
    """Show the nodes, their lag, the alerts and the next maintenance window.

    The JSON is that of `failoverctl status`, with `alerts` (null if the monitor does not answer), `stopped`,
    `behind`, `cut_off` and `maintenance`. --watch and --node leave those out. --watch survives the loss of a
    node.
    """
    if node:
        cluster.node(node)  # first, because it names its generation
    if cluster.is_stopped:
        hint = "\n".join(["After `primacy stop`, run `primacy start`. Otherwise:", *_how_to_start(cluster)])
        hint += hints.if_lost(cluster.inventory)
        raise Unreachable(f"cluster {cluster.name}", "all nodes are stopped", hint)
    if watch or interval_s or node:
        sys.exit(failoverctl.run_verb(cluster, node, verbs.typed_words(["status"])))

    try:
        choice = choose(cluster)
    except Unreachable as silent:
        raise silent.with_hint("\n".join([silent.hint, *_how_to_start(cluster)])) from None
    if choice.why_not_primary:
        note(f"{choice.why_not_primary}; using {choice.node.name}")
    more = _beyond_the_agent(cluster, choice.node)
    if as_json:
        click.echo(
            json.dumps(hints.in_document(status_on(cluster, choice.node) | more, choice.node.name), indent=2)
        )
        return
    stopped = f"{STOPPED_VARIABLE}={','.join(more['stopped'])}"
    argv = [*failoverctl.environment(choice.node, is_verb=True), stopped, "failoverctl", "status"]
    exit_status = failoverctl.unless_missing(choice.node, attach(cluster.link(choice.node), argv))
    lines = (*_how_to_start(cluster), *_lines(more), *_how_to_avoid(more["cut_off"], choice.primary))
    click.echo("\n".join(["", *map(printable, lines)]))
    sys.exit(exit_status)


def _beyond_the_agent(cluster: Cluster, node: Host) -> Json:
    def ask(path: str) -> Json:
        with contextlib.suppress(Failure):  # the monitor is down
            return dict(cluster.monitor(node, path))
        return {}

    view = ask("/alerts")
    other_views = _views_of_the_missed(cluster, view)
    found: Json = {"alerts": _alerts(view, other_views), "stopped": _stopped(cluster), "maintenance": None}
    found["cut_off"] = node.name if is_cut_off(node.name, other_views) else None
    found["behind"] = {host.name: list(host.behind) for host in cluster.hosts if host.behind}
    if facts := ask("/maintenance"):
        from primacy_base.common.window import parse_weekly_window

        window, now = parse_weekly_window(facts["window"]), time.time()
        found["maintenance"] = facts | {"opens_at": window.opened_at(now) or round(window.next_in(now))}
    return found


def _views_of_the_missed(cluster: Cluster, view: Json) -> dict[str, Json]:
    """Ask the monitors that one monitor misses, because it may be on the sick node itself."""
    missed = [
        node for node in cluster.nodes if node.name in view.get("silent", ()) and not node.needs_a_start
    ]
    outcomes = cluster.on_each(missed, lambda node: cluster.monitor(node, "/alerts", PATIENCE_S))
    return {node.name: answer for node, answer in outcomes if not isinstance(answer, Failure)}


def is_cut_off(node: str, views: Mapping[str, Json]) -> bool:
    """True if the nodes that `node` misses miss it too, and reach each other. One alone proves nothing."""
    return len(views) > 1 and all(
        node in view["silent"] and views.keys().isdisjoint(view["silent"]) for view in views.values()
    )


def _alerts(view: Json, other_views: Mapping[str, Json]) -> Sequence[Mapping[str, Any]] | None:
    if not other_views:
        return view.get("alerts")

    from primacy.node.monitor.alerts.tracking import merge_views

    return merge_views([view, *other_views.values()])


def _how_to_avoid(cut_off: str | None, primary: str) -> Iterator[str]:
    if not cut_off:
        return
    yield f"{cut_off} is cut off: the nodes that it shows as silent are running, and reach each other."
    if cut_off == primary:
        yield "  → Leave them alone. `primacy failover --force` replaces the primary without its help."


def _stopped(cluster: Cluster) -> dict[str, str]:
    """Return the IDs of the instances that should run, by name."""
    return {host.name: host.instance_id for host in cluster.hosts if host.needs_a_start}


def _how_to_start(cluster: Cluster) -> Iterator[str]:
    for host in cluster.hosts:
        if host.needs_a_start:
            yield f"{host.name} is stopped: {start_command(host, cluster.region)}"


def _lines(more: Json) -> Iterator[str]:
    for name, parts in more["behind"].items():
        for part in parts:
            yield f"{name} is behind: it missed a change of {part}. Repeat `primacy apply --only {part}`."
    if not more["alerts"]:
        yield (
            "alerts: unknown, because the monitor does not answer" if more["alerts"] is None else "no alerts"
        )
    for alert in more["alerts"] or ():
        where = f" ({alert['node']})" if alert["node"] else ""
        yield f"{alert['severity']} {alert['name']}{where}: {alert['detail']}"
        yield f"  → {alert['action']}"
    if facts := more["maintenance"]:
        when = "open since" if facts["opens_at"] <= time.time() else "next on"
        yield f"maintenance window {facts['window']}: {when} {utc(facts['opens_at'])}"
        for event in (facts["record"] or {}).get("events", [])[-1:]:
            yield f"  {event['state']} on {utc(event['at'])}: {event['summary']}"
