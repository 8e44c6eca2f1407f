"""Checks the variables of -e, for which Ansible has no parser: it accepts any name."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from . import second_names, unread
from .changes import CHANGES, Kind
from .definitions import Product
from .features import is_true
from .findings import Finding, Weight

STRAY_WORDS = "_raw_params"  # what Ansible makes of the words of -e that have no equals sign
# Read without a default, so Product.arguments lacks them.
_REQUIRED = ("generation_number", "generation_version", "verify_account_confirm")
_PREVIEW = re.compile(r"(\w+_)?(dry[-_]?run|check|(check|plan)[-_](only|mode)|preview|plan|noop|simulate)")
_PREVIEW_HINT = "for a preview, run `primacy plan`, or give the command --dry-run or the playbook --check."
# They steer the checks and the lock.
_GUARDS = ("check_", "discover_", "playbook_")
# Whatever its spelling, an argument that these playbooks ignore can cost data.
_WITH_DATA_AT_STAKE = ("restore_", "teardown_")
_CONFUSED_WITH = {"restore_": ("prove_backup_",), "teardown_": ("remove_",), "remove_": ("teardown_",)}


@dataclass(frozen=True, slots=True)
class Run:
    """A command line of ansible-playbook."""

    variables: Mapping[str, Any]
    text: str  # of the options that name no file, which other playbooks may share
    is_ours: bool  # it names no playbook of the user's, which may read anything
    prefix: str = ""  # of the arguments of a playbook that deletes, interrupts or chooses data
    is_site: bool = False

    @property
    def typed(self) -> set[str]:
        return set(re.findall(r"[\w.-]+", self.text))


def findings(
    run: Run, settings: Collection[str], in_templates: Collection[str], product: Product
) -> Iterator[Finding]:
    """Yield a finding for each variable of -e that this run does not read, or that is internal."""
    accepted = {*in_templates, *_REQUIRED, *unread.OF_HOSTS, *unread.OF_INSTANCES, *second_names.settings()}
    for name in run.variables:
        if run.prefix and name.startswith(run.prefix):
            yield from _discarded(name, run)
        if name == STRAY_WORDS:
            yield Finding(
                "-e has a word without NAME=, which nothing reads. HINT: put a value with spaces in two pairs"
                " of quotes, as in -e \"restore_to='2026-12-24 16:05'\".",
                Weight.DANGER if run.prefix else Weight.MISTAKE,
            )
        elif name == "ansible_check_mode" and _asks_for_preview(name, run):
            yield Finding(f"Ansible ignores -e {name}. HINT: {_PREVIEW_HINT}", Weight.DANGER)
        elif name in accepted or name.startswith("ansible_") or "__" in name:
            continue  # our private names are not typed by accident
        elif name in settings and name not in product.derived:
            yield from _of_another_playbook(name, run)
        elif name not in product.arguments or "_" not in name:
            yield from _unknown(name, run, settings, product)


def _of_another_playbook(name: str, run: Run) -> Iterator[Finding]:
    is_argument = name in CHANGES and CHANGES[name][0] is Kind.ARGUMENT
    if is_argument and _is_foreign(name, run) and run.is_ours and name in run.typed:
        text = f"-e {name} is an argument of another playbook, and has no effect on this one. HINT:"
        if _asks_for_preview(name, run):
            yield Finding(f"{text} {_PREVIEW_HINT}", Weight.DANGER)
        else:
            is_confused = name.startswith(_CONFUSED_WITH.get(run.prefix, ()))  # no command runs both
            weight = Weight.MISTAKE if is_confused else Weight.DOUBT
            yield Finding(f"{text} docs/reference/settings.md lists the arguments of each.", weight)


def _is_foreign(name: str, run: Run) -> bool:
    """True only for likely confusions, because a command gives its -e to each playbook that it runs."""
    if run.is_site:
        return name.startswith("restore_") or _asks_for_preview(name, run)
    confusable = ("restore_", "upgrade_", *_CONFUSED_WITH.get(run.prefix, ()))
    return name.startswith(confusable) and not name.startswith(run.prefix)


def _discarded(name: str, run: Run) -> Iterator[Finding]:
    """Yield a finding if an argument of this playbook is repeated, or empty as from an unset $NAME."""
    if len(re.findall(rf"""\b{re.escape(name)}["']?\s*[=:]""", run.text)) > 1:
        yield Finding(f"-e {name} is given twice, and only the last counts. HINT: keep one.", Weight.DOUBT)
    elif run.variables[name] == "" and f"{name}=" in run.text:
        yield Finding(f"-e {name} is empty, which counts as not given. HINT: give it a value, or omit it.")


