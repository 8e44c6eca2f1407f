"""docs/reference/commands.md, from the help of every command."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator
from pathlib import Path

import click

from ec2_lab.cli import main as ec2_lab
from failover_agent.archive import archive_main, restore_main
from failover_agent.daemon import main as failover_agent
from manual.table import table
from primacy.cli.main import main as primacy
from primacy.node.ctl.main import main as failoverctl

RUN = Path(__file__).parents[2] / "run"

CONTROLLER = """\
# Commands

Every command explains itself with `--help`.

## On the controller

See [Operate a cluster](../how-to/operate.md).

"""

NODE = """
## On a database node

Run these as root.

"""

LOGS = """
`journalctl -u failover-agent` has one line per change: `event=decision rule=… because=…`,
`event=trouble where=… why=…`, `event=phase name=…`. `journalctl -u primacy-postgresql` is PostgreSQL's own
log.

PostgreSQL itself calls these two, each with the agent's socket, a file name and a shell command:

"""

TIMER = """
A timer runs `failover-backup` every 5 minutes. On the primary it takes the
[backup](../how-to/backup-and-pitr.md) that is due, and logs to `journalctl -u failover-backup`. Once a week
it verifies the repository; `failover-backup --verify`, run as `postgres`, does so now. Another timer records
a restore marker every minute (`--ledger`).
"""

CHECKOUT = """
## In a checkout

```
{usage}```

## In the lab

"""


def page() -> str:
    programs = (("failoverctl", failoverctl), ("failover-agent", failover_agent))
    on_a_node = [row for name, program in programs for row in _rows(name, program)]
    archive = (
        (f"`{name}`", inspect.getdoc(main) or "")
        for name, main in (("failover-archive", archive_main), ("failover-restore", restore_main))
    )
    heads = ("command", "what it does", "options")
    return "".join(
        (
            CONTROLLER,
            table(heads, _rows("primacy", primacy)),
            NODE,
            table(heads, on_a_node),
            LOGS,
            table(("command", "usage"), archive),
            TIMER,
            CHECKOUT.format(usage=_usage_of_run()),
            table(heads, _rows("ec2-lab", ec2_lab)),
        )
    )


def _rows(way: str, command: click.Command) -> Iterator[tuple[str, str, str]]:
    """Yield a row for the command and for each subcommand that is not hidden."""
    context = click.Context(command, info_name=way)
    arguments = " ".join(p.make_metavar(context) for p in command.params if isinstance(p, click.Argument))
    options = (p.get_help_record(context) for p in command.params if isinstance(p, click.Option))
    option_help = "<br>".join(f"`{record[0]}`: {record[1]}" for record in options if record)
    yield f"`{f'{way} {arguments}'.strip()}`", inspect.cleandoc(command.help or ""), option_help
    for name, below in command.commands.items() if isinstance(command, click.Group) else ():
        if not below.hidden:
            yield from _rows(f"{way} {name}", below)


def _usage_of_run() -> str:
    found = re.search(r"cat <<'TEXT'\n(.*?)^TEXT$", RUN.read_text(), flags=re.DOTALL | re.MULTILINE)
    assert found, "./run has lost its usage"
    return found[1]
