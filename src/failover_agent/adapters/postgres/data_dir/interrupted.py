"""The marker of an unfinished rewind. A data directory with this marker must never start."""

from __future__ import annotations

import json
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy_base.common import files

_HINT = "The agent clones this node instead; the old directory is kept beside it."


def _mark(plan: PostgresPlan) -> Path:
    return plan.state_dir / "rewind-begun.json"


def _mark_on_volume(plan: PostgresPlan) -> Path:
    """Return the marker that moves with the data volume to a new instance. Being empty, it needs no room."""
    return plan.data_dir.with_name(f".{plan.data_dir.name}.inconsistent")


def mark_rewind(plan: PostgresPlan, upstream: str, kept: str) -> None:
    """Write the marker durably, before the data directory is first changed. Raises PostgresFailed."""
    text = json.dumps({"data_dir": str(plan.data_dir), "upstream": upstream, "kept": kept})
    try:
        plan.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        files.write_durably(_mark(plan), text)
        files.write_durably(_mark_on_volume(plan), "")
    except OSError as error:
        raise PostgresFailed(
            f"{_mark(plan)} could not be written: {error}", hint="Check whether the disk is full."
        ) from error


def forget_rewind(plan: PostgresPlan) -> None:
    """Remove the marker, once the data directory is consistent again. Raises PostgresFailed."""
    try:
        files.remove_durably(_mark_on_volume(plan))
        files.remove_durably(_mark(plan))
    except OSError as error:
        raise PostgresFailed(
            f"{_mark(plan)} could not be removed: {error}", hint="Remove it manually."
        ) from error


def is_half_rewound(plan: PostgresPlan) -> bool:
    return _mark(plan).exists() or _mark_on_volume(plan).exists()


def refuse_half_rewound(plan: PostgresPlan) -> None:
    """Raise PostgresFailed if a rewind was interrupted."""
    if is_half_rewound(plan):
        raise PostgresFailed(f"a rewind of {plan.data_dir} was interrupted; it is inconsistent", hint=_HINT)
