"""`failoverctl verify`: checks the nodes' data and prints the result, or clears a node's mark."""

from __future__ import annotations

import dataclasses
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import click

from failover_agent import config as configuration
from failover_agent.core.replication.reinit import remedy_for_damage
from primacy.node.ctl.control import control_client, outlive_connection
from primacy.node.ctl.output import node_command, print_json, respond, show
from primacy.node.ctl.table import in_bytes

if TYPE_CHECKING:
    from primacy.node.verify.report import Node, Report

EXIT_STATUS = {"equal": 0, "not verified": 1, "differs": 3}
PROGRESS_EVERY_S = 5.0
SHOWN_DIFFERENCES = 10


@click.command()
@click.option("--node", "nodes", multiple=True, metavar="NAME", help="Only this standby; may be repeated.")
@click.option("--quick", is_flag=True, help="Compare only which files exist, and their sizes.")
@click.option("--indexes", is_flag=True, help="Also run amcheck on the B-tree indexes. Only on the primary.")
@click.option(
    "--max-rate",
    type=click.IntRange(0),
    default=50,
    show_default=True,
    metavar="MIB",
    help="Read at most this many MiB per second on each node; 0 is no limit.",
)
@click.option(
    "--timeout",
    type=click.IntRange(1),
    default=120,
    show_default=True,
    metavar="SECONDS",
    help="How long to wait for a lock, or for a standby's replay or a checkpoint that does not advance.",
)
@click.option("--clear", metavar="NAME", help="Check nothing, and remove this node's mark after a repair.")
@node_command
def verify(
    path: Path,
    nodes: tuple[str, ...],
    quick: bool,
    indexes: bool,
    max_rate: int,
    timeout: int,
    clear: str | None,
    as_json: bool,
) -> None:
    """Check every page's checksum on every node, and that the standbys hold the primary's data.

    Run it on any node, while clients keep working. It requests a few checkpoints. A damaged node is marked:
    it raises an alert, and is the last choice for a primary until `reinit` or `--clear`.

    It continues if the connection is lost, and the same command finds it again. Ctrl-C ends it.

    The exit status is 0 if all is sound, 3 if a node is damaged or still marked or an index is corrupt, and 1
    if something could not be verified.
    """
    if clear is not None:
        if nodes or quick or indexes:
            raise click.UsageError("--clear checks nothing, so leave out --node, --quick and --indexes.")
        _clear(path, clear, as_json)
        return

    outlive_connection(path, joins=True)
    from primacy.node.verify import run

    request = run.Request(nodes, quick, indexes, max_rate << 20, timeout)
    report = run.verify(run.plan_of(configuration.load(path)), control_client(path), request, ProgressLines())
    if as_json:
        print_json({"result": report.result, **dataclasses.asdict(report)})
    else:
        show("\n".join(lines(report)))
    sys.exit(EXIT_STATUS[report.result])


def _clear(path: Path, name: str, as_json: bool) -> None:
    agent = control_client(path)
    marks = {member["name"]: member.get("differs") for member in agent.cluster()["members"]}
    agent.order("verify", name=name, step="clear")
    mark = marks.get(name) or ""
    text = f"cleared the mark of {name}: {mark}" if mark else f"{name} has no mark"
    respond(as_json, {"name": name, "cleared": mark}, text)


class ProgressLines:
    """Prints each new step to standard error, and then its progress every few seconds."""

    def __init__(self) -> None:
        self._step, self._shown_at = "", 0.0

    def __call__(self, step: str, done_bytes: int, total_bytes: int) -> None:
        if step != self._step or time.monotonic() - self._shown_at >= PROGRESS_EVERY_S:
            self._step, self._shown_at = step, time.monotonic()
            share = f": {100 * done_bytes // total_bytes} % of {in_bytes(total_bytes)}" if total_bytes else ""
            click.echo(f"{step}{share}", err=True)


def lines(report: Report) -> Iterator[str]:
    primary = report.primary
    if report.files:
        what = "the sizes of " if report.quick else ""
        yield f"compared {what}{report.files} files ({in_bytes(report.size_bytes)}) of {primary.name}"
    if not report.standbys:
        yield f"{primary.name} has no standby to compare with"
    if counts := [f"{node.checked_pages} on {node.name}" for node in report.nodes() if node.checked_pages]:
        yield f"checked the checksums of all pages: {', '.join(counts)}"
    for node in report.nodes():
        yield from _of_node(node, is_primary=node is primary, is_alone=not report.standbys)
    if report.evidence:
        yield f"evidence is kept in {report.evidence}"
    if report.evidence_problem:
        yield f"WARNING: evidence is missing: {report.evidence_problem}"
    if found := report.indexes:
        yield f"amcheck passed {found.checked} indexes on {primary.name}"
        for state, problems in (("is corrupt", found.corrupt), ("was not checked", found.not_checked)):
            for one in problems:
                index = f"index {one.index} in " if one.index else ""
                yield f"{index}database {one.database} {state}: {one.why}"
        if found.corrupt:
            yield "HINT: Run REINDEX INDEX CONCURRENTLY for each corrupt index. The standbys replay it."


def _of_node(node: Node, *, is_primary: bool, is_alone: bool) -> Iterator[str]:
    if node.state == "differs":
        yield f"{node.name}: {'the primary is damaged' if is_primary else 'differs'}"
        yield from (f"  {one}" for one in node.differences[:SHOWN_DIFFERENCES])
        if len(node.differences) > SHOWN_DIFFERENCES:
            yield f"  and at least {len(node.differences) - SHOWN_DIFFERENCES} more; see report.json"
        yield f"HINT: {remedy_for_damage(node.name, is_primary=is_primary, is_alone=is_alone)}"
    elif node.state == "not verified":
        yield f"{node.name}: not verified: {node.why}"
    elif not is_primary:
        yield f"{node.name}: equal" + (f" up to {node.up_to}" if node.up_to else "")
    elif node.checked_pages:
        yield f"{node.name}: no checksum failure"

    if node.earlier_mark and node.state != "differs":
        yield f"{node.name}: still marked: {node.earlier_mark}"
        yield (
            "HINT: A write can hide the damage, or copy it from the primary to every node. Check the"
            f" relation's rows. Then rebuild the node, or run `primacy verify --clear {node.name}`."
        )
    if node.not_checked:
        yield f"WARNING: the checksums of {node.name} were not checked: {node.not_checked}"
    if node.not_recorded:
        yield f"{node.name}: the result is not recorded for alerts and elections: {node.not_recorded}"
