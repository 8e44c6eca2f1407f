"""`primacy`: the group of commands. Slow imports (fabric, the page's server) are left to the commands."""

from __future__ import annotations

import io
import os
import sys
from pathlib import Path

import click

from primacy.cli.bundle import bundle
from primacy.cli.clone import clone
from primacy.cli.clusters import list_clusters
from primacy.cli.completion import completion
from primacy.cli.connection import Cluster
from primacy.cli.ctl import ctl, psql
from primacy.cli.drill.command import drill
from primacy.cli.explain import explain
from primacy.cli.help import SectionedGroup
from primacy.cli.history import history
from primacy.cli.iam_policy import iam_policy
from primacy.cli.init.command import init
from primacy.cli.logs import logs
from primacy.cli.maintain.command import maintain
from primacy.cli.migrate.command import migrate
from primacy.cli.page.command import page
from primacy.cli.plan.command import plan
from primacy.cli.power import start, stop
from primacy.cli.prometheus import prometheus
from primacy.cli.rotate import rotate
from primacy.cli.shell import ssh
from primacy.cli.status import status
from primacy.cli.token import token
from primacy.cli.upgrade import upgrade
from primacy.cli.version import print_version

LOCAL = (completion, explain, history, iam_policy, init, plan, token)
DAILY = (list_clusters, maintain, ssh, status)
OVER_SSH = (bundle, clone, ctl, drill, logs, migrate, page, prometheus, psql, rotate, start, stop, upgrade)


def _use_vault_password(_context: click.Context, _option: click.Parameter, file: str | None) -> None:
    if file:  # for every run of Ansible that a command starts
        os.environ["ANSIBLE_VAULT_PASSWORD_FILE"] = file


@click.group(
    cls=SectionedGroup,
    commands=[*LOCAL, *OVER_SSH, *DAILY],
    context_settings={"help_option_names": ["-h", "--help"]},
)
@click.option(
    "-i",
    "--inventory",
    multiple=True,
    type=click.Path(exists=True, path_type=Path),
    metavar="INVENTORY",
    help="The cluster's Ansible inventory. Default: ANSIBLE_INVENTORY, or the one in ansible.cfg.",
)
@click.option(
    "--next-generation",
    is_flag=True,
    help="Address the new nodes of a blue/green upgrade, which join the inventory's group db at `finish`.",
)
@click.option(
    "--vault-password-file",
    type=click.Path(exists=True, dir_okay=False, resolve_path=True),
    expose_value=False,
    callback=_use_vault_password,
    help="The file or script with the inventory's vault password. Default: ANSIBLE_VAULT_PASSWORD_FILE.",
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=print_version,
    help="Show the version and exit.",
)
@click.pass_context
def main(context: click.Context, inventory: tuple[Path, ...], next_generation: bool) -> None:
    """Operate a cluster from the controller, over SSH with the inventory's settings and host keys."""
    if isinstance(sys.stdout, io.TextIOWrapper):  # logs and names may not fit the locale's encoding
        sys.stdout.reconfigure(errors="backslashreplace")
    context.obj = cluster = Cluster([str(source) for source in inventory], next_generation=next_generation)
    context.call_on_close(cluster.close)
