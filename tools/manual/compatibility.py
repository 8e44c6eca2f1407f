"""docs/reference/compatibility.md, from the table that the refusals are raised from."""

from __future__ import annotations

from manual.table import table
from primacy_base.inventory.cells import CELLS, OPERATIONS, Cell
from primacy_base.inventory.features import FEATURES
from primacy_base.inventory.matrix import hint

PAGE = """\
# Which operations and features go together

What is listed here is refused before anything changes, with the same reason and steps; "yes" means that
nothing refuses it. Playbooks that change the nodes are also refused (`TwoGenerations`) during a
[blue/green upgrade](../how-to/upgrade-postgresql.md#upgrade-with-a-second-cluster).
[Errors](errors.md) has the limits of single features.

## Operations

{overview}
`primacy replace` has [further conditions](../how-to/replace.md#with-other-features) under Pacemaker and in a
pair.

## Refused operations

{operations}
## Features that exclude each other

{features}"""
COLUMNS = ("partner", "pacemaker", "replicas", "balancer", "rotation", "iam-logins")


def page() -> str:
    heads = ("with", "error", "why", "what to do")
    return PAGE.format(
        overview=table(
            ("operation", "command", *(FEATURES[name].title for name in COLUMNS), "also refused with"),
            map(_overview, OPERATIONS),
        ),
        operations=table(("operation", *heads), (_row(cell) for cell in CELLS if cell.subject in OPERATIONS)),
        features=table(("feature", *heads), (_row(cell) for cell in CELLS if cell.subject in FEATURES)),
    )


def _overview(name: str) -> tuple[str, ...]:
    refused = [cell.feature for cell in CELLS if cell.subject == name]
    marks = ("**no**" if feature in refused else "yes" for feature in COLUMNS)
    others = ", ".join(FEATURES[feature].title for feature in refused if feature not in COLUMNS)
    return OPERATIONS[name].title, f"`{OPERATIONS[name].command}`", *marks, others


def _row(cell: Cell) -> tuple[str, ...]:
    subject = OPERATIONS[cell.subject] if cell.subject in OPERATIONS else FEATURES[cell.subject]
    why, steps = f"{cell.basis.value}: {cell.reason}.", hint(cell)
    sentences = (text[0].upper() + text[1:] for text in (why, steps))
    return subject.title, FEATURES[cell.feature].title, f"`{cell.error}`", *sentences
