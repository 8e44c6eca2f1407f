"""Promotes a standby through a helper that checks the deadline once more (N2).

The agent may be suspended, paged out or starved between any two lines; the tiny helper does nothing between
reading the clock and signalling. It uses the file and signal of `pg_ctl promote`. PostgreSQL removes a
leftover file at startup.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import LeaseMovedOn, PostgresFailed
from failover_agent.killpoints import crash_point
from primacy_base.common import files, isolation, programs

HELPER_TIMEOUT_S = 5.0
OFFLINE_STALL_S = 30.0
_TOO_LATE = 75
# /proc/uptime is CLOCK_BOOTTIME in seconds with two decimals; without its point, an integer.
_IN_TIME = f"""
read -r up idle < /proc/uptime
[ "${{up%.*}}${{up#*.}}" -lt "$1" ] || exit {_TOO_LATE}
"""
_SIGNAL = ': > "$2" && kill -USR1 "$3"'
_EXECUTE = 'shift; exec "$@"'
# Replay the local WAL of the current timeline, and nothing else.
_TO_THE_END = {"restore_command": "false", "recovery_target_timeline": "current", "hot_standby": "off"}


class PromotionRequest:
    """Remembers which postmaster was asked to promote, also for the agent's next run (N2).

    PostgreSQL shows a server as an ordinary standby until the promotion is complete, and cannot take the
    request back. There is no lock: the loop and the promotion's job take turns, and other threads only read.
    """

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._path = plan.run_dir / "promoting"
        self._postmaster: int | None = None
        with contextlib.suppress(OSError, ValueError):
            self._postmaster = int(self._path.readlink().name)
        self._is_inherited = self._postmaster is not None

    def is_requested_of(self, running: Callable[[], int | None]) -> bool:
        postmaster = self._postmaster
        return postmaster is not None and postmaster == running()

    def request(self, postmaster: int, deadline: float) -> None:
        """Record the request, then send it. Raises LeaseMovedOn or PostgresFailed."""
        self.forget()
        self._postmaster = postmaster
        with contextlib.suppress(OSError):
            self._path.symlink_to(str(postmaster))  # atomic, and needs no space

        try:
            request_promotion(self._plan, postmaster, deadline)
        except LeaseMovedOn:
            self.forget()
            raise

    def repeat_if_inherited(self, postmaster: int, deadline: float) -> None:
        """Send the previous run's request again, because that run may have ended just before sending it."""
        if self._is_inherited:
            request_promotion(self._plan, postmaster, deadline)
            self._is_inherited = False

    def forget(self) -> None:
        self._postmaster = None
        self._is_inherited = False
        with contextlib.suppress(OSError):
            self._path.unlink()


def request_promotion(plan: PostgresPlan, postmaster: int, deadline: float) -> None:
    """Request a promotion before `deadline` (CLOCK_BOOTTIME). Raises LeaseMovedOn or PostgresFailed."""
    _run_in_time(plan, deadline, _SIGNAL, (str(plan.data_dir / "promote"), str(postmaster)), HELPER_TIMEOUT_S)


def promote_offline(plan: PostgresPlan, deadline: float) -> None:
    """Have a single-user server end a stopped standby's recovery, and shut down on the new timeline.

    No session, subscription or background worker runs meanwhile. Raises as `request_promotion` does.
    """
    values = isolation.little_memory(plan.version) | _TO_THE_END
    server = session.single_user(plan, plan.data_dir, "postgres", plan.config_file, values)
    try:
        with changing(_recovery_signal(plan)):
            files.write_durably(_recovery_signal(plan), "", owner=plan.user)
        settings.take_standby_signal(plan)
        crash_point("signalled-before-offline")
        _run_in_time(plan, deadline, _EXECUTE, server, programs.Stall(OFFLINE_STALL_S))
    finally:
        settings.put_standby_signal(plan)
        remove_recovery_signal(plan)


def remove_recovery_signal(plan: PostgresPlan) -> None:
    """Remove the file with which a start as primary would be a promotion (N2). Raises PostgresFailed."""
    with changing(_recovery_signal(plan), "removed"):
        files.remove_durably(_recovery_signal(plan))


def _recovery_signal(plan: PostgresPlan) -> Path:
    return plan.data_dir / "recovery.signal"


def _run_in_time(
    plan: PostgresPlan, deadline: float, script: str, words: Sequence[str], timeout_s: float | programs.Stall
) -> None:
    argv = ("/bin/sh", "-c", _IN_TIME + script, "promote", str(int(deadline * 100)), *words)
    try:
        done = programs.run(argv, timeout_s=timeout_s, user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(f"promotion: {error}", hint="Check this host's load.") from error
    if done.status == _TOO_LATE:
        raise LeaseMovedOn(
            f"the promotion came later than {deadline:.2f} s of uptime, when its lease expired",
            hint="Nothing was changed; the next holder promotes. Find out why this host stalled.",
        )
    if not done.ok:
        raise PostgresFailed(
            f"promotion: {done.error_line()}", hint="Check `journalctl -u primacy-postgresql`."
        )
