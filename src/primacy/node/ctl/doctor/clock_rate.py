"""Check that this host's clock rate stays within what the lease assumes (core.timings)."""

from __future__ import annotations

import time
from dataclasses import dataclass
from pathlib import Path

from failover_agent.adapters.linux.systemd import unit_states
from failover_agent.core.timings import DRIFT_PPM, SLEW_PPM
from failover_agent.errors import ClockRateUnbound
from primacy_base.common import programs

CHRONY = "chrony.service"
OTHERS = ("systemd-timesyncd.service", "ntpsec.service", "ntp.service", "openntpd.service")
CHRONY_FILES = Path("/etc/chrony")
TIMEOUT_S = 5.0
CHRONY_SLEW_PPM, CHRONY_DRIFT_PPM = 83_333.333, 500_000.0  # chrony's defaults
LIMITS = f"chrony with maxslewrate {SLEW_PPM} and maxdrift {DRIFT_PPM} or less"


@dataclass(frozen=True, slots=True)
class TimeSync:
    """The time service. An empty `unit` means none, so the clock runs at its oscillator's rate."""

    unit: str
    slew_ppm: float = CHRONY_SLEW_PPM
    drift_ppm: float = CHRONY_DRIFT_PPM
    outdated: bool = False  # it started before its configuration was last changed


def time_service(files: Path = CHRONY_FILES) -> TimeSync:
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
        if (done := programs.run(argv, timeout_s=TIMEOUT_S)).ok:
            return done.out
        why = done.error_line()
    except (programs.TookTooLong, OSError) as error:
        why = str(error)
    hint = "Correct the file it names, then `systemctl restart chrony`."
    raise _error(f"`{' '.join(argv)}` fails: {why}", hint, expected="chrony's configuration")


def limits(configuration: str) -> tuple[float, float]:
    """Parse `maxslewrate` and `maxdrift` as chronyd does: the last occurrence wins."""
    found = {"maxslewrate": CHRONY_SLEW_PPM, "maxdrift": CHRONY_DRIFT_PPM}
    for line in configuration.splitlines():
        name, _, value = line.strip().partition(" ")
        if name.lower() in found:
            found[name.lower()] = float(value)
    return found["maxslewrate"], found["maxdrift"]


def unbound(sync: TimeSync) -> tuple[ClockRateUnbound, ...]:
    """Return an error if the clock could run faster or slower than assumed."""
    if not sync.unit:
        return ()
    if sync.unit != CHRONY:
        # systemd-timesyncd hands the kernel up to 0.4 s, of which the first second corrects an eighth: 5 %.
        hint = "Run `primacy apply`: it installs chrony in its place."
        return (_error(f"set by {sync.unit}, which has no limit", hint),)
    if sync.slew_ppm > SLEW_PPM or sync.drift_ppm > DRIFT_PPM:
        found = f"chrony has maxslewrate {sync.slew_ppm:g} and maxdrift {sync.drift_ppm:g}"
        hint = (
            "Run `primacy apply`: it writes /etc/chrony/conf.d/primacy.conf. If"
            " that file exists, a later line in /etc/chrony/ overrides it: remove that line and run"
            " `systemctl restart chrony`."
        )
        return (_error(found, hint),)
    if sync.outdated:
        return (_error("chronyd is using an older configuration", "Run `systemctl restart chrony`."),)
    return ()


def _error(value: str, hint: str, expected: str = LIMITS) -> ClockRateUnbound:
    return ClockRateUnbound.about("rate of this host's clock", value=value, expected=expected, hint=hint)
