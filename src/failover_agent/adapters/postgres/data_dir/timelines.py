"""Reserves timeline IDs, so that a promotion never reuses one that a lease has named (N2).

PostgreSQL picks the first ID without a history file. A node that never saw the primary's last timeline would
reuse its ID for different data, and neither streaming nor pg_rewind could tell the two apart. So IDs are
reserved with history files that name no parent. These stay as long as a later timeline exists: a standby
requests every file in between from its primary, and cannot follow one that lacks any.
"""

from __future__ import annotations

import re

from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.regions.terms import next_own
from primacy_base.common import files

MARK = "# Passed over by failover-agent: another node had this timeline, and nobody followed it.\n"
_HISTORY = re.compile(r"^([0-9A-F]{8})\.history$")


def pass_over(plan: PostgresPlan, own: int, above: int) -> None:
    """Make the next promotion from timeline `own` choose an ID greater than `above`. Raises AgentError."""
    with changing(f"a timeline history in {plan.wal_dir}"):
        if plan.timeline_parity is not None:  # the partner's history files raise the ID, too (X4)
            above = next_own(max([own, above, *_with_history(plan)]), plan.timeline_parity) - 1
        for timeline in range(own + 1, above + 1):
            path = plan.wal_dir / f"{timeline:08X}.history"
            if not path.exists():
                files.write_durably(path, MARK, owner=plan.user)


def tell_archiver(plan: PostgresPlan) -> None:
    """Archive the reserving history files, which a restore needs, too. Raises PostgresFailed."""
    with changing(f"a timeline history in {plan.wal_dir}"):
        for timeline in _passed_over(plan):
            name = f"{timeline:08X}.history"
            done = plan.wal_dir / "archive_status" / f"{name}.done"
            if not done.exists():
                files.write_if_other(done.with_name(f"{name}.ready"), "", owner=plan.user)


def tidy(plan: PostgresPlan) -> None:
    """Remove reservations after the last real timeline, which prevent startup. Raises PostgresFailed."""
    with changing(f"a timeline history in {plan.wal_dir}"):
        passed = _passed_over(plan)
        last = max(set(_with_history(plan)) - set(passed), default=0)
        for timeline in passed:
            if timeline > last:
                files.remove_durably(plan.wal_dir / f"{timeline:08X}.history")


def _passed_over(plan: PostgresPlan) -> list[int]:
    return [t for t in _with_history(plan) if (plan.wal_dir / f"{t:08X}.history").read_text() == MARK]


def _with_history(plan: PostgresPlan) -> list[int]:
    found = (_HISTORY.match(path.name) for path in plan.wal_dir.iterdir())
    return sorted(int(match.group(1), 16) for match in found if match)