def _unknown(name: str, run: Run, settings: Collection[str], product: Product) -> Iterator[Finding]:
    plain = unread.plain(name)
    near = unread.misspelt(name, settings)
    has_own_prefix = bool(run.prefix) and (plain.startswith(run.prefix) or near.startswith(run.prefix))
    is_internal = "_" in name and any(
        name in kind for kind in (product.derived, product.internal, product.facts)
    )

    if is_internal:
        is_dangerous = has_own_prefix or name.startswith(_GUARDS)
        text = f"-e {name} would override an internal variable. HINT: {_hint(name, run, settings, product)}"
        yield Finding(text, Weight.DANGER if is_dangerous else Weight.MISTAKE)
        return

    is_ours = has_own_prefix or bool(near) or unread.has_our_prefix(name, product)
    is_meant_for_us = run.is_ours and name in run.typed
    if is_ours or is_meant_for_us:
        if is_meant_for_us:
            is_dangerous = has_own_prefix or _asks_for_preview(name, run)
        else:  # a file or a playbook of the user's may have its own change_ticket
            is_dangerous = has_own_prefix and (bool(near) or _may_be_argument(name, run, product))
        text = f"Nothing reads the variable {name} of -e. HINT: {_hint(name, run, settings, product)}"
        yield Finding(text, Weight.DANGER if is_dangerous else Weight.MISTAKE)
    elif run.is_ours and run.prefix and not name.startswith(unread.OWN):  # its file may serve other playbooks
        text = f"Nothing reads the variable {name} of -e. HINT: {_hint(name, run, settings, product)}"
        yield Finding(text, Weight.DOUBT)


def _may_be_argument(name: str, run: Run, product: Product) -> bool:
    """True if a name with the playbook's prefix is probably an attempt at one of its arguments."""

    def words(one: str) -> set[str]:
        return {word.removesuffix("s") for word in unread.plain(one).removeprefix(run.prefix).split("_")}

    if run.prefix in _WITH_DATA_AT_STAKE or _asks_for_preview(name, run):
        return True
    return any(words(name) & words(one) for one in _own_arguments(run, product))


def _own_arguments(run: Run, product: Product) -> list[str]:
    documented = (one for one, (kind, _) in CHANGES.items() if kind is Kind.ARGUMENT)
    return sorted({one for one in (*documented, *product.arguments) if one.startswith(run.prefix)})


def _asks_for_preview(name: str, run: Run) -> bool:
    return bool(_PREVIEW.fullmatch(name.lower())) and is_true(run.variables[name])


def _hint(name: str, run: Run, settings: Collection[str], product: Product) -> str:
    """List the playbook's arguments, because the most similar name may mean something else."""
    if _PREVIEW.fullmatch(name.lower()):
        return _PREVIEW_HINT
    if near := unread.misspelt(name, set(settings).difference(product.derived)):
        return f"did you mean {near}?"

    own = _own_arguments(run, product)
    is_for_playbook = unread.plain(name).startswith(run.prefix) or not unread.has_our_prefix(name, product)
    if run.prefix and own and is_for_playbook:
        return f"this playbook takes {', '.join(own)}."
    return unread.hint(name, settings, product)
