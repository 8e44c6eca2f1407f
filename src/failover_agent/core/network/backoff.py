"""Pauses between EC2 calls. EC2 throttles each action for a whole account and region. Pure."""

from __future__ import annotations

import hashlib

from failover_agent.core.model import Unknown
from failover_agent.errors import ApiThrottled

FIRST_S = 0.5


def is_throttled(answer: object) -> bool:
    """True if EC2 refused the call for its rate. Any other node of the account would be refused, too."""
    return isinstance(answer, Unknown) and isinstance(answer.cause, ApiThrottled)


def backoff_s(failures: int, most_s: float, seed: str) -> float:
    """Return a pause that doubles with each failure, less a jitter of up to half, drawn from `seed`."""
    jitter = hashlib.sha256(seed.encode()).digest()[0] / 512
    return min(FIRST_S * 2.0 ** min(failures - 1, 16), most_s) * (1 - jitter)
