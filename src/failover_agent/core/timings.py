"""The relations between the timings, and the profiles that keep them (L5).

A configuration that breaks a relation could let two nodes write, or fail over for nothing;
it is refused, and the refusal shows the sum.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace

from failover_agent.core.model import Timings
from failover_agent.errors import TimingsImpossible

# How far the rate of a node's clock may be off, in millionths. A service that corrects a clock changes its
# rate, and CLOCK_BOOTTIME follows. chrony keeps to these limits because the role host_base writes them, and
# the doctor looks that it does. → By chrony's defaults a clock runs 8.3 % slow for a while: the holder's gate
# shuts after its lease is free.
SLEW_PPM = 500  # while an offset is corrected: chrony's `maxslewrate`
DRIFT_PPM = 400  # by a wrong estimate of the oscillator: chrony's `maxdrift`
OSCILLATOR_PPM = 100  # by the oscillator itself, before it is estimated
CLOCK_RATE_ERROR = (SLEW_PPM + DRIFT_PPM + OSCILLATOR_PPM) / 1e6  # of each clock, against true time
GATE_LATENCY_S = 0.1  # from the decision to renew the gate to the kernel having taken it
BLIP_S = 0.25  # a network silence this short never makes anybody suspect
ROUNDING_S = 1e-9  # of the sums below, which are floats

# ttl, beat and suspect_after are promises; poll_s is the price: each poll of a standby reads the store and
# looks at its PostgreSQL. L5 would allow up to 0.5 and 0.35 s; less shows the last beat sooner.
# With pulses `balanced` still outlives a network that is silent for a second, `fast` half of one.
PROFILES: dict[str, Timings] = {
    "fast": Timings(
        ttl_s=3,
        beat_s=0.5,
        suspect_after_s=1.5,
        poll_s=0.15,
        request_timeout_s=0.4,
        margin_s=0.6,
        pulse_s=0.1,
        pulse_suspect_after_s=0.7,
    ),
    "balanced": Timings(
        ttl_s=6,
        beat_s=1,
        suspect_after_s=2.5,
        poll_s=0.25,
        request_timeout_s=0.75,
        margin_s=1,
        pulse_s=0.2,
        pulse_suspect_after_s=1.45,
    ),
    "patient": Timings(ttl_s=20, beat_s=3, suspect_after_s=8, poll_s=1.5, request_timeout_s=2.5, margin_s=3),
}


@dataclass(frozen=True, slots=True)
class Relation:
    """One line of L5: `name` must be at least `least_s`, which is the sum that `because` spells out."""

    name: str
    value_s: float
    least_s: float
    because: str

    @property
    def holds(self) -> bool:
        return self.value_s >= self.least_s - ROUNDING_S

    def __str__(self) -> str:
        word = "is at least" if self.holds else "is below"
        return f"{self.name} {self.value_s:g} {word} {self.least_s:g} = {self.because}"


def gate_margin_s(suspect_after_s: float) -> float:
    """How long before members may suspect the holder its gate is shut (F6).

    The gate is all that has to end by then: what is on its way to EC2 or the store needs the lease's margin.
    """
    return GATE_LATENCY_S + 2 * suspect_after_s * CLOCK_RATE_ERROR


def with_overrides(profile: str, overrides: Mapping[str, float]) -> Timings:
    """A profile with single values of a person's laid over it.

    Whoever wants the primary missed later, or renewed less often, does not want it missed sooner by pulses:
    they stay only where they fit, unless they are named as well.
    """
    plain = asdict(PROFILES[profile]) | dict(overrides)
    made = Timings(**plain)
    if "pulse_s" in overrides or "pulse_suspect_after_s" in overrides:
        return made
    if "suspect_after_s" in overrides or not all(r.holds for r in _relations_of_heartbeats(made)):
        return replace(made, pulse_s=0.0, pulse_suspect_after_s=0.0)
    return made


def relations(timings: Timings) -> tuple[Relation, ...]:
    """The relations of L5, with their sums."""
    t = timings
    drift = t.ttl_s * CLOCK_RATE_ERROR
    margin = t.request_timeout_s + drift + GATE_LATENCY_S
    renewal = t.beat_s + 2 * t.request_timeout_s + t.margin_s
    silence = t.beat_s + t.poll_s + t.request_timeout_s + BLIP_S
    return (
        Relation(
            "margin_s",
            t.margin_s,
            margin,
            f"request_timeout_s {t.request_timeout_s:g} + clock drift over the ttl {drift:g}"
            f" + gate latency {GATE_LATENCY_S:g}",
        ),
        Relation(
            "ttl_s",
            t.ttl_s,
            renewal,
            f"beat_s {t.beat_s:g} + 2 x request_timeout_s {t.request_timeout_s:g} + margin_s {t.margin_s:g}",
        ),
        Relation(
            "suspect_after_s",
            t.suspect_after_s,
            silence,
            f"beat_s {t.beat_s:g} + poll_s {t.poll_s:g} + request_timeout_s {t.request_timeout_s:g}"
            f" + tolerated blip {BLIP_S:g}",
        ),
        *_relations_of_heartbeats(t),
    )


def _relations_of_heartbeats(t: Timings) -> tuple[Relation, ...]:
    """A beat that comes in time holds the gate open by itself, and keeps members from suspecting."""
    if not t.pulse_s and not t.pulse_suspect_after_s:
        return ()
    silence = t.beat_s + GATE_LATENCY_S  # a pulse shows the new beat at once: no poll has to find it
    return (
        Relation(
            "pulse_suspect_after_s",
            t.pulse_suspect_after_s,
            silence,
            f"beat_s {t.beat_s:g} + gate latency {GATE_LATENCY_S:g}",
        ),
        Relation(
            "suspect_after_s",
            t.suspect_after_s,
            t.pulse_suspect_after_s,
            f"pulse_suspect_after_s {t.pulse_suspect_after_s:g}",
        ),
        Relation("beat_s", t.beat_s, 3 * t.pulse_s, f"3 x pulse_s {t.pulse_s:g}"),
    )


def complaints(timings: Timings) -> list[str]:
    """Every relation of L5 that `timings` breaks, with the sum; empty when all hold."""
    found = [f"{name} is {value:g} s, must be above 0" for name, value in _values(timings) if value <= 0]
    return found + [str(relation) for relation in relations(timings) if not relation.holds]


def impossible(timings: Timings, where: str) -> TimingsImpossible | None:
    """The error that names the first broken relation by its fields and all of them in its message."""
    broken = complaints(timings)
    if not broken:
        return None
    first = next((r for r in relations(timings) if not r.holds), None)
    return TimingsImpossible(
        f"{where}: {'; '.join(broken)}",
        object=f"{first.name} of {where}" if first else where,
        value=f"{first.value_s:g} s" if first else broken[0],
        expected=f"at least {first.least_s:g} s = {first.because}" if first else "above 0",
        hint="Take a whole profile (primacy_profile), or make the sum fit in failover_agent_timings.",
    )


def _values(t: Timings) -> tuple[tuple[str, float], ...]:
    return (
        ("ttl_s", t.ttl_s),
        ("beat_s", t.beat_s),
        ("suspect_after_s", t.suspect_after_s),
        ("poll_s", t.poll_s),
        ("request_timeout_s", t.request_timeout_s),
        ("margin_s", t.margin_s),
    )
