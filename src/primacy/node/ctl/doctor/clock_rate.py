"""Check that this host's clock rate stays within what the lease assumes (core.timings). Pure."""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.timings import DRIFT_PPM, SLEW_PPM
from failover_agent.errors import ClockRateUnbound

CHRONY = "chrony.service"
CHRONY_SLEW_PPM, CHRONY_DRIFT_PPM = 83_333.333, 500_000.0  # chrony's defaults
LIMITS = f"chrony with maxslewrate {SLEW_PPM} and maxdrift {DRIFT_PPM} or less"


@dataclass(frozen=True, slots=True)
class TimeSync:
    """The time service. An empty `unit` means none, so the clock runs at its oscillator's rate."""

    unit: str
    slew_ppm: float = CHRONY_SLEW_PPM
    drift_ppm: float = CHRONY_DRIFT_PPM
    outdated: bool = False  # it started before its configuration was last changed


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
        hint = "Run playbooks/hosts.yml: it installs chrony in its place."
        return (_error(f"set by {sync.unit}, which has no limit", hint),)
    if sync.slew_ppm > SLEW_PPM or sync.drift_ppm > DRIFT_PPM:
        found = f"chrony has maxslewrate {sync.slew_ppm:g} and maxdrift {sync.drift_ppm:g}"
        hint = (
            "Run playbooks/hosts.yml: it writes /etc/chrony/conf.d/primacy.conf. If that file exists, a"
            " later line in /etc/chrony/ overrides it: remove that line and run `systemctl restart chrony`."
        )
        return (_error(found, hint),)
    if sync.outdated:
        return (_error("chronyd is using an older configuration", "Run `systemctl restart chrony`."),)
    return ()


def _error(value: str, hint: str) -> ClockRateUnbound:
    return ClockRateUnbound.about("rate of this host's clock", value=value, expected=LIMITS, hint=hint)
