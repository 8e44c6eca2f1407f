"""An operator's request: its kind and its arguments.

A request travels unchanged from the command line to the node that must act. Only the modules of
`runtime/commands` interpret it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from failover_agent.errors import AgentError

PATH = "/orders"


@dataclass(frozen=True, slots=True)
class OperatorRequest:
    kind: str
    words: Mapping[str, object] = field(default_factory=dict)

    def text(self, word: str) -> str:
        """Return a string argument; empty if it is absent. Raises ValueError if it is not a string."""
        value = self.words.get(word, "")
        if not isinstance(value, str):
            raise ValueError(f"{word} must be a string")
        return value

    def names(self, word: str) -> tuple[str, ...] | None:
        """Return a list of strings; None if it is absent. Raises ValueError if it is anything else."""
        value = self.words.get(word)
        if value is None:
            return None
        if not isinstance(value, list) or not all(isinstance(name, str) for name in value):
            raise ValueError(f"{word} must be a list of strings")
        return tuple(value)

    def plain(self) -> dict[str, object]:
        return {"order": self.kind, **self.words}


class Impossible(Exception):
    """No node could ever execute this request."""

    def __init__(self, error: AgentError) -> None:
        super().__init__(str(error))
        self.error = error


class LocalOnly(Exception):
    """The request came from another node, but is only accepted from an operator on this one."""
