"""Completes the commands that a message names, so that they can be pasted.

A message has each command in backticks, as the operator types it. The command alone says what it addresses:

    `primacy status`                                this cluster
    `primacy doctor --node THIS_NODE`               the node that shows the message; prefer its name
    `primacy -i PARTNER_INVENTORY status`           the other cluster of the pair
    `primacy stop --partner PARTNER_INVENTORY`      both at once
    `primacy -i EACH_INVENTORY apply`               one after the other

Any other placeholder, such as STANDBY_INVENTORY, is left to the reader. So is one whose value is unknown.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Sequence
from typing import Any

# Set on a node by `primacy`: how the operator calls it, such as `primacy -i shop`, and the node's name.
PROGRAM_VARIABLE = "PRIMACY_PROGRAM"
NODE_VARIABLE = "PRIMACY_NODE"
PARTNER_VARIABLE = "PRIMACY_PARTNER_INVENTORY"  # its paths, quoted as for a shell; empty if they are unknown
CTL_VARIABLE = "PRIMACY_CTL"  # set if the operator typed `primacy ctl`, which adds nothing to the command
STOPPED_VARIABLE = "PRIMACY_STOPPED"  # by `primacy status`: the hosts that EC2 shows stopped, with commas
ANY_NODE = "NODE"
PARTNER = "PARTNER_INVENTORY"

# The JSON fields whose text may name a command. Others can hold users' text, such as a statement.
MESSAGE_FIELDS = frozenset(
    ("action", "detail", "hint", "meaning", "message", "outcome", "remarks", "remedy", "warnings", "why")
)
_WITHOUT_INVENTORY = re.compile(
    r"`primacy(?: -i INVENTORY)?(?P<generation> --(?:next|old)-generation)?"
    r" (?=[a-z])(?!(?:init|list|completion)\b)(?=(?P<of_source>clone\b|restore\b(?! --in-place))?)"
)
_GENERATION = re.compile(r" --(?:next|old)-generation$")
_FOR_EACH = re.compile(r"`primacy -i EACH_INVENTORY ([^`]+)`")


def completed(
    text: str, program: str, partner: Sequence[str] = (), node: str = ANY_NODE, *, source: str = ""
) -> str:
    """Return `text` with its placeholders filled, and `program` for the `primacy` of this cluster.

    While a new cluster is built from backups, `source` is the program of the cluster that they belong to.
    """

    def with_program(found: re.Match[str]) -> str:
        chosen = source if source and found["of_source"] else program
        if chosen == "primacy":
            return found[0]
        named = found["generation"]
        return f"`{_GENERATION.sub('', chosen)}{named} " if named else f"`{chosen} "

    text = _WITHOUT_INVENTORY.sub(with_program, text)
    if partner:
        theirs = options(partner)
        text = _FOR_EACH.sub(lambda found: f"`{program} {found[1]}` and `primacy {theirs} {found[1]}`", text)
        text = text.replace(f"-i {PARTNER}", theirs)
        text = text.replace(f"--partner {PARTNER}", options(partner, "--partner"))
    return text.replace("--node THIS_NODE", f"--node {node}")


def in_messages(document: Any, complete: Callable[[str], str], field: str = "") -> Any:
    """Return a JSON document with `complete` applied to each of its messages."""
    if isinstance(document, dict):
        return {key: in_messages(value, complete, key) for key, value in document.items()}
    if isinstance(document, list | tuple):
        return [in_messages(value, complete, field) for value in document]
    return complete(document) if isinstance(document, str) and field in MESSAGE_FIELDS else document


def options(sources: Sequence[str], name: str = "-i") -> str:
    """Return the options that name these sources, as they are typed."""
    return " ".join(f"{name} {shlex.quote(source)}" for source in sources)


def operators_program() -> str:
    """Return the program that started this process from a controller, or an empty string."""
    return os.environ.get(PROGRAM_VARIABLE, "")


def is_of_verb() -> bool:
    """True if a command of `primacy` other than `ctl` has started this process."""
    return bool(operators_program()) and CTL_VARIABLE not in os.environ


def for_operator(text: str, program: str = "") -> str:
    """Return a message of this process, completed for the operator who has started it from a controller."""
    program = program or operators_program()
    if not program:
        return text
    partner = shlex.split(os.environ.get(PARTNER_VARIABLE, ""))
    return completed(text, program, partner, os.environ.get(NODE_VARIABLE, ANY_NODE))
