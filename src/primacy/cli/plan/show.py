"""Runs the playbooks in check mode, and prints what they would do."""

from __future__ import annotations

import contextlib
import json
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable
from primacy.cli.plan import changes
from primacy.cli.playbook import vault
from primacy.cli.playbook.report import HINT
from primacy.cli.playbook.run_ansible import play
from primacy_base.inventory import events
from primacy_base.plan.secrecy import Censor

WITHOUT_HOSTS = {"ANSIBLE_HOST_PATTERN_MISMATCH": "ignore"}  # a dry run launches none for the later plays


def show_plan(
    cluster: Cluster, only: str | None, options: Sequence[str], *, is_verbose: bool, as_json: bool = False
) -> dict[str, Any]:
    """Print the plan, and return it. `options` are Ansible's."""
    from primacy.cli.plan import report  # imports boto3

    # The playbook finds them too, but only after the checks whose messages quote values.
    secrets = vault.indirect_values(cluster.inventory) or []
    hide = Censor([*secrets, *map(events.shown, secrets)]).text
    playbook = f"internal/plan_{only}" if only else "internal/plan"
    made = report.build(_check(playbook, cluster.inventory, hide, options, is_verbose=is_verbose), hide)
    click.echo(json.dumps(made, indent=2) if as_json else "\n".join(map(printable, report.lines(made))))
    return made


def _check(
    playbook: str,
    sources: Sequence[str],
    hide: Callable[[str], str] = str,
    options: Sequence[str] = (),
    *,
    is_verbose: bool = False,
) -> list[dict[str, Any]]:
    """Run a playbook in check mode, and return its records. A run that recorded nothing is no empty plan."""
    with tempfile.NamedTemporaryFile(prefix="primacy-plan-") as file:
        recorded = {"ANSIBLE_CALLBACKS_ENABLED": "primacy.primacy.plan", "PRIMACY_PLAN_FILE": file.name}
        env = recorded | WITHOUT_HOSTS
        try:
            with contextlib.redirect_stdout(sys.stderr):  # standard output is for the plan
                play(playbook, sources, "--check", *options, is_verbose=is_verbose, more_env=env, hide=hide)
        except Failure as failure:
            if not (failed := [one for one in _read(file.name) if one["kind"] == "failure" and one["text"]]):
                raise
            message = "`primacy apply` would stop at '{task}' on {host}:\n{text}".format_map(failed[-1])
            reason, _, hint = message.partition(HINT)
            if hint.strip().lower() in failure.hint.lower():
                message = reason
            raise Failure("PlaybookFailed", hide(message.strip()), failure.hint) from None
        records = _read(file.name)
    if {"kind": "end"} not in records or "plan_cluster" not in changes.facts(records):
        hint = "Name the cluster's inventory with -i, and install the collection of this command's version."
        raise Failure("PlaybookFailed", f"{playbook}.yml described no cluster", hint)
    return records


def _read(file: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in Path(file).read_text().splitlines()]
