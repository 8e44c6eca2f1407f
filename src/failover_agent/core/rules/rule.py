"""The structure of a rule: its conditions, its actions and its explanation for operators."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from failover_agent.core.snapshot import Action, Snapshot

Fact = Callable[[Snapshot], bool]


def nothing(_: Snapshot) -> tuple[Action, ...]:
    return ()


def do(*actions: Action) -> Callable[[Snapshot], tuple[Action, ...]]:
    return lambda _: actions


def silent(_: Snapshot) -> str:
    return ""


@dataclass(frozen=True, slots=True)
class Rule:
    name: str
    when: tuple[Fact, ...]
    because: str  # logged in the journal, followed by `detail`
    then: Callable[[Snapshot], tuple[Action, ...]] = nothing
    detail: Callable[[Snapshot], str] = silent
    do: str = ""  # advice for the operator; empty if no action is needed


@dataclass(frozen=True, slots=True)
class Decision:
    rule: str
    actions: tuple[Action, ...]
    because: str
