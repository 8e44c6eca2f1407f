"""The definition of a healthy cluster, and the wait for it.

Needs only the standard library: playbooks send this file to nodes whose release has no `failoverctl wait`.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

Status = Mapping[str, Any]
HEALTHY = ("running", "streaming", "delayed")  # states of a member


def problems(status: Status, nodes: Sequence[str] | None, routed: bool) -> Iterator[str]:
    """Yield what is wrong with the primary, with `nodes` (None: all members) and with the writer's route."""
    states = {member["name"]: member["state"] for member in status["members"]}
    if (primaries := list(states.values()).count("running")) != 1:
        yield f"{primaries or 'no'} running primaries"
    elif states.get(status["holder"]) != "running":
        yield "the primary does not hold the lease"
    for name in states if nodes is None else nodes:
        if states.get(name) not in HEALTHY:
            yield f"{name} {states.get(name, 'is not a member')}"
    if routed and [e["target"] for e in status["endpoints"] if e["name"] == "writer"] != [status["holder"]]:
        yield "the writer endpoint is not routed to the primary"


def wait(
    read: Callable[[], Status | None], nodes: Sequence[str] | None, routed: bool, timeout_s: float
) -> tuple[Status | None, list[str]]:
    """Poll until nothing is wrong or the time is up. Returns the last status and its problems."""
    deadline = time.monotonic() + timeout_s
    while True:
        status = read()
        found = list(problems(status, nodes, routed)) if status else ["the agent does not answer"]
        if not (found and time.monotonic() < deadline):
            return status, found
        time.sleep(0.5)


def _read_with_failoverctl() -> Status | None:
    done = subprocess.run(("failoverctl", "status", "--json"), capture_output=True, text=True)
    return None if done.returncode else dict(json.loads(done.stdout))


if __name__ == "__main__":
    last, wrong = wait(_read_with_failoverctl, **json.loads(sys.argv[1]))
    print(json.dumps({"value": ", ".join(wrong)} if wrong else last))
    sys.exit(bool(wrong))
