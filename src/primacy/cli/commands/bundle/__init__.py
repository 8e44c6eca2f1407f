"""`primacy bundle`: one archive for a bug report, without secrets or SQL literals."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import arguments
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable, progress


@click.command()
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option(
    "--hours",
    type=arguments.hours(1, 24 * 365),
    metavar="HOURS",
    default=24,
    show_default=True,
    help="How far back logs go, such as 6 or 2d.",
)
@click.option(
    "--lines",
    type=click.IntRange(1, 200_000),
    default=5000,
    show_default=True,
    help="The most lines of each log; the newest are kept.",
)
@click.option(
    "--timeout",
    type=arguments.seconds(1, 3600),
    default=60,
    show_default=True,
    metavar="SECONDS",
    help="The time that each host gets.",
)
@click.option("-y", "--yes", is_flag=True, help="Overwrite FILE without asking.")
@click.option("--json", "as_json", is_flag=True, help="Print the summary as JSON.")
@click.pass_obj
def bundle(
    cluster: Cluster, file: Path, hours: int, lines: int, timeout: int, yes: bool, as_json: bool
) -> None:
    """Collect an archive (.tar.gz) for a bug report from all hosts.

    It holds status, checks, history, alerts, versions, settings, unit states, logs and saved decisions. Hosts
    that do not answer are named and left out.

    Passwords, keys, values from Vault or a lookup, SQL literals and row values are removed. Of PostgreSQL's
    and the poolers' logs, only known English messages and the first line of each statement remain. Addresses,
    AWS resource IDs and the names of roles, databases and tables are kept, so read the archive before you
    publish it.
    """
    from primacy.cli.commands.bundle import archive, collect

    archive.check_place(file)
    overwrite = yes or (file.exists() and _may_overwrite(file))
    collected = collect.everything(cluster, collect.Limits(hours, lines, timeout))
    archive.write(file, collected.files, collected.secrets, overwrite=overwrite)
    if as_json:
        click.echo(json.dumps({"file": str(file), **collected.summary}, indent=2))
        return
    for warning in collected.warnings():
        progress(warning)
    size = f"{len(collected.files)} files, {file.stat().st_size // 1024 + 1} KiB"
    click.echo(printable(f"wrote {file} ({size}) from {', '.join(collected.summary['answered'])}"))


def _may_overwrite(file: Path) -> bool:
    if sys.stdin.isatty() and click.confirm(printable(f"{file} exists. Overwrite it?"), err=True):
        return True
    raise Failure("CannotWrite", f"{file} exists", "Choose another name, or overwrite it with --yes.")
