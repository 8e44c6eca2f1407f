"""The options that `apply` and `plan` share."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

import click

from primacy.cli.cluster import pair

PARTS = ("settings", "roles")
OPTIONS = (
    click.option(
        "--only",
        type=click.Choice(PARTS),
        help="Only PostgreSQL's settings and pg_hba.conf, or only the roles, databases and extensions.",
    ),
    click.option("--whole", is_flag=True, help="Also run the parts that their receipts prove current."),
    pair.extra_vars_option,
    click.option("-l", "--limit", metavar="HOSTS", help="Configure only these hosts, such as db2."),
    click.option("--skip-tags", metavar="TAGS", help="As for ansible-playbook."),
    click.option("--start-at-task", metavar="NAME", help="As for ansible-playbook."),
    click.option(
        "-v", "--verbose", count=True, help="Print Ansible's output. -vv is Ansible's -v, and so on."
    ),
)
Command = TypeVar("Command", bound=Callable[..., Any])


def apply_options(command: Command) -> Command:
    """Add the options that `apply` and `plan` share."""
    for option in reversed(OPTIONS):
        command = option(command)
    return command


def ansible_options(
    extra: Sequence[str], verbose: int, passed_on: Mapping[str, str | None], *, whole: bool
) -> list[str]:
    named = [f"--{name.replace('_', '-')}={value}" for name, value in passed_on.items() if value is not None]
    return [*extra, *named, *["--extra-vars=site_whole=true"] * whole, *["--verbose"] * (verbose - 1)]
