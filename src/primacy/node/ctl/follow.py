"""`failoverctl follow`: shows the long work that an earlier command has left running on this node."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from primacy.node import long_work
from primacy.node.ctl.control import control_socket
from primacy.node.ctl.output import print_json
from primacy_base.common.errors import Failure


@click.command()
@click.option("--run", "run_id", hidden=True, help="Continue this call of `primacy ctl`.")
@click.option("--json", "as_json", is_flag=True, help="Print its state and output as JSON, without waiting.")
@click.pass_obj
def follow(path: Path, run_id: str | None, as_json: bool) -> None:
    """Follow this node's running `verify`, `backup create`, `restore` or `reinit`, or show the last result.

    The output and the exit status are that command's. Ctrl-C ends only this one.
    """
    all_work = long_work.all_work(long_work.home_of(control_socket(path)))
    wanted = [work for work in all_work if not run_id or work.has_run(run_id)]
    if not wanted:
        message = "no such command has run on this node since it booted."
        failure = Failure("NothingToFollow", message, "Name the node on which it was started with --node.")
        if as_json:
            print_json({"error": failure.name, "message": failure.message, "remedy": failure.hint})
        sys.exit(str(failure))

    running = [work for work in wanted if work.is_running()]
    work = (running or wanted)[-1]
    if as_json:
        print_json(_state_of(work))
        return
    if not run_id:
        click.echo(work.read("command"), err=True)
    long_work.follow(work, is_late=True, stops_it=bool(run_id))


def _state_of(work: long_work.Work) -> dict[str, object]:
    is_running = work.is_running()
    return {
        "command": work.read("command"),
        "began_at": (work.directory / "command").stat().st_mtime,
        "running": is_running,
        "progress": work.progress(),
        "exit_status": work.status(),
        "output": work.read("out"),
    }
