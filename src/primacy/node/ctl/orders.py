"""The operator's name, reason and consent, which go to the agent with a change of primary."""

from __future__ import annotations

import os
import pwd

import click

MOST_CHARACTERS = 200


def operator() -> str:
    """Return PRIMACY_OPERATOR, else SUDO_USER, else the name of this process's user."""
    name = os.environ.get("PRIMACY_OPERATOR") or os.environ.get("SUDO_USER")
    try:
        return _one_line(name or pwd.getpwuid(os.getuid()).pw_name)[:MOST_CHARACTERS]
    except KeyError:
        return str(os.getuid())


def _one_line(text: str) -> str:
    """Replace line breaks, control characters and undecodable bytes with spaces."""
    return " ".join("".join(c if c.isprintable() else " " for c in text).split())


def _reason(_context: click.Context, _option: click.Parameter, text: str) -> str:
    if len(reason := _one_line(text)) > MOST_CHARACTERS:
        raise click.BadParameter(f"it has {len(reason)} characters; shorten it to {MOST_CHARACTERS}.")
    return reason


reason_option = click.option(
    "--reason",
    default="",
    callback=_reason,
    help="Why, for `history`. It is logged with your name: $PRIMACY_OPERATOR, $SUDO_USER or the user name.",
)
lose_slots_option = click.option(
    "--lose-logical-slots",
    "loses_slots",
    is_flag=True,
    envvar="PRIMACY_LOSE_LOGICAL_SLOTS",  # for the controller: 0.4.0 would refuse the option
    help="Accept that logical replication slots are lost. --yes alone does not.",
)
lose_unlogged_option = click.option(
    "--lose-unlogged-rows",
    "loses_unlogged",
    is_flag=True,
    envvar="PRIMACY_LOSE_UNLOGGED_ROWS",  # for the controller: 0.4.0 would refuse the option
    help="Accept that unlogged tables lose their rows. --yes alone does not.",
)
