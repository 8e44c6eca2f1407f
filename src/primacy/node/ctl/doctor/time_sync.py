"""Finds the service that synchronizes this host's clock, and its rate limits. Read-only."""

from __future__ import annotations

import time
from pathlib import Path

from failover_agent.adapters.linux.systemd import unit_states
from failover_agent.errors import ClockRateUnbound
from primacy.common import programs
from primacy.node.ctl.doctor.clock_rate import CHRONY, TimeSync, limits

OTHERS = ("systemd-timesyncd.service", "ntpsec.service", "ntp.service", "openntpd.service")
CHRONY_FILES = Path("/etc/chrony")
TIMEOUT_S = 5.0


def look(files: Path = CHRONY_FILES) -> TimeSync:
    """Return the active time service. Raises AgentError if chronyd cannot print its configuration."""
    states = unit_states((CHRONY, *OTHERS))
    unit = next((name for name, state in states.items() if state == "active"), "")
    if unit != CHRONY:
        return TimeSync(unit)
    configuration = _run("chronyd", "-p", "-f", str(files / "chrony.conf"))
    slew_ppm, drift_ppm = limits(configuration)
    started_us = int(_run("systemctl", "show", "-P", "ExecMainStartTimestampMonotonic", CHRONY))
    started_at = time.time() - time.monotonic() + started_us / 1e6
    return TimeSync(CHRONY, slew_ppm, drift_ppm, outdated=started_at < last_change(files))


def last_change(files: Path) -> float:
    """Return the last change of the files that chronyd reads only at startup, unlike sources.d."""
    read = [files / "chrony.conf", files / "conf.d", *(files / "conf.d").glob("*.conf")]
    return max(path.stat().st_mtime for path in read if path.exists())


def _run(*argv: str) -> str:
    try:
        done = programs.run(argv, timeout_s=TIMEOUT_S)
    except (programs.TookTooLong, OSError) as error:
        raise _silent(argv, str(error)) from error
    if not done.ok:
        raise _silent(argv, done.error_line())
    return done.out


def _silent(argv: tuple[str, ...], why: str) -> ClockRateUnbound:
    return ClockRateUnbound.about(
        "rate of this host's clock",
        value=f"`{' '.join(argv)}` fails: {why}",
        expected="chrony's configuration",
        hint="Correct the file it names, then `systemctl restart chrony`.",
    )
