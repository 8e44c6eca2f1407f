"""Runs the playbook behind a command: says what it does, asks, and finishes the task."""

from __future__ import annotations

import contextlib
import functools
import json
import re
import shlex
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import click

from primacy.cli.cluster import inventory, inventory_files, pair, safeguards
from primacy.cli.cluster.choose import choose
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console import consent
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress, say
from primacy.cli.playbook.run_ansible import play, playbook_argv
from primacy_base.inventory.features import is_true

Tell = Callable[[str], None]
THEN_APPLY = "Then the whole inventory is applied."
FOR_REPLACEMENT = "Then the whole inventory is applied, so that automatic replacement stays enabled."
TEMPLATE = re.compile("{[{%#]")

verbose_option = click.option("-v", "--verbose", is_flag=True, help="Print Ansible's output.")
outage_option = click.option(
    "--accept-outage", is_flag=True, help="Proceed although no standby can serve meanwhile."
)


@dataclass(frozen=True, slots=True)
class Procedure:
    """A playbook with its arguments, and what the operator should know before it runs."""

    playbook: str
    effect: str
    variables: Mapping[str, object] = field(default_factory=dict)  # -e must not name them
    defaults: Mapping[str, object] = field(default_factory=dict)  # -e may replace them
    limit: str | None = None
    asks: bool = True
    preview: Sequence[str] = ("--check",)  # Ansible's options for a dry run; empty if the playbook has none
    previews_first: bool = False  # before the question
    follows_an_edit: bool = False  # of the inventory, which `maintain` must then know to be applied
    needs_apply: bool = False  # to be complete
    needs_nodes: bool = True
    more_sources: Sequence[str] = ()  # of the inventory
    warnings: Sequence[str] = ()  # lines that follow the effect
    prepare: Callable[[], None] = lambda: None  # after the question, and never in a dry run


@dataclass(frozen=True, slots=True)
class Options:
    """The options that all these commands have."""

    extra: Sequence[str]
    dry_run: bool
    yes: bool
    verbose: bool
    as_json: bool


def command(name: str) -> Callable[[Callable[..., Procedure]], click.Command]:
    """Make a command of a function from the cluster, -e and its own options to a Procedure."""

    def decorate(describe: Callable[..., Procedure]) -> click.Command:
        @functools.wraps(describe)
        def run(cluster: Cluster, /, **given: Any) -> None:
            options = take_options(given)
            perform(cluster, describe(cluster, options.extra, **given), options)

        made = click.command(name)(click.pass_obj(run))
        json_option = click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
        shared = (pair.extra_vars_option, consent.dry_run_option, consent.yes_option, verbose_option)
        for option in (*shared, json_option):
            option(made)
        return made

    return decorate


def accepted(variable: str, is_accepted: bool) -> dict[str, object]:
    """Return the variable for a flag. Without the flag, the inventory's value applies."""
    return {variable: True} if is_accepted else {}


def loss_options(body: consent.Body) -> consent.Body:
    """Add the options of a command that may switch over. `accepted_losses` takes their values."""
    return consent.lose_slots_option(consent.lose_unlogged_option(body))


def accepted_losses(*, loses_slots: bool, loses_unlogged: bool) -> dict[str, object]:
    slots = accepted("update_lose_logical_slots", loses_slots)
    return slots | accepted("update_lose_unlogged_rows", loses_unlogged)


def in_turn(cluster: Cluster, action: str, names: Collection[str]) -> str:
    """Return the sentence `action`, which interrupts these hosts, and what that means for their clients."""
    sentences = [f"{action}, one at a time." if len(names) > 1 else f"{action}."]
    serving = [host.name for host in cluster.hosts if host.name in names and host.group in ("db", "pool")]
    if serving and len(serving) == len(names):
        sentences.append(f"That ends {'their' if len(names) > 1 else 'its'} sessions.")
    elif serving:
        sentences.append(f"That ends the sessions on {', '.join(serving)}.")
    if _may_switch_over(cluster, names):
        sentences.append("A primary hands over to a standby before its turn.")
    return " ".join(sentences)


def _may_switch_over(cluster: Cluster, names: Collection[str]) -> bool:
    """False for an only node, and if the primary is known not to be among `names`."""
    are_named = [node.name in names for node in cluster.nodes]
    if len(are_named) == 1 or not any(are_named):
        return False
    if all(are_named):
        return True
    try:
        return choose(cluster).primary in ("", *names)
    except Failure:  # the playbook reports it
        return True


def take_options(given: dict[str, Any]) -> Options:
    """Remove the shared options from a command's parameters."""
    return Options(*(given.pop(name) for name in ("extra", "dry_run", "yes", "verbose", "as_json")))


