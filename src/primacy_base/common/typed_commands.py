"""Rewrites the commands that a node's message names, for an operator who types `primacy`.

A message marks a command for the other cluster of a pair in one of these ways:

    `primacy -i PARTNER_INVENTORY status`, or `primacy stop --partner PARTNER_INVENTORY`
    `failoverctl status` in the partner
    In the partner shop-dr, run `failoverctl resume`.     (all commands up to the end of that sentence)

Such a command gets the partner's inventory if that is known, and otherwise keeps the placeholder. One that is
followed by "in the standby cluster" may be for either, so it always gets a placeholder.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Sequence

# Set on a node by `primacy`: how the operator calls it, such as `primacy -i shop`, and the node's name.
PROGRAM_VARIABLE = "PRIMACY_PROGRAM"
NODE_VARIABLE = "PRIMACY_NODE"
PARTNER_VARIABLE = "PRIMACY_PARTNER_INVENTORY"  # its paths, quoted as for a shell; empty if they are unknown
ANY_NODE = "NODE"
PARTNER = "PARTNER_INVENTORY"
STANDBY = "STANDBY_INVENTORY"

_RENAMED = {"config": "config replication", "stack": "config stack", "restore": "restore --in-place"}
_OF_ONE_NODE = ("doctor", "drain", "undrain", "follow")
_CHOOSE_NO_NODE = ("history", "restore", "verify", "wait")
_WITHOUT_VERB = ("adopt", "check-config", "gate-table", "upgrade", "explain --snapshot")
_COMMAND = re.compile(
    r"`failoverctl (?P<words>(?P<verb>[a-z][a-z-]*)[^`]*)`"
    r"(?P<place> on (?:any node|this node|(?P<name>(?:db|read)\d+))\b)?(?=(?P<is_elsewhere> on | there\b)?)"
)
_FOR_PARTNER = re.compile(r"`[^`]+` in the partner\b(?!')|\bIn the partner\b(?:`[^`]*`|[^`.]|\.(?=\S))*")
_FOR_STANDBY = re.compile(r"`[^`]+` in the (?:former )?standby cluster\b(?!')")
_WITHOUT_INVENTORY = re.compile(
    r"`primacy(?P<generation> --(?:next|old)-generation)? (?=[a-z])(?!init\b|list\b|completion\b|explain\b)"
)
_GENERATION = re.compile(r" --(?:next|old)-generation$")
_FOR_EACH = re.compile(r"`primacy -i EACH_INVENTORY ([^`]+)`")


def for_controller(text: str, program: str = "primacy", node: str = ANY_NODE) -> str:
    """Return `text` with the verbs of `program` in place of failoverctl's. `node` has written the text."""
    text = _FOR_PARTNER.sub(lambda found: _with_program(found[0], f"primacy -i {PARTNER}", ANY_NODE), text)
    text = _FOR_STANDBY.sub(lambda found: _with_program(found[0], f"primacy -i {STANDBY}", ANY_NODE), text)
    return _with_program(text, program, node)


def with_partner(text: str, partner: Sequence[str], program: str = "primacy") -> str:
    """Return `text` with the partner's inventory in place of its placeholder. `program` is this cluster's."""
    if not partner:
        return text
    named = options(partner)
    text = _FOR_EACH.sub(lambda found: f"`{program} {found[1]}` and `primacy {named} {found[1]}`", text)
    return text.replace(f"-i {PARTNER}", named).replace(f"--partner {PARTNER}", options(partner, "--partner"))


def options(sources: Sequence[str], name: str = "-i") -> str:
    """Return the options that name these sources, as they are typed."""
    return " ".join(f"{name} {shlex.quote(source)}" for source in sources)


def _with_program(text: str, program: str, node: str) -> str:
    def rewritten(found: re.Match[str]) -> str:
        verb = found["verb"]
        words = found["words"]
        if words.startswith(_WITHOUT_VERB):
            return found[0]

        command = f"{program} {_RENAMED.get(verb, verb)}{words.removeprefix(verb)}"
        if verb in _CHOOSE_NO_NODE or words.startswith("explain "):
            return f"`{command}`{found['place'] or ''}"
        runs_on = _node_of(found, node)
        return f"`{command} --node {runs_on}`" if runs_on else f"`{command}`"

    def completed(found: re.Match[str]) -> str:
        named = found["generation"]
        return f"`{_GENERATION.sub('', program)}{named} " if named else f"`{program} "

    return _COMMAND.sub(rewritten, _WITHOUT_INVENTORY.sub(completed, text))


def _node_of(found: re.Match[str], author: str) -> str:
    """Return the node on which the command must run, or an empty string if any will do."""
    if found["name"]:
        return found["name"]
    if found["is_elsewhere"]:
        return ANY_NODE
    is_of_author = found["verb"] in _OF_ONE_NODE or found["words"] == "explain"
    return author if is_of_author or found["place"] == " on this node" else ""


def operators_program() -> str:
    """Return the program that started this process from a controller, or an empty string."""
    return os.environ.get(PROGRAM_VARIABLE, "")


def for_operator(text: str, program: str = "") -> str:
    """Return a message of this process, with the commands as its operator types them."""
    program = program or operators_program()
    if not program:
        return text
    text = for_controller(text, program, os.environ.get(NODE_VARIABLE, ANY_NODE))
    return with_partner(text, shlex.split(os.environ.get(PARTNER_VARIABLE, "")), program)
