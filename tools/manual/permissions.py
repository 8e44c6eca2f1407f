"""The controller's IAM actions in docs/reference/iam-ports-costs.md, from the rows that preflight checks."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from manual.table import table
from primacy.controller.preflight import permissions

PAGE = Path(__file__).parents[2] / "docs/reference/iam-ports-costs.md"
BEGIN, END = "<!-- begin: permissions -->\n", "<!-- end: permissions -->\n"


def page() -> str:
    """Return the page with new tables between its two markers."""
    text = PAGE.read_text()
    checked = table(("`site.yml`", "Service", "Actions"), _rows(permissions.CHECKED))
    unchecked = table(("For", "Service", "Actions"), _rows(permissions.UNCHECKED))
    tables = f"\n{checked}\nPreflight does not check these:\n\n{unchecked}\n"
    return text[: text.index(BEGIN)] + BEGIN + tables + text[text.index(END) :]


def _rows(rows: permissions.Rows) -> Iterator[tuple[str, str, str]]:
    for title, (_, actions) in rows.items():
        by_service: dict[str, list[str]] = {}
        for action in actions:
            service, _, name = action.partition(":")
            by_service.setdefault(service, []).append(f"`{name}`")
        for number, (service, names) in enumerate(by_service.items()):
            yield "" if number else title, f"`{service}`", ", ".join(sorted(names))
