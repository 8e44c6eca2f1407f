"""Promotes a standby through a helper that checks the deadline once more (N2).

The agent may be suspended, paged out or starved between any two lines; the tiny helper does nothing between
reading the clock and signalling. It uses the file and signal of `pg_ctl promote`. PostgreSQL removes a
leftover file at startup.
"""

from __future__ import annotations

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import LeaseMovedOn, PostgresFailed
from primacy.common import programs

HELPER_TIMEOUT_S = 5.0
_TOO_LATE = 75
# /proc/uptime is CLOCK_BOOTTIME in seconds with two decimals; without its point, an integer.
_HELPER = f"""
read -r up idle < /proc/uptime
[ "${{up%.*}}${{up#*.}}" -lt "$1" ] || exit {_TOO_LATE}
: > "$2" && kill -USR1 "$3"
"""


def request_promotion(plan: PostgresPlan, postmaster: int, deadline: float) -> None:
    """Request a promotion before `deadline` (CLOCK_BOOTTIME). Raises LeaseMovedOn or PostgresFailed."""
    argv = (
        "/bin/sh",
        "-c",
        _HELPER,
        "promote",
        str(int(deadline * 100)),
        str(plan.data_dir / "promote"),
        str(postmaster),
    )
    try:
        done = programs.run(argv, timeout_s=HELPER_TIMEOUT_S, user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(f"promotion: {error}", hint="Check this host's load.") from error
    if done.status == _TOO_LATE:
        raise LeaseMovedOn(
            f"the promotion came later than {deadline:.2f} s of uptime, when its lease expired",
            hint="Nothing was changed; the next holder promotes. Find out why this host stalled.",
        )
    if not done.ok:
        raise PostgresFailed(f"promotion: {done.error_line()}", hint="Is PostgreSQL running?")
