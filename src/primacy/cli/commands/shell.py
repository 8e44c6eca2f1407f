"""`primacy ssh`: a shell or a command on any host."""

from __future__ import annotations

import sys
from collections.abc import Sequence

import click

from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.terminal import attach, operator
from primacy.cli.shared.completion import node_names

PRIMARY = "primary"


@click.command(context_settings={"allow_interspersed_args": False})
@click.argument("name", metavar="[HOST]", default=PRIMARY, shell_complete=node_names)
@click.argument("words", metavar="[COMMAND]…", nargs=-1, type=click.UNPROCESSED)
@click.pass_obj
def ssh(cluster: Cluster, name: str, words: Sequence[str]) -> None:
    """Open a root shell on a host, or run a command there.

    HOST is a name such as db2 or nat-a, or `primary`, the default. Several words are a program and its exact
    arguments; a single word goes to the host's shell: `primacy ssh db1 'ls /srv/postgresql/*'`. The exit
    status is the command's, or 255 if the connection is lost.
    """
    words = words[1:] if list(words[:1]) == ["--"] else words
    if name == PRIMARY:
        host = require_primary(cluster, "Name a host: `primacy ssh {node}`", STATUS_TIMEOUT_S)
    else:
        host = cluster.host(name)
    command = words if len(words) > 1 else ["bash", "-c", *words] if words else ["bash", "--login"]
    settings = ("LC_ALL=C.UTF-8", f"PRIMACY_OPERATOR={operator()}")
    sys.exit(attach(cluster.link(host), ["env", "--chdir=/", *settings, *command], prompts=bool(words)))
