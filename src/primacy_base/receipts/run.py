"""Decides for one run of site.yml which parts are left out, and issues receipts for the others."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from . import derived_values, inputs, reads, receipt
from .calls import CONTROLLER, Call, NotRepeatable
from .derived_values import Evaluation
from .receipt import Host, Receipt, Start, Work
from .store import EVALUATION, Store


@dataclass(slots=True)
class Left:
    """A host's facts, groups and messages from the parts that were left out."""

    facts: dict[str, Any] = field(default_factory=dict)
    groups: list[str] = field(default_factory=list)
    messages: list[Any] = field(default_factory=list)


@dataclass(slots=True)
class Part:
    name: str
    reason: str | None = None  # why it runs; "" if it is left out, and None until that is decided
    start: Start | None = None
    work: Work = field(default_factory=Work)
    flaw: str = ""  # why it gets no receipt


class Run:
    """`is_whole`: every part runs. `is_real`: not in check mode, in which no part gets a receipt."""

    def __init__(
        self,
        collection: Path,
        secrets_dir: Path,
        ca_key: str,
        hosts: Mapping[str, Host],
        *,
        is_whole: bool,
        is_real: bool,
    ) -> None:
        self.secrets_dir = secrets_dir
        self.is_real = is_real
        self._collection = collection
        self._store = Store(secrets_dir, ca_key, inputs.release(collection))
        self._receipts = {} if is_whole else self._store.receipts()
        self._evaluated = None if is_whole else self._store.evaluation()
        self._no_receipt = "the run is a whole one" if is_whole else "it has no receipt"

        self.parts: list[Part] = []
        self.hosts = dict(hosts)
        self._at_first = dict(hosts)
        self.left: dict[str, Left] = {}  # by host, until it is restored
        self._secrets: dict[str, str] = {}
        # What the probe has found, by host. `_differences` has a text for the key of each repeated call.
        self.variables: dict[str, dict[str, inputs.Variable]] = {}
        self._written: dict[str, dict[str, inputs.Variable]] = {}  # without the derived ones' values
        self._differences: dict[str, dict[str, str]] = {}
        self._has_changed = False

    @property
    def part(self) -> Part:
        return self.parts[-1]

    def begin(self, name: str) -> None:
        if (secrets := inputs.secrets(self.secrets_dir)) != self._secrets:
            self._secrets, self.variables = secrets, {}
        self.parts.append(Part(name))

    def end(self, hosts: dict[str, Host]) -> None:
        """End a part that has run, with the hosts as they are now."""
        part, before = self.part, self.hosts
        self.hosts = hosts
        if hosts.keys() != before.keys():
            self.variables = {}

        if part.start and part.start.secrets != inputs.secrets(self.secrets_dir):  # as a lookup may do
            self.spoil("it has written a secret", may_have_changed=False)
        if part.start and self.is_real and not part.flaw:
            part.work.facts = self._new_facts()
            try:
                issued = receipt.issue(len(self.parts), part.start, part.work, hosts, self._roles)
                self._store.save(part.name, issued)
            except NotRepeatable as why:
                part.flaw = str(why)

    def spoil(self, flaw: str, *, may_have_changed: bool = True) -> None:
        """Deny the running part its receipt. After a change, later calls may answer differently."""
        self.part.flaw = self.part.flaw or flaw
        if may_have_changed and self.is_real:
            self._differences, self._has_changed = {}, True

    def note_new_inventory(self) -> None:
        if self._has_changed:
            self.variables = {}

    def hosts_to_probe(self) -> list[str]:
        if not self.hosts.keys() <= self.variables.keys():
            return list(self.hosts)

        own = self._receipts.get(self.part.name)
        if not own or not any(self._unrepeated(host, own) for host in self.hosts):
            return []
        return [host for host in self.hosts if self.to_repeat(host, self.variables[host])]

    def to_repeat(self, host: str, variables: Mapping[str, inputs.Variable]) -> dict[str, Call]:
        """Return by key the calls of this part and the next ones, up to one that may write to the hosts."""
        own = self._receipts.get(self.part.name)
        found: dict[str, Call] = {}
        for one in sorted(self._receipts.values(), key=lambda one: one.position):
            if own and one.position >= own.position and host in one.hosts:
                found |= self._unrepeated(host, one)
                has_new_secrets = inputs.changed_secrets(one.secrets, self._secrets)
                if one.writes_files() and (has_new_secrets or any(one.changed_variables(host, variables))):
                    break
        return found

    def _unrepeated(self, host: str, one: Receipt) -> dict[str, Call]:
        if host != CONTROLLER and "up" not in self.hosts[host].groups:
            return {}
        repeated = self._differences.get(host, {})
        return {key: call for key, call in one.calls(host).items() if key not in repeated}

    def known_answer(self, host: str, call: Call) -> dict[str, Any] | None:
        """Return what the probe has just found this call to answer, so that a due part need not make it."""
        own = self._receipts.get(self.part.name)
        recorded = own.calls(host).items() if own else ()
        same = (one for key, one in recorded if self._differences.get(host, {}).get(key) == "")
        return next((one["answer"] for one in same if one | {"answer": call["answer"]} == call), None)

    def take_written(self, host: str, variables: dict[str, inputs.Variable]) -> None:
        self._written[host] = variables

    def completed(self, host: str, evaluate: Callable[[str], str]) -> dict[str, inputs.Variable]:
        """Return the host's variables, once `take_written` has those of all hosts."""
        now = self._evaluation(self._written)
        return derived_values.completed(host, now, self._evaluated, self._new_facts(), evaluate)

    def _new_facts(self) -> set[str]:
        """Return the names of the facts that the parts have set, which the first probe has not seen."""
        before = {name: host.facts for name, host in self._at_first.items()}
        return {
            fact
            for name, host in self.hosts.items()
            for fact in inputs.differing(before.get(name, {}), host.facts)
        }

    def take_probe(
        self, host: str, variables: dict[str, inputs.Variable], differences: dict[str, str]
    ) -> None:
        was_known = host in self.variables
        self.variables[host] = variables
        self._differences.setdefault(host, {}).update(differences)
        if not was_known and self.hosts.keys() <= self.variables.keys():
            self._evaluated = self._evaluation(self.variables)
            self._store.save(EVALUATION, self._evaluated)

    def _evaluation(self, variables: Mapping[str, dict[str, inputs.Variable]]) -> Evaluation:
        groups = {name: host.groups for name, host in self.hosts.items()}
        facts = {name: inputs.digests(host.facts) for name, host in self._at_first.items()}
        return Evaluation(self._secrets, groups, facts, {name: variables[name] for name in self.hosts})

    def give_up(self, reason: str) -> None:
        """Run all remaining parts, so that none waits again for a host that does not answer."""
        self._receipts, self._no_receipt = {}, reason

    def is_due(self) -> bool:
        part = self.part
        if part.reason is None:
            part.start = self._start() if self.hosts.keys() <= self.variables.keys() else None
            part.reason = next(self._reasons(), "")
            if not part.reason:
                self._leave_out(self._receipts[part.name])
        return bool(part.reason)

    def _reasons(self) -> Iterator[str]:
        own = self._receipts.get(self.part.name)
        if own is None or self.part.start is None:
            yield self._no_receipt if own is None else "the probe has failed"
            return

        yield from (f"{one} has changed" for one in own.changes(self.part.start))
        for host in self.hosts:
            for key, call in own.calls(host).items():
                if difference := self._differences.get(host, {}).get(key, "it was not repeated"):
                    yield f"on {host}, {call['task']}: {difference}"

    def _leave_out(self, own: Receipt) -> None:
        for name, of_host in own.hosts.items():
            host = self.hosts[name]
            self.hosts[name] = Host(sorted([*host.groups, *of_host["joins"]]), host.facts | of_host["sets"])
            if of_host["sets"] or of_host["joins"] or of_host["messages"]:
                left = self.left.setdefault(name, Left())
                left.facts |= of_host["sets"]
                left.groups += of_host["joins"]
                left.messages += of_host["messages"]

    def _start(self) -> Start:
        return Start(self._secrets, dict(self.hosts), {host: self.variables[host] for host in self.hosts})

    @cached_property
    def _roles(self) -> reads.Roles:
        return reads.Roles(self._collection / "roles")
