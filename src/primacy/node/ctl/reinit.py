"""`failoverctl reinit`: rebuilds a standby from the primary, and follows its progress."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import click

from failover_agent.errors import AgentError, ReinitFailed
from primacy.node.ctl.control import control_client, outlive_connection
from primacy.node.ctl.output import confirm, node_command, respond, show_progress, yes_option
from primacy_base.common.wait import poll

SILENT_S = 120.0  # enough for an agent's restart or a reboot
WAITS = {"requested": "waiting for the primary's permit", "copied": "copied; waiting until it streams"}
Answer = dict[str, Any]


@click.command()
@click.argument("node")
@click.option(
    "--dry-run", is_flag=True, help="Only check whether NODE could be rebuilt, and from which node."
)
@yes_option
@click.option("--no-wait", is_flag=True, help="Return once NODE has accepted the request.")
@click.option(
    "--accept-single-copy",
    is_flag=True,
    help="Proceed although no other standby could take over meanwhile. Not possible in strict mode.",
)
@click.option(
    "--timeout",
    type=click.FloatRange(0),
    metavar="SECONDS",
    help="Stop waiting after this long, with exit status 1; the rebuild continues. Default: no limit.",
)
@node_command
def reinit(
    path: Path,
    *,
    node: str,
    dry_run: bool,
    yes: bool,
    no_wait: bool,
    accept_single_copy: bool,
    timeout: float | None,
    as_json: bool,
) -> None:
    """Rebuild the standby NODE from a new copy of the primary, and wait until it streams again.

    Run it on any node. NODE's sessions end, and its old data directory is kept beside the new one as
    `main.kept-TIME`, so the volume must hold both. If the copy fails, NODE keeps its old data.

    The rebuild continues after Ctrl-C or a restart of the agent. While NODE is still copying, running the
    command again shows the progress.
    """
    control = control_client(path)

    def request(step: str) -> Answer:
        return control.order("reinit", name=node, step=step, accept_single_copy=accept_single_copy)

    answer = request("check")
    warnings = answer["warnings"]
    for warning in warnings:
        show_progress(warning)
    if dry_run:
        source = answer["source"]
        verb = "would be" if answer["step"] == "checked" else "is already being"
        outcome = {"ok": True, "node": node, "source": source, "done": False, "warnings": warnings}
        respond(as_json, outcome | {"dry_run": True}, f"{node} {verb} rebuilt from {source}")
        return

    if answer["step"] == "checked":
        if not yes:
            question = f"Stop PostgreSQL on {node} and replace its data with a copy of {answer['source']}?"
            confirm(question, f"rebuilding {node}")
        answer = request("begin")
    if not no_wait:
        outlive_connection(path)
        answer = follow(node, lambda: request("look"), poll(math.inf if timeout is None else timeout, 1.0))
    done = answer["step"] == "streaming"
    source = answer["source"]
    text = (
        f"{node} is rebuilt and follows {source}\n"
        "Its old data directory is kept as *.kept-TIME. Delete it when you no longer need it."
        if done
        else f"{node} is being rebuilt from {source}; `primacy status` shows the progress"
    )
    respond(as_json, {"ok": True, "node": node, "source": source, "done": done, "warnings": warnings}, text)


def follow(
    node: str, read: Callable[[], Answer], turns: Iterable[object], now: Callable[[], float] = time.monotonic
) -> Answer:
    """Print the progress at each of `turns`, and return once `node` streams. Raises ReinitFailed."""
    shown, answered_at = "", now()
    for _turn in turns:
        try:
            answer, answered_at = read(), now()
        except AgentError:
            if now() - answered_at >= SILENT_S:
                break
            text = "no answer from the agent; still waiting"
        else:
            if answer["step"] == "streaming":
                return answer
            if answer["step"] not in WAITS:
                raise ReinitFailed.about(
                    f"rebuild of {node}",
                    value=answer["failure"] or "its agent has no record of the request",
                    expected="a complete copy",
                    hint=f"{node} continues with the data it had. Fix the cause, then run the command again.",
                )
            text = answer["doing"] or WAITS[answer["step"]]
        if text != shown:
            click.echo(f"{node}: {text}", err=True)
            shown = text
    raise ReinitFailed.about(
        f"rebuild of {node}",
        value=f"not finished when the command stopped waiting ({shown})",
        expected="a streaming standby",
        hint=f"The rebuild continues. See `primacy status`, and `primacy explain --node {node}`.",
    )
