"""The options --dry-run and --yes of the commands that change something, and the question before a change."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, TypeVar

import click

from primacy.cli.console.errors import Failure
from primacy.cli.console.text import printable

Body = TypeVar("Body", bound=Callable[..., Any])

NOTHING_CHANGED = "Nothing was changed."
DRY_RUN_HELP = "Only show what would be done."
_IS_DRY_RUN = "primacy.is_dry_run"

dry_run_option = click.option("--dry-run", is_flag=True, help=DRY_RUN_HELP)
yes_option = click.option("-y", "--yes", is_flag=True, help="Do not ask for confirmation.")
lose_slots_option = click.option(
    "--lose-logical-slots",
    "loses_slots",
    is_flag=True,
    help="Accept that logical replication slots are lost. --yes alone does not.",
)
lose_unlogged_option = click.option(
    "--lose-unlogged-rows",
    "loses_unlogged",
    is_flag=True,
    help="Accept that unlogged tables lose their rows. --yes alone does not.",
)
needless_yes_option = click.option(
    "-y", "--yes", is_flag=True, expose_value=False, help="Has no effect, because this command never asks."
)


def previews_without_yes(yes_help: str) -> Callable[[Body], Body]:
    """Return the options of a command that only shows its plan unless `yes` is true. --dry-run wins."""
    dry_run = click.option(
        "--dry-run", is_flag=True, is_eager=True, expose_value=False, callback=_remember, help=DRY_RUN_HELP
    )
    yes = click.option("-y", "--yes", is_flag=True, callback=_unless_dry_run, help=yes_help)
    return lambda body: dry_run(yes(body))


def is_dry_run() -> bool:
    """True if a command with `previews_without_yes` was given --dry-run."""
    return bool(click.get_current_context().meta.get(_IS_DRY_RUN))


def ask(question: str) -> None:
    """Ask for confirmation. Raises Failure unless the answer is yes, and without a terminal."""
    if not sys.stdin.isatty():
        hint = f"Run it again with --yes. {NOTHING_CHANGED}"
        raise Failure("NotConfirmed", "cannot prompt without a terminal", hint)

    try:
        is_confirmed = click.confirm(printable(question), err=True)
    except click.Abort:  # end of input or Ctrl-C
        is_confirmed = False
    if not is_confirmed:
        raise Failure("NotConfirmed", "the command was not confirmed", NOTHING_CHANGED)


def _remember(context: click.Context, _option: click.Parameter, is_given: bool) -> None:
    context.meta[_IS_DRY_RUN] = is_given


def _unless_dry_run(context: click.Context, _option: click.Parameter, yes: bool) -> bool:
    return yes and not context.meta[_IS_DRY_RUN]
