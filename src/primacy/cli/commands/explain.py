"""`primacy explain`: `failoverctl explain NAME` for the controller, where most named errors arise."""

from __future__ import annotations

import sys

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import hints
from primacy.cli.shared import failoverctl
from primacy.cli.shared.completion import NodeName


def _names(_context: click.Context, _parameter: click.Parameter, incomplete: str) -> list[str]:
    from primacy.node.ctl.topics import all_topics

    return sorted({topic.name for topic in all_topics() if topic.name.startswith(incomplete)})


@click.command()
@click.argument("name", nargs=-1, shell_complete=_names)
@click.option("--node", type=NodeName(), metavar="NODE", help="Instead of NAME: this node's current state.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
@click.pass_obj
def explain(cluster: Cluster, name: tuple[str, ...], node: str | None, as_json: bool) -> None:
    """Explain an error, a state, an alarm or a setting: what it means and what to do. It needs no cluster."""
    from primacy.node.ctl.explain import explain_name
    from primacy.node.ctl.output import report_errors

    if bool(name) == bool(node):
        raise click.UsageError("Give either NAME or --node.")
    if node:
        sys.exit(failoverctl.run_verb(cluster, node, ["explain", *(["--json"] if as_json else [])]))
    report_errors(explain_name)(" ".join(name), as_json=as_json, program=hints.program())