def perform(cluster: Cluster, procedure: Procedure, options: Options) -> None:
    """Run the procedure or its dry run. Raises Failure."""
    messages: list[str] = []

    def tell(message: str) -> None:
        messages.append(message)
        say(message)

    _refuse_contradictions(procedure, options.extra)
    with contextlib.redirect_stdout(sys.stderr) if options.as_json else contextlib.nullcontext():
        changes = _Run(cluster, procedure, options, tell).perform()

    if options.as_json:
        outcome = {"playbook": procedure.playbook, "dry_run": options.dry_run, "changes": changes}
        click.echo(json.dumps(outcome | {"messages": messages}, indent=2))


def _refuse_contradictions(procedure: Procedure, extra: Sequence[str]) -> None:
    """Ansible would take the last of two values, and ignore the other in silence."""
    for name in procedure.variables:
        if any(re.search(rf"""(^|[\s{{,"']){name}["']?\s*[=:]""", word) for word in extra):
            hint = f"Omit it, and see the command's --help for its options. {consent.NOTHING_CHANGED}"
            raise Failure("BadArgument", f"-e {name} contradicts the command, which sets it too", hint)


def _as_option(variables: Mapping[str, object]) -> tuple[str, ...]:
    """Return -e with these variables. Ansible would evaluate what looks like a template in a user's text."""
    literal = {
        name: {"__ansible_unsafe": value} if isinstance(value, str) and TEMPLATE.search(value) else value
        for name, value in variables.items()
    }
    return ("-e", json.dumps(literal)) if literal else ()


@contextlib.contextmanager
def finishing(what_is_done: str) -> Iterator[None]:
    """Keep an operator from repeating a task of which only the final `apply` has failed."""
    try:
        yield
    except Failure as failure:
        advice = f"{what_is_done} Instead of repeating the command, run `primacy apply`."
        raise failure.with_hint(f"{failure.hint}\n{advice}") from None


@dataclass(frozen=True, slots=True)
class _Run:
    cluster: Cluster
    procedure: Procedure
    options: Options
    tell: Tell

    def perform(self) -> int:
        """Return the number of changes."""
        procedure = self.procedure
        if procedure.needs_nodes:
            _ = self.cluster.name  # refuses an inventory without nodes, for which a playbook would succeed
        then_apply = self._then_apply()
        announce = self.tell if self.options.dry_run else progress
        for line in (f"{procedure.effect} {then_apply}".strip(), *procedure.warnings):
            announce(line)

        if self.options.dry_run:
            self._preview(self.tell)
            self.tell(consent.NOTHING_CHANGED)
            return 0

        if procedure.asks and not self.options.yes:
            if procedure.previews_first:
                self._preview(progress)
            consent.ask("Continue?")

        try:
            with safeguards.guarded(self._left_off):
                procedure.prepare()
                changes = self._play(procedure.playbook, self._arguments(), self.tell)
                if then_apply:
                    with finishing(f"{procedure.playbook}.yml has succeeded."):
                        changes += self._play("site", self.options.extra, self.tell)
        finally:
            inventory.forget(self.cluster.inventory)  # instances may have changed
        progress("Done.")
        return changes

    def _then_apply(self) -> str:
        """Return the announcement of a final `apply`, or an empty string if none is needed."""
        if self.procedure.needs_apply:
            return THEN_APPLY
        if not self.procedure.follows_an_edit:
            return ""
        values = inventory_files.variables(
            self.cluster.inventory, ["primacy_auto_replace"], self.options.extra
        )
        return FOR_REPLACEMENT if is_true(values.get("primacy_auto_replace")) else ""

    def _arguments(self) -> list[str]:
        """Return Ansible's options. The command's own variables come last, and so win over a file of -e."""
        procedure = self.procedure
        limit = [f"--limit={procedure.limit}"] if procedure.limit is not None else []
        extra = self.options.extra
        return [*limit, *_as_option(procedure.defaults), *extra, *_as_option(procedure.variables)]

    def _preview(self, tell: Tell) -> None:
        procedure = self.procedure
        if procedure.preview:
            self._play(procedure.playbook, [*self._arguments(), *procedure.preview], tell)
            return
        argv = playbook_argv(procedure.playbook, self.cluster.inventory, *self._arguments())
        tell(f"Would run: {shlex.join(argv)}")

    def _play(self, playbook: str, arguments: Sequence[str], tell: Tell) -> int:
        more = self.procedure.more_sources
        sources = (*self.cluster.sources, *more) if more else self.cluster.inventory
        is_verbose = self.options.verbose
        return play(playbook, sources, *arguments, is_verbose=is_verbose, say=tell, tells_all=True).changes

    def _left_off(self) -> list[safeguards.Safeguard]:
        return list(safeguards.after_playbooks(self.cluster)) if self.procedure.needs_nodes else []
