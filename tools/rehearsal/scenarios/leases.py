"""Find a node's last lease renewal in the lab's API history."""

from __future__ import annotations

import json

from ec2_lab.model import LabPaths
from rehearsal.lab import Lab

WRITES = {"PutItem", "UpdateItem"}


def last_write(lab: Lab, address: str, since: float, until: float) -> float | None:
    """Return the Unix time of the last DynamoDB write from `address` within [since, until].

    This is an upper bound for the last renewal. Writes to other items count too, which can only make a check
    more lenient, by the time between a renewal and such a write.
    """
    history = LabPaths(lab.name).api_history
    moments = [
        float(entry["at"])
        for entry in map(json.loads, history.read_text().splitlines())
        if entry["caller"] == address
        and entry["service"] == "dynamodb"
        and entry["action"] in WRITES
        and entry["status"] == 200
        and since <= entry["at"] <= until
    ]
    return max(moments, default=None)
