"""Reuses the digests of Primacy's derived variables, which Ansible is slow to evaluate."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass

from . import inputs, reads

Variables = Mapping[str, inputs.Variable]


@dataclass(frozen=True, slots=True)
class Evaluation:
    """The variables of all hosts, and what else the derived ones read."""

    secrets: dict[str, str]
    groups: dict[str, list[str]]  # by host
    facts: dict[str, dict[str, str]]  # by host, the digests of those that were set before the first part
    variables: dict[str, dict[str, inputs.Variable]]

    def changes_since(self, earlier: Evaluation) -> set[str] | None:
        """Return the names of the variables and groups that differ on any host, or None if anything may."""
        if self.groups.keys() != earlier.groups.keys() or inputs.changed_secrets(
            earlier.secrets, self.secrets
        ):
            return None

        changed: set[str] = set()
        for host, variables in self.variables.items():
            changed |= set(self.groups[host]) ^ set(earlier.groups[host])
            changed.update(inputs.differing(earlier.facts.get(host, {}), self.facts.get(host, {})))
            changed.update(inputs.differing(_given(earlier.variables[host]), _given(variables)))
            changed.update(
                name for name, one in variables.items() if not one["is_derived"] and one["value"] is None
            )
        return {"now", *changed, reads.EVERYTHING} if changed else {"now"}


def _given(variables: Variables) -> dict[str, object]:
    return {name: (one["written"], one["is_derived"] or one["value"]) for name, one in variables.items()}


def completed(
    host: str, now: Evaluation, earlier: Evaluation | None, facts: Set[str], evaluate: Callable[[str], str]
) -> dict[str, inputs.Variable]:
    """Return the host's variables with the values of the derived ones, except those that read `facts`."""
    changed = now.changes_since(earlier) if earlier else None
    mentions: dict[str, set[str]] = {}
    for variables in now.variables.values():
        for name, variable in variables.items():
            mentions.setdefault(name, set()).update(variable["mentions"])

    def value_of(name: str) -> str | None:
        read = reads.closure([name], [mentions])
        if not read.isdisjoint(facts):
            return None
        if earlier and changed and read.isdisjoint(changed):
            reused = earlier.variables[host][name]["value"]
            return evaluate(name) if reused is None else reused
        return evaluate(name)

    own = now.variables[host]
    return {name: one | {"value": value_of(name)} if one["is_derived"] else one for name, one in own.items()}
