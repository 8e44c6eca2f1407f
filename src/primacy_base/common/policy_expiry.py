"""Gives an IAM policy an expiry, for the program that grants it and for preflight, which measures it."""

from __future__ import annotations

import json
import time


def expiring(document: str, at: float) -> str:
    """Return a policy whose statements apply only before this time."""
    policy = json.loads(document)
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))
    for statement in policy["Statement"]:
        statement.setdefault("Condition", {})["DateLessThan"] = {"aws:CurrentTime": until}
    return json.dumps(policy)
