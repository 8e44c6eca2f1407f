"""Makes a command of `primacy` from one of `failoverctl`, with the same options and help."""

from __future__ import annotations

import copy
import inspect
import json
import re
import shlex
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import click
from click.core import ParameterSource

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import consent
from primacy.cli.console.text import say
from primacy.cli.shared import failoverctl
from primacy.cli.shared.completion import NODE_PARAMETERS, NodeName, failoverctl_command

WHERE_TO_RUN = re.compile(r"Run (it )?on (the primary|any node)\.\s*")


@dataclass(frozen=True, slots=True)
class Traits:
    """The facts about a command of failoverctl that its options do not tell."""

    changes: bool = True
    needs_node: bool = False  # it acts on the node that runs it
    question: str = ""  # asked here, because failoverctl does not ask
    default_node: str = "the primary, or any other"  # for --help


REPORT = Traits(changes=False)
CHANGE = Traits()


def verb(way: Sequence[str], traits: Traits, name: str = "") -> click.Command:
    """Return the command that runs `failoverctl WAY` on a node."""
    original = failoverctl_command(list(way))
    taken = {spelling for parameter in original.params for spelling in parameter.opts}

    def run(cluster: Cluster, /, runs_on: str | None = None, **given: Any) -> None:
        words = typed_words(way)
        if given.get("dry_run") and "--dry-run" not in taken:
            _describe(cluster, runs_on, words, as_json=given["as_json"])
            return
        if traits.question and not given["yes"]:
            consent.ask(traits.question.format_map(given))
        sys.exit(failoverctl.run_verb(cluster, runs_on, words))

    help_text = WHERE_TO_RUN.sub("", inspect.cleandoc(original.help or "")).strip()
    command = click.Command(name or way[-1], callback=click.pass_obj(run), help=help_text)
    command.params = parameters_of(way)
    if "--node" not in taken:
        where = (
            "The standby." if traits.needs_node else f"Run it on this node. Default: {traits.default_node}."
        )
        option = click.option(
            "--node", "runs_on", type=NodeName(), metavar="NAME", required=traits.needs_node, help=where
        )
        option(command)
    if traits.changes and "--dry-run" not in taken:
        consent.dry_run_option(command)
    if traits.changes and "--yes" not in taken:
        (consent.yes_option if traits.question else consent.needless_yes_option)(command)
    return command


def parameters_of(way: Sequence[str]) -> list[click.Parameter]:
    """Return the parameters of `failoverctl WAY`. Those that take a node's name complete it."""
    original = failoverctl_command(list(way))
    parameters = [copy.copy(one) for one in original.params if not getattr(one, "hidden", False)]
    for parameter in parameters:
        if parameter.name in NODE_PARAMETERS and way[0] != "region":  # its --to names a cluster
            parameter.type = NodeName()
    return parameters


def typed_words(way: Sequence[str]) -> list[str]:
    """Return failoverctl's arguments for the running command. Defaults are left to the node's release."""
    context = click.get_current_context()
    options: list[str] = []
    arguments: list[str] = []
    for parameter in failoverctl_command(list(way)).params:
        name = parameter.name or ""
        if context.get_parameter_source(name) in (None, ParameterSource.DEFAULT):
            continue
        if isinstance(parameter, click.Option):
            options += _spelled(parameter, context.params[name])
        elif context.params[name] is not None:
            arguments.append(context.params[name])

    separator = ["--"] if any(one.startswith("-") for one in arguments) else []
    return [*way, *options, *separator, *arguments]


def _spelled(option: click.Option, value: Any) -> Iterator[str]:
    name = max(option.opts, key=len)
    if option.is_flag:
        yield name
        return
    for one in value if option.multiple else [value]:
        yield f"{name}={one}"


def _describe(cluster: Cluster, node: str | None, words: Sequence[str], *, as_json: bool) -> None:
    """Stand in for the dry run of a command that has no checks of its own."""
    host = failoverctl.node_for(cluster, node, words)
    command = shlex.join(["failoverctl", *words])
    if as_json:
        click.echo(json.dumps({"dry_run": True, "node": host.name, "command": command}, indent=2))
        return
    say(f"Would run on {host.name} of {cluster.name}: {command}")
    say(consent.NOTHING_CHANGED)
