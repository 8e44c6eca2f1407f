"""Reads a command line as people type it: global options anywhere, and quantities with their units."""

from __future__ import annotations

import contextlib
import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence

import click
from click.shell_completion import CompletionItem

from primacy.cli.console import hints
from primacy.cli.console.errors import Canceled, Failure
from primacy.cli.console.help import SectionedGroup
from primacy_base.common import errors

# How many words these commands take before another program's arguments begin, as in `ssh db1 grep -i`.
OWN_WORDS = {"ssh": 1}
# Other programs' words for our commands.
MEANT = {
    "reload": "apply --only settings",
    "promote": "switchover",
    "destroy": "teardown",
    "uninstall": "remove",
    "show-config": "config show",
}
COMMAND_WORDS = "primacy.command_words"  # in the context's `meta`, such as ["config", "show"]
_TASK_ERROR = re.compile(r"(?m)^([A-Z][a-z]+(?:[A-Z][a-z]+)+): ")  # on a line after the task's name
_WANTS_JSON = "primacy.wants_json"
# As in PostgreSQL and the EC2 console, GB means GiB.
_IN_GIB = {"m|mb|mi|mib": 1 / 1024, "g|gb|gi|gib": 1, "t|tb|ti|tib": 1024}
_IN_SECONDS = {
    "ms": 0.001,
    "s|secs?|seconds?": 1,
    "m|mins?|minutes?": 60,
    "h|hrs?|hours?": 3600,
    "d|days?": 86400,
    "w|weeks?": 7 * 86400,
}


class Quantity(click.ParamType):  # type: ignore[type-arg]  # not generic in Click 8.1
    """A number in the option's own unit, or followed by another."""

    def __init__(self, name: str, units: Mapping[str, float], unit: str, low: float, high: float) -> None:
        """The value is an int unless `low` is a float."""
        self.name = name
        self._units = units
        self._unit = unit
        self._low = low
        self._high = high

    def factor(self, unit: str) -> float | None:
        """Return the size of a unit, or None if there is no such unit."""
        return next((size for names, size in self._units.items() if re.fullmatch(names, unit, re.I)), None)

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        found = re.fullmatch(r"(\d+\.?\d*|\.\d+)\s*([a-zA-Z]*)", str(value).strip(), re.ASCII)
        factor = self.factor(found[2] or self._unit) if found else None
        own = self.factor(self._unit)
        if not (found and factor and own):
            self.fail(
                f"{value!r} is not a {self.name}; write, for example, {self._low:g}{self._unit}", param, ctx
            )

        number = round(float(found[1]) * factor / own, 6)
        if not self._low <= number <= self._high:
            self.fail(f"{value} is not between {self._low:g} and {self._high:g} {self._unit}", param, ctx)
        if isinstance(self._low, float):
            return number
        if not number.is_integer():
            self.fail(f"{value} is {number:g} {self._unit}; write a whole number", param, ctx)
        return int(number)


class Spelled(click.ParamType):  # type: ignore[type-arg]  # not generic in Click 8.1
    """One of several words, in any case."""

    name = "choice"

    def __init__(self, words: Mapping[str, str]) -> None:
        """Each word has a regular expression for its other spellings."""
        self.choices = list(words)
        self._words = words

    def get_metavar(self, *_: object, **__: object) -> str:  # Click 8.2 has added an argument
        return "|".join(self.choices)

    def shell_complete(
        self, _context: click.Context, _parameter: click.Parameter, incomplete: str, /
    ) -> list[CompletionItem]:
        return [CompletionItem(word) for word in self.choices if word.startswith(incomplete)]

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> str:
        typed = str(value).strip().lower()
        for word, others in self._words.items():
            if typed == word or (others and re.fullmatch(others, typed)):
                return word
        raise click.BadParameter(f"{value!r} is not one of {', '.join(self.choices)}", ctx, param)


def gib(low: int, high: int) -> Quantity:
    return Quantity("size", _IN_GIB, "GiB", low, high)


def seconds(low: float, high: float) -> Quantity:
    return Quantity("duration", _IN_SECONDS, "s", low, high)


