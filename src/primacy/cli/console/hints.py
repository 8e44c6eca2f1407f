"""Makes the commands that a message names fit to be copied: primacy's verbs, with this run's -i.

Without -i, a command that is copied from a message would address Ansible's default: perhaps production. A
command that is marked for the partner (`primacy_base.common.typed_commands`) gets the partner's -i instead.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence

from primacy_base.common.errors import Failure
from primacy_base.common.typed_commands import PARTNER, for_controller, options, with_partner

__all__ = ["about", "addressed", "given", "if_lost", "name_partner", "options", "partner", "program"]

# Those that read an inventory. Other words may follow `primacy`, which is also a cluster's usual name.
COMMANDS = (
    "access|apply|backup|bundle|change-stack|clone|config|configure|confirm-fenced|ctl|doctor|drain"
    "|drill|dsn|extract|failover|follow|history|iam-policy|logs|maintain|migrate|move-secrets"
    "|page|pause|plan|pooler|prometheus|provision|psql|recreate-lease|region|reinit|remove"
    "|replace|replicas|resize"
    "|restart|restore|resume|retire|rotate|shrink|ssh|start|status|stop|switchover"
    "|take-clients|teardown|token|top|undrain|unfence|update|upgrade|upgrade-agent|verify"
    "|verify-account|wait"
)
LOST_REGION = "docs/how-to/runbook.md#a-region-is-lost"
_PLACEHOLDER = r"-i (?:INVENTORY|inventory/NAME)\b"
_PRIMACY = re.compile(
    rf"(?:(?<=`)|(?<=: ))primacy(?: {_PLACEHOLDER})?( --(?:next|old)-generation)?"
    rf" ({COMMANDS}|explain(?= --node))(?![\w-])"
)
_PLAYBOOK = re.compile(
    rf"(\bansible-playbook (?:[\w./-]+\.yml|primacy\.[\w.]*\w))( {_PLACEHOLDER})?( -i | --inv)?"
)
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


def addressed(text: str, sources: Sequence[str] = ()) -> str:
    """Return `text` with verbs of `primacy`, each with an inventory. By default that is the one given."""
    text = for_controller(text)
    own = options(sources or _given)
    if "_INVENTORY" in text:
        text = with_partner(text, partner(sources), f"primacy {own}".strip())
    if list(sources) not in ([], _given):  # or the next call would fill in the given cluster's partner
        text = text.replace(f" {PARTNER}", " OTHER_INVENTORY")
    typed = _generation if list(sources) in ([], _given) else []
    if not (own or typed):
        return text

    def of_primacy(found: re.Match[str]) -> str:
        means_source = found[2] in ("clone", "restore")  # also in the playbook of the new cluster
        named = options(_given) if means_source else own
        generation = [found[1].strip()] if found[1] else typed
        words = [*filter(None, [named]), *generation]
        return " ".join(["primacy", *words, found[2]]) if words else found[0]

    def of_playbook(found: re.Match[str]) -> str:
        return found[0] if found[3] or not own else f"{found[1]} {own}"

    return _PLAYBOOK.sub(of_playbook, _PRIMACY.sub(of_primacy, text))
