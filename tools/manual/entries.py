"""Entries of a reference page in Markdown. Each has a heading, so that links and the search lead to it."""

from __future__ import annotations

from collections.abc import Mapping


def entry(name: str, meaning: str, facts: Mapping[str, str | None], level: int = 3) -> str:
    """Return the heading, the meaning, and a list of the facts that are not empty."""
    listed = "".join(f"- **{label}:** {_line(text)}\n" for label, text in facts.items() if text)
    return f"{'#' * level} `{name}`\n\n{_line(meaning)}\n" + (f"\n{listed}" if listed else "")


def _line(text: str) -> str:
    return " ".join(text.split())
