"""Return the errors in the timings, using the agent's own rules (L5)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict

from failover_agent.core.timings import PROFILES, complaints, with_overrides
from primacy.controller import program


def main(overrides: Mapping[str, object], profile: str) -> list[str]:
    """Return the errors in a profile with its overrides, each with the sum that is violated."""
    plain = asdict(PROFILES[profile])
    if strange := sorted(set(overrides) - set(plain)):
        return [f"there is no timing {name}; there are {', '.join(sorted(plain))}" for name in strange]
    try:
        numbers = {name: float(str(value)) for name, value in overrides.items()}
    except ValueError as error:
        return [f"not a number of seconds: {error}"]
    return complaints(with_overrides(profile, numbers))


if __name__ == "__main__":
    program.run(main)
