"""Asks a checkout's own programs what they accept and report.

`record.py` runs this file within a release, and the tests use it on the working tree. It therefore imports
Primacy only through what every release has: the scripts in pyproject.toml, and the simulated `World`.
"""

from __future__ import annotations

import contextlib
import importlib
import io
import json
import sys
import tomllib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any
from unittest import mock

import click

PROGRAMS = ("primacy", "failoverctl", "ec2-lab")


def programs(root: Path) -> dict[str, click.Command]:
    """Return the real command line parsers, by the names under which they are installed."""
    scripts = tomllib.loads((root / "pyproject.toml").read_text())["project"]["scripts"]
    found = {}
    for program in PROGRAMS:
        if program in scripts:
            module, _, name = scripts[program].partition(":")
            found[program] = getattr(importlib.import_module(module), name)
    return found


def commands(command: click.Command, path: str) -> Iterator[tuple[str, click.Command]]:
    """Yield a command and all below it, each with the words that call it."""
    yield path, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            if subcommand := command.get_command(context, name):
                yield from commands(subcommand, f"{path} {name}")


def options(parsers: dict[str, click.Command]) -> set[str]:
    """Return one line for each command, option and choice. An option that takes a value ends with `=`."""
    found = set()
    for program, parser in parsers.items():
        for path, command in commands(parser, program):
            found.add(path)
            found.update(f"{path} {one}" for parameter in command.params for one in _spellings(parameter))
    return found


def _spellings(parameter: click.Parameter) -> Iterator[str]:
    choices = getattr(parameter.type, "choices", ())
    if not isinstance(parameter, click.Option):
        yield from choices
        return

    for name in (*parameter.opts, *parameter.secondary_opts):
        yield name if parameter.is_flag or parameter.count else f"{name}="
        yield from (f"{name}={choice}" for choice in choices)


def create_named_files(directory: Path) -> None:
    """Create the files that the manuals' examples name, because the parsers look for them."""
    (directory / "inventory").mkdir(exist_ok=True)
    (directory / "mask.sql").touch()


def refusal(parsers: dict[str, click.Command], words: Sequence[str]) -> str:
    """Call a program with its commands' bodies left out. Returns its error, or "" if it accepts the line."""
    calls: list[click.Context] = []

    def record_call(**_: object) -> None:
        calls.append(click.get_current_context())

    program, *args = words
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
        for _, command in commands(parsers[program], program):
            stack.enter_context(mock.patch.object(command, "callback", record_call))
        try:
            parsers[program].main(args, program, standalone_mode=False)
        except click.exceptions.NoArgsIsHelpError:
            return ""
        except click.ClickException as error:
            return error.format_message()

    if not calls or calls[-1].command_path != "primacy ctl":
        return ""
    passed_on = next(list(value) for value in calls[-1].params.values() if isinstance(value, tuple))
    if not refusal(parsers, ["failoverctl", *passed_on]):
        return ""
    return refusal(parsers, ["failoverctl", *_without_node(passed_on)])


def _without_node(args: list[str]) -> list[str]:
    """`primacy ctl` also accepts its own --node after failoverctl's command."""
    if "--node" not in args:
        return args
    position = args.index("--node")
    return args[:position] + args[position + 2 :]


def status_fields() -> set[str]:
    """Return the path and type of each field of `failoverctl status --json`, before and after a failover."""
    world = importlib.import_module("tests.support.world").World("db1", "db2", "db3", mode="quorum")
    world.bring_up()
    world.run(12)
    statuses = [world.nodes[name].agent.cluster() for name in ("db1", "db2")]

    world.power_off("db1")
    world.run(20)
    statuses.append(world.nodes["db2"].agent.cluster())
    return set(_fields(json.loads(json.dumps(statuses)), ""))


def _fields(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _fields(inner, f"{path}.{key}".lstrip("."))
    elif isinstance(value, list):
        for inner in value:
            yield from _fields(inner, path)
    elif value is not None:
        kind = {bool: "boolean", str: "string"}.get(type(value), "number")
        yield f"{path}: {kind}"


def main() -> None:
    """Print what the checkout in the working directory makes of the command lines on standard input."""
    parsers = programs(Path.cwd())
    create_named_files(Path.cwd())
    lines = [words for words in json.load(sys.stdin) if words[0] in parsers]
    found = {
        "commands": [words for words in lines if not refusal(parsers, words)],
        "refused": {" ".join(words): why for words in lines if (why := refusal(parsers, words))},
        "options": sorted(options(parsers)),
        "status": sorted(status_fields()),
    }
    json.dump(found, sys.stdout)


if __name__ == "__main__":
    main()
