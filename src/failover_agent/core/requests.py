"""What a person orders: a kind, and the words that belong to it.

An order travels unchanged from the command that was typed to the node that must act. What each kind means
stands in one module of `runtime/commands`; nothing between the two knows more of it than this.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from failover_agent.errors import AgentError

PATH = "/orders"
# Agents of release a42a8e5 take each of these at a path of its own, with the same words.
WITH_A_PATH = ("switchover", "failover", "mode", "pause", "unfence", "confirm-fenced")


@dataclass(frozen=True, slots=True)
class OperatorRequest:
    kind: str
    words: Mapping[str, object] = field(default_factory=dict)

    def text(self, word: str) -> str:
        """Raises ValueError where it is none; empty where it was not said."""
        value = self.words.get(word, "")
        if not isinstance(value, str):
            raise ValueError(f"{word} must be a string")
        return value

    def plain(self) -> dict[str, object]:
        return {"order": self.kind, **self.words}

    def path_of_its_own(self) -> str:
        return f"/{self.kind}" if self.kind in WITH_A_PATH else ""


class Impossible(Exception):
    """No node could carry this order out, at any time."""

    def __init__(self, error: AgentError) -> None:
        super().__init__(str(error))
        self.error = error


class LocalOnly(Exception):
    """Only a person on this very node may order this; another node asked."""