def hours(low: int, high: int) -> Quantity:
    return Quantity("duration", _IN_SECONDS, "h", low, high)


class MainGroup(SectionedGroup):
    """A group whose options may also follow the command, and whose errors repeat its -i."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        with _answering_in_json(ctx):
            return super().parse_args(ctx, self._in_order(ctx, args))

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] not in self.commands and not ctx.resilient_parsing:
            if args[0] in MEANT:
                ctx.fail(f"No such command {args[0]!r}. You may mean `primacy {MEANT[args[0]]}`.")

            from primacy.node.ctl.main import main as failoverctl  # slow to import

            if args[0] in failoverctl.commands:
                ctx.fail(f"{args[0]!r} is a command of failoverctl. Run `primacy ctl {shlex.join(args)}`.")
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> object:
        sources = [str(source) for source in ctx.params["inventory"]]
        named = (f"--{one}-generation" for one in ("next", "old") if ctx.params.get(f"{one}_generation"))
        with hints.given(sources, next(named, "")), _answering_in_json(ctx):
            try:
                return super().invoke(ctx)
            except Canceled as canceled:
                raise canceled.failure from None
            except click.ClickException as error:  # Click prints it after this context has ended
                error.message = hints.addressed(error.message)  # type: ignore[misc]  # final only to mypy
                if isinstance(error, Failure):
                    error.hint = hints.addressed(error.hint)
                raise
            except errors.Failure as failure:  # of the controller's code, which does not know Click
                raise Failure(failure.name, failure.message, hints.addressed(failure.hint)) from None

    def _in_order(self, context: click.Context, args: Sequence[str]) -> list[str]:
        """Return the arguments with this group's options first, and each quantity as one word."""
        ours: list[str] = []
        others: list[str] = []
        left = list(args)
        command: click.Command = self
        words = 0
        context.meta[COMMAND_WORDS] = []
        while left and left[0] != "--" and words <= OWN_WORDS.get(command.name or "", len(args)):
            word = left.pop(0)
            if option := _option(command, word):
                place = ours if command is self else others
                if word == "--json":
                    context.meta[_WANTS_JSON] = True
            elif (option := _option(self, word)) and not option.is_eager:
                place = ours
            else:
                others.append(word)
                if isinstance(command, click.Group):
                    if inner := command.get_command(context, word):
                        command = inner
                        context.meta[COMMAND_WORDS].append(word)
                elif not word.startswith("-"):
                    words += 1
                continue
            lacks_value = word in option.opts and not (option.is_flag or option.count)
            if lacks_value and not left:
                if place is ours and not context.resilient_parsing:
                    raise click.BadOptionUsage(word, f"Option {word!r} requires an argument.", context)
                return [*ours, *others, word]
            place += [word, left.pop(0)] if lacks_value else [word]
            if left and isinstance(option.type, Quantity) and option.type.factor(left[0]):
                place[-1] += left.pop(0)
        return [*ours, *others, *left]


@contextlib.contextmanager
def _answering_in_json(context: click.Context) -> Iterator[None]:
    """With --json, print an error's fields too, as failoverctl does."""
    try:
        yield
    except click.ClickException as error:
        if isinstance(error, Failure):
            failure = error
        else:
            failure = Failure("BadArgument", error.format_message(), "See the command's --help.")
        if context.meta.get(_WANTS_JSON) and not (failure.is_answered or context.resilient_parsing):
            fields = {"error": failure.name, "message": failure.message, "remedy": failure.hint}
            causes = _TASK_ERROR.findall(failure.message) if failure.name == "PlaybookFailed" else []
            click.echo(json.dumps(fields | ({"cause": causes[0]} if causes else {})))
        raise


def _option(command: click.Command, word: str) -> click.Option | None:
    """Return the option that a word names, also as `--name=VALUE` or `-nVALUE`."""
    name = word.partition("=")[0] if word.startswith("--") else word[:2]
    for option in command.params:
        if isinstance(option, click.Option) and name in option.opts and (word == name or not option.is_flag):
            return option
    return None
