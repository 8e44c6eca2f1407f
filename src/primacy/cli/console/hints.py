"""Gives the commands that a message names this run's -i, so that they can be pasted.

Without -i, such a command would address Ansible's default: perhaps production. See
`primacy_base.common.typed_commands` for how a message writes them.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from primacy_base.common.errors import Failure
from primacy_base.common.typed_commands import ANY_NODE, PARTNER, completed, in_messages, options

__all__ = [
    "about",
    "addressed",
    "given",
    "if_lost",
    "in_document",
    "name_partner",
    "options",
    "partner",
    "program",
]

LOST_REGION = "docs/how-to/runbook.md#a-region-is-lost"
_given: list[str] = []
_generation: list[str] = []
_named_partner: list[str] = []


@contextlib.contextmanager
def given(sources: Sequence[str], generation: str = "") -> Iterator[None]:
    """Make these the default sources of `addressed`, in all threads. `generation` is an option, if typed."""
    _given[:] = sources
    _generation[:] = filter(None, [generation])
    try:
        yield
    finally:
        _given.clear()
        _generation.clear()


def name_partner(sources: Sequence[str]) -> None:
    """Take these for the partner's inventory, whatever the files say."""
    _named_partner[:] = sources


def partner(sources: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the inventory of the partner of `sources`, or of the one given. Empty if it is not found."""
    from primacy_base.inventory import partner_place  # imports YAML

    if _named_partner and list(sources) in ([], _given):
        return tuple(_named_partner)
    if _named_partner and _given and list(sources) == _named_partner:
        return tuple(_given)
    return partner_place.find(sources or _given)


@contextlib.contextmanager
def about(sources: Sequence[str]) -> Iterator[None]:
    """Make the commands that a failure names address this cluster, which may be the partner."""
    try:
        yield
    except Failure as failure:
        failure.message = addressed(failure.message, sources)
        failure.hint = addressed(failure.hint, sources)
        raise


def if_lost(sources: Sequence[str]) -> str:
    """Return a further line for the hint about a cluster that does not answer; empty without a partner."""
    from primacy_base.inventory import partner_place  # imports YAML

    if not (named := partner_place.named(sources or _given)):
        return ""
    line = (
        f"\nIf its region may be lost, ask its partner {named['cluster']} in {named.get('region')} with"
        f" `primacy -i {PARTNER} status`, and follow {LOST_REGION}"
    )
    return addressed(line, sources)


def program(generation: str = "") -> str:
    """Return how this run's commands begin, such as `primacy -i shop`. `generation` replaces a typed one."""
    return " ".join(filter(None, ["primacy", options(_given), generation or "".join(_generation)]))


def addressed(text: str, sources: Sequence[str] = (), node: str = ANY_NODE) -> str:
    """Return `text` with an inventory in each command. By default that is the one given."""
    theirs = partner(sources) if "_INVENTORY" in text else ()
    if list(sources) in ([], _given):
        return completed(text, program(), theirs, node)

    text = completed(text, f"primacy {options(sources)}", theirs, node, source=program())
    return text.replace(f" {PARTNER}", " OTHER_INVENTORY")  # or a later call would name the given's partner


def in_document(document: Any, node: str = ANY_NODE) -> Any:
    """Return a JSON document with its messages addressed. `node` has written it."""
    return in_messages(document, lambda text: addressed(text, node=node))
