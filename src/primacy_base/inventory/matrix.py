"""Refuses an operation or a feature that the cluster's other features rule out. The data is in `cells`."""

from __future__ import annotations

from collections.abc import Mapping

from . import Refused
from .cells import CELLS, OPERATIONS, Cell
from .features import FEATURES


def conflicts(features: Mapping[str, str]) -> list[Refused]:
    """Return one refusal for each two of `features` that exclude each other."""
    return [
        _refused(cell, f"{_named(cell.subject, features)} cannot be used", features)
        for cell in CELLS
        if cell.subject in features and cell.feature in features
    ]


def refusals(operation: str, features: Mapping[str, str]) -> list[Refused]:
    """Return one refusal for each of `features` that rules the operation out."""
    title = OPERATIONS[operation].title
    return [
        _refused(cell, f"{title} is not possible", features)
        for cell in CELLS
        if cell.subject == operation and cell.feature in features
        if not (cell.raised_by and FEATURES[cell.feature].declared)  # otherwise the caller has asked a node
    ]


def hint(cell: Cell) -> str:
    """Return the cell's steps on one line."""
    if len(cell.steps) == 1:
        return f"{cell.steps[0]}."
    return " ".join(f"({number}) {step[0].upper()}{step[1:]}." for number, step in enumerate(cell.steps, 1))


def _refused(cell: Cell, what: str, features: Mapping[str, str]) -> Refused:
    return Refused(cell.error, f"{what} with {_named(cell.feature, features)}: {cell.reason}.", hint(cell))


def _named(feature: str, features: Mapping[str, str]) -> str:
    return f"{FEATURES[feature].title} ({features[feature]})"
