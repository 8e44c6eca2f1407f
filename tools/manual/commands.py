"""The reference pages of the commands, from their help. Each command has a heading and an example."""

from __future__ import annotations

import inspect
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

import click

from ec2_lab.cli import main as ec2_lab
from failover_agent.archive import archive_main, restore_main
from failover_agent.daemon import main as failover_agent
from manual.examples import examples_of
from manual.table import table
from primacy.cli.console.help import SECTIONS
from primacy.cli.main import main as primacy
from primacy.node.ctl.main import main as failoverctl

RUN = Path(__file__).parents[2] / "run"

CONTROLLER = """\
# Commands

`primacy COMMAND --help` prints the same text. The [nodes](node-commands.md) and the [lab](lab-commands.md)
have commands of their own.

"""

NODE = """\
# Commands on a node

Run these as root on a database node. You need them only if the controller's [commands](commands.md) cannot
reach it.

"""

SERVICES = """\
## Journals

`journalctl -u failover-agent` has one line per change: `event=decision rule=… because=…`,
`event=trouble where=… why=…`, `event=phase name=…`. `journalctl -u primacy-postgresql` is PostgreSQL's own
log.

## `failover-archive`

PostgreSQL itself calls it, with the agent's socket, a file name and a shell command:

    {archive}

## `failover-restore`

PostgreSQL calls it in the same way:

    {restore}

## `failover-backup`

A timer runs it every 5 minutes. On the primary it takes the
[backup](../how-to/backup-and-pitr.md) that is due, and logs to `journalctl -u failover-backup`. Once a week
it verifies the repository. Another timer records a restore marker every minute (`--ledger`). To verify the
repository now:

    runuser -u postgres -- failover-backup --verify
"""

LAB = """\
# Commands of the lab

## `./run`

```
{usage}```

"""


def controller_page() -> str:
    parts = [CONTROLLER, _section("primacy", primacy, level=2)]
    for title, names in SECTIONS.items():
        parts.append(f"## {title}\n\n")
        for name in names:
            parts += (_section(*found) for found in tree(f"primacy {name}", primacy.commands[name]))
    return "".join(parts).removesuffix("\n")


def node_page() -> str:
    services = SERVICES.format(archive=inspect.getdoc(archive_main), restore=inspect.getdoc(restore_main))
    programs = (*_program("failoverctl", failoverctl), *_program("failover-agent", failover_agent))
    return "".join((NODE, *programs, services))


def lab_page() -> str:
    return "".join((LAB.format(usage=_usage_of_run()), *_program("ec2-lab", ec2_lab))).removesuffix("\n")


def tree(typed: str, command: click.Command) -> Iterator[tuple[str, click.Command]]:
    """Yield the command and each subcommand that is not hidden, with the words that name it."""
    yield typed, command
    for name, below in command.commands.items() if isinstance(command, click.Group) else ():
        if not below.hidden:
            yield from tree(f"{typed} {name}", below)


def _program(name: str, program: click.Command) -> Iterator[str]:
    for typed, command in tree(name, program):
        yield _section(typed, command, level=2 if command is program else 3)


def _section(typed: str, command: click.Command, level: int = 3) -> str:
    """Return the heading, help, examples and options. A group leaves the examples to its subcommands."""
    context = click.Context(command, info_name=typed)
    parts = [f"{'#' * level} `{typed}`\n"]

    arguments = [one.make_metavar(context) for one in command.params if isinstance(one, click.Argument)]
    if arguments:
        parts.append(f"Usage: `{typed} {' '.join(arguments)}`\n")
    parts += (_paragraph(text) for text in inspect.cleandoc(command.help or "").split("\n\n"))
    if not isinstance(command, click.Group):
        parts.append(
            "".join(("```console\n", *(f"$ {one}\n" for one in examples_of(typed, command)), "```\n"))
        )

    records = (one.get_help_record(context) for one in command.params if isinstance(one, click.Option))
    if options := [(f"`{record[0]}`", record[1]) for record in records if record]:
        parts.append(table(("option", "meaning"), options))
    return "\n".join(parts) + "\n"


def _paragraph(text: str) -> str:
    """Return a paragraph of help in Markdown. Click keeps the lines of one that begins with a backspace."""
    if text.startswith("\b"):
        return f"```text\n{textwrap.dedent(text.partition(chr(10))[2])}\n```\n"
    return " ".join(text.split()) + "\n"


def _usage_of_run() -> str:
    found = re.search(r"cat <<'TEXT'\n(.*?)^TEXT$", RUN.read_text(), flags=re.DOTALL | re.MULTILINE)
    assert found, "./run has lost its usage"
    return found[1]
