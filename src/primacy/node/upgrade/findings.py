"""The refusals and warnings of the checks before an upgrade."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Literal

NAMES_SHOWN = 20


@dataclass(frozen=True, slots=True)
class Finding:
    severity: Literal["error", "warning"]  # an error refuses the upgrade
    check: str
    object: str
    value: str
    hint: str
    subject: str = ""  # the name of a refused setting or library, as errors quote it, less its directory

    def fields(self) -> dict[str, str]:
        shown = {name: value for name, value in asdict(self).items() if name != "subject"}
        return {**shown, "message": f"{self.object}: {self.value}"}


def refusal(check: str, object: str, value: str, hint: str, subject: str = "") -> Finding:
    return Finding("error", check, object, value, hint, subject)


def warning(check: str, object: str, value: str, hint: str) -> Finding:
    return Finding("warning", check, object, value, hint)


def listed(names: Sequence[str]) -> str:
    rest = len(names) - NAMES_SHOWN
    return ", ".join(names[:NAMES_SHOWN]) + (f" and {rest} more" if rest > 0 else "")


def one_line(text: object) -> str:
    return " ".join(str(text).split())
