"""Times the source's refusal of the rewind role, which the primary's agent usually repairs within seconds.

The record is a file in the agent's run directory, so a restart of the agent does not begin the wait again.
"""

from __future__ import annotations

import contextlib
import json
import re
from dataclasses import asdict, dataclass
from pathlib import Path

from failover_agent.adapters.postgres.data_dir import own_size
from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy_base.common import files, wait

NEW_AFTER_S = 900.0  # without a refused attempt; longer than a count of the files, or a probe of the archive
_REFUSED = re.compile(
    r"authentication failed|pg_hba\.conf|is not permitted to log in|permission denied for database"
    r'|(role|database) "\w+" (does not exist|is not currently accepting)|too many connections for role'
)


@dataclass(slots=True)
class _Refusal:
    upstream: str
    lasts_at: float  # from when on it counts as lasting
    seen_at: float


def is_refusal(error_text: str) -> bool:
    """True if the server answers, and rejects this role in particular."""
    return bool(_REFUSED.search(error_text))


def record(plan: PostgresPlan, upstream: str) -> bool:
    """Record a refused login. True once the refusals have lasted about as long as a clone would take."""
    now = wait.now()
    refusal = _load(plan)
    if refusal is None or refusal.upstream != upstream or now - refusal.seen_at > NEW_AFTER_S:
        refusal = _Refusal(upstream, now + own_size.patience_s(plan), now)

    refusal.seen_at = now
    with contextlib.suppress(OSError):
        files.write_durably(_path(plan), json.dumps(asdict(refusal)))
    return now >= refusal.lasts_at


def forget(plan: PostgresPlan) -> None:
    with contextlib.suppress(OSError):
        _path(plan).unlink()


def _load(plan: PostgresPlan) -> _Refusal | None:
    try:
        return _Refusal(**json.loads(_path(plan).read_text()))
    except (OSError, ValueError, TypeError):
        return None


def _path(plan: PostgresPlan) -> Path:
    return plan.run_dir / "rewinder-refused"
