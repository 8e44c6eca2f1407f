"""The result of a run, as `failoverctl verify --json` prints it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from primacy.node.verify.findings import Difference

if TYPE_CHECKING:
    from primacy.node.verify.indexes import Indexes

State = Literal["equal", "differs", "not verified"]


@dataclass
class Node:
    name: str
    state: State = "not verified"
    why: str = ""
    required: bool = True  # False: a read replica that is powered off, which is normal
    up_to: str | None = None  # the common WAL position
    differences: list[Difference] = field(default_factory=list)
    not_recorded: str = ""  # why its agent has not set or cleared the mark


@dataclass
class Report:
    primary: Node  # it differs if it lacks what its standbys have
    standbys: list[Node]
    quick: bool
    files: int = 0
    size_bytes: int = 0
    indexes: Indexes | None = None

    @property
    def result(self) -> State:
        """`differs` also stands for a corrupt index."""
        states = {node.state for node in (self.primary, *self.standbys) if node.required}
        if "differs" in states or (self.indexes and self.indexes.corrupt):
            return "differs"
        if not self.indexes and not any(node.required for node in self.standbys):
            return "not verified"  # nothing was checked
        is_open = "not verified" in states or (self.indexes and self.indexes.not_checked)
        return "not verified" if is_open else "equal"
