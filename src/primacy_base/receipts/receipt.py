"""A receipt says: with these inputs a part made these calls, got these answers, and changed nothing.

That stays true whatever happens to the cluster, so no run has to withdraw a receipt, also not a killed one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field
from functools import cache
from typing import Any

from . import inputs, reads
from .calls import Call, NotRepeatable

# With one of these, a user's template can yield something else although no variable has changed.
UNNAMED_INPUTS = frozenset(
    ("lookup", "query", "q", "now", "random", "shuffle", "ansible_facts", "ansible_local")
)
OF_A_SESSION = ("date_time", "env")  # the gathered facts that differ in every run
AS_WRITTEN, AS_VALUE = "written", "value"


@dataclass(frozen=True, slots=True)
class Host:
    """A host between two parts."""

    groups: list[str]
    facts: dict[str, Any]  # what tasks have registered or set


@dataclass(frozen=True, slots=True)
class Start:
    """The inputs at the start of a part."""

    secrets: dict[str, str]
    hosts: dict[str, Host]
    variables: dict[str, dict[str, inputs.Variable]]  # by host


@dataclass(slots=True)
class Work:
    """The names, calls and messages of a part's tasks."""

    words: set[str] = field(default_factory=set)
    definitions: dict[str, set[str]] = field(default_factory=dict)  # of the tasks' and plays' own variables
    calls: dict[str, list[Call]] = field(default_factory=dict)  # by host
    messages: dict[str, list[Any]] = field(default_factory=dict)
    facts: set[str] = field(default_factory=set)  # that this part or an earlier one has set

    def define(self, variables: Mapping[str, object]) -> None:
        for name, value in variables.items():
            self.definitions.setdefault(name, set()).update(reads.words_in(value))

    def add(self, host: str, call: Call) -> None:
        self.calls.setdefault(host, []).append(call)


@dataclass(frozen=True, slots=True)
class Receipt:
    position: int  # of its part in the playbook
    secrets: dict[str, str]
    names: list[str]  # of all that it may read
    hosts: dict[str, dict[str, Any]]  # see `_of_host`

    def calls(self, host: str) -> Mapping[str, Call]:
        """Return the host's calls by their digests, in their order."""
        found: Mapping[str, Call] = self.hosts.get(host, {}).get("calls", {})
        return found

    def writes_files(self) -> bool:
        actions = {call["action"] for host in self.hosts for call in self.calls(host).values()}
        return not actions.isdisjoint(("file_set", "declared_objects"))

    def changed_variables(self, host: str, variables: Mapping[str, inputs.Variable]) -> Iterator[str]:
        own = self.hosts[host]
        for name, (kind, digest) in own["variables"].items():
            if name not in variables or variables[name][kind] != digest:  # type: ignore[literal-required]
                yield name

        new, read = variables.keys() - own["known"], set(own["reads"])
        yield from sorted(new if reads.EVERYTHING in read else new & read)

    def changes(self, start: Start) -> Iterator[str]:
        """Yield each input that differs."""
        if self.hosts.keys() != start.hosts.keys():
            yield "the list of hosts"
            return

        yield from (f"the secrets' {name}" for name in inputs.changed_secrets(self.secrets, start.secrets))
        for name, host in start.hosts.items():
            if self.hosts[name]["groups"] != host.groups:
                yield f"a group of {name}"
            facts = inputs.differing(self.hosts[name]["facts"], _digests(host.facts, set(self.names)))
            yield from (f"{one} of {name}" for one in facts)
            yield from (f"{one} of {name}" for one in self.changed_variables(name, start.variables[name]))


def issue(position: int, start: Start, work: Work, end: Mapping[str, Host], roles: reads.Roles) -> Receipt:
    """Return the receipt of a part that has changed nothing. Raises NotRepeatable."""
    if end.keys() != start.hosts.keys() or not work.calls.keys() <= end.keys():
        raise NotRepeatable("the list of hosts has changed meanwhile")

    written: dict[str, set[str]] = {}
    for variables in start.variables.values():
        for name, variable in variables.items():
            written.setdefault(name, set()).update(variable["mentions"])
    layers = [roles.definitions, work.definitions, written]
    names = reads.closure(work.words, layers)
    # Outside the part, a template that mentions one of these may yield something else than within it.
    local = work.facts | work.definitions.keys() | (roles.computed - written.keys())

    @cache
    def is_global(name: str) -> bool:
        return local.isdisjoint(reads.closure([name], layers))

    hosts = {}
    for name, variables in start.variables.items():
        evaluated = {one for one in variables if variables[one]["value"] and is_global(one)}
        read = reads.closure(work.words, layers, ends=evaluated.__contains__)
        compared = _compared(variables, read, evaluated)
        hosts[name] = _of_host(start.hosts[name], end[name], names) | {
            "variables": compared,
            "known": sorted(variables),
            "reads": sorted(read),
            "calls": {inputs.digest(call): call for call in work.calls.get(name, ())},
            "messages": work.messages.get(name, []),
        }
    return Receipt(position, start.secrets, sorted(names), hosts)


def _compared(
    variables: Mapping[str, inputs.Variable], read: Set[str], evaluated: Set[str]
) -> dict[str, tuple[str, str | None]]:
    """Return a digest for each variable that is read: of its value if that is known, or else of its text."""
    compared = {}
    for name in variables.keys() if reads.EVERYTHING in read else variables.keys() & read:
        variable = variables[name]
        if name in evaluated:
            compared[name] = AS_VALUE, variable["value"]
            continue

        if (
            name in read
            and not variable["is_derived"]
            and not UNNAMED_INPUTS.isdisjoint(variable["mentions"])
        ):
            raise NotRepeatable(f"{name} cannot be evaluated beforehand")
        compared[name] = AS_WRITTEN, variable["written"]
    return compared


def _of_host(before: Host, after: Host, names: Set[str]) -> dict[str, Any]:
    if not set(before.groups) <= set(after.groups):
        raise NotRepeatable("a host has left a group meanwhile")

    return {
        "groups": before.groups,
        "facts": _digests(before.facts, names),
        "joins": sorted(set(after.groups) - set(before.groups)),
        "sets": {name: after.facts[name] for name in inputs.differing(before.facts, after.facts)},
    }


def _digests(facts: Mapping[str, Any], names: Set[str]) -> dict[str, str]:
    gathered = {name: one for name, one in facts.get("ansible_facts", {}).items() if name not in OF_A_SESSION}
    steady = {**facts, "ansible_facts": gathered}
    return inputs.digests({name: value for name, value in steady.items() if name in names})
