"""`failoverctl doctor`: runs this node's checks and prints the results as text or JSON."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from rich.console import Console
from rich.markup import escape

from failover_agent import config as configuration
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.errors import AgentError, ConfigRefused
from primacy.node.ctl.doctor import checks
from primacy.node.ctl.doctor.checks import Finding, Result, examine, problems
from primacy.node.ctl.output import print_json, stdout_console
from primacy.node.ctl.table import show_problems
from primacy_base.common.threads import Threads
from primacy_base.common.units import quantity

DEADLINE_S = 30.0


def run_doctor(path: Path, as_json: bool) -> NoReturn:
    """Run all checks, print the results, and exit with status 1 if any failed."""
    progress = Console(stderr=True)
    with progress.status("checking this node, DynamoDB, the network and the other nodes"):
        node, results = _examine(path)
    found = [error.fields() for error in problems(results)]
    if as_json:
        plain = {
            "node": node,
            "fine": not found,
            "problems": found,
            "checks": [result.plain() for result in results],
        }
        print_json(plain)
    else:
        _show(results, found, stdout_console())
    sys.stdout.flush()
    sys.exit(1 if found else 0)


def _examine(path: Path) -> tuple[str, Sequence[Result]]:
    try:
        config = configuration.load(path)
        wanted = checks(config)
    except ConfigRefused as refused:
        return "", [Result("configuration", Finding("", (refused,)))]
    except AgentError as error:
        return "", [Result("looking", Finding("", (error,)))]
    fine = Result("configuration", Finding(f"{path} is fine"))
    return config.node, [fine, *examine(wanted, Threads(), SystemClock(), DEADLINE_S)]


def _show(results: Sequence[Result], found: list[dict[str, str]], console: Console) -> None:
    width = max(len(result.check) for result in results)
    for result in results:
        errors = result.finding.errors
        outcome = f"[red]failed[/]: {escape(str(errors[0].args[0]))}" if errors else "[green]ok[/]"
        console.print(f"{result.check:{width}}  {outcome}", soft_wrap=True)
    show_problems(found, console)
    count = quantity(len(found), "problem")
    console.print(f"\n[red]{count}[/]" if found else "\n[green]all checks passed[/]")
