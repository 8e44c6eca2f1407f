"""The base class of all our errors.

Every error has a message and a hint. A failed check also names the object, the value found and the value
expected, for programs: `failoverctl status --json` and `failoverctl doctor --json` show these fields. Errors
are raised, and also passed as values (in `Unknown.cause`, in the results of `doctor`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, ClassVar, Self

CARRIED_OUT = "to be carried out"  # `expected` of a refused request that gives only a reason


class AgentError(Exception):
    """An anticipated error, with a message and a hint."""

    remedy: ClassVar[str] = ""  # general advice for this class; `hint` is specific to one occurrence
    answer: Mapping[str, Any] = {}  # what the command has found besides, which JSON shows next to the fields

    def __init__(
        self, message: str, *, hint: str, object: str = "", value: str = "", expected: str = ""
    ) -> None:
        super().__init__(message)
        self.hint = hint
        self.object = object
        self.value = value
        self.expected = expected

    @classmethod
    def about(cls, object: str, *, value: str, expected: str, hint: str) -> Self:
        """Create an error whose message is built from its fields."""
        message = f"{object}: {value}; expected {expected}"
        return cls(message, hint=hint, object=object, value=value, expected=expected)

    @property
    def name(self) -> str:
        """The name under which `failoverctl explain` and the reference list this error."""
        return type(self).__name__

    def __str__(self) -> str:
        return f"{self.args[0]}\nHINT: {self.hint}"

    def __reduce__(self) -> tuple[Callable[[Mapping[str, str]], AgentError], tuple[dict[str, str]]]:
        return from_fields, (self.fields(),)

    def fields(self) -> dict[str, str]:
        """Return the fields of the JSON output."""
        return {
            "error": self.name,
            "object": self.object,
            "value": self.value,
            "expected": self.expected,
            "remedy": self.hint,
            "message": str(self.args[0]),
        }

    def refusal(self, order: str, /) -> dict[str, object]:
        """Return the response to a refused request, with every field filled in.

        `why` and `hint` duplicate two fields: agents and commands of the previous release read only these.
        """
        fields = self.fields()
        if not self.object:
            fields |= {"object": order, "value": fields["message"], "expected": CARRIED_OUT}
        return {"ok": False, "why": fields["message"], "hint": self.hint, **fields}


class Failure(AgentError):
    """An error that needs no class, because no caller handles it apart from others.

    Its name must be described in primacy/node/ctl/errors. As text it is `Name: message HINT: hint`.
    """

    def __init__(self, name: str, message: str, hint: str = "") -> None:
        super().__init__(message, hint=hint)
        self._name, self.message = name, message

    @property
    def name(self) -> str:
        return self._name

    def __str__(self) -> str:
        return f"{self.name}: {self.message}" + (f" HINT: {self.hint}" if self.hint else "")


def from_fields(fields: Mapping[str, Any]) -> AgentError:
    """Rebuild an error from its fields. An unknown class (from another version) becomes `AgentError`."""
    classes = {cls.__name__: cls for cls in every_error()}
    return classes.get(fields["error"], AgentError)(
        fields["message"],
        hint=fields["remedy"],
        object=fields["object"],
        value=fields["value"],
        expected=fields["expected"],
    )


def every_error() -> tuple[type[AgentError], ...]:
    """Return the agent's error classes."""
    return tuple(cls for cls in _below(AgentError) if cls.__module__.startswith("failover_agent.errors"))


def _below(cls: type[AgentError]) -> Iterator[type[AgentError]]:
    for child in cls.__subclasses__():
        yield child
        yield from _below(child)
