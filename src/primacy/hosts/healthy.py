"""The definition of a healthy cluster, and the wait for it.

Needs only the standard library: playbooks send this file to nodes whose release has no `failoverctl wait`,
and to wait for a clone or rewind in calls that are short enough for an SSH tunnel.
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
Read = Callable[[float], Status | None]  # takes a timeout in seconds
READ_S = 10.0
STEP_S = 1800.0  # for one percent of a copy: 7 TB at 40 MB/s
AGAIN = 3  # an exit status
NO_ANSWER = "the agent does not answer"


def is_parked(member: Status) -> bool:
    """True for a replica that does not answer. That is normal: it is powered off while it is not needed."""
    return bool(member.get("replica")) and member["state"] == "silent"


def awaited(status: Status, nodes: Sequence[str] | None) -> Sequence[str]:
    """Return `nodes`; for None, all members except the parked replicas."""
    return [m["name"] for m in status["members"] if not is_parked(m)] if nodes is None else nodes


def _of_the_holder(status: Status, states: Mapping[str, str]) -> Iterator[str]:
    primaries = list(states.values()).count("running")
    if (status.get("partner") or {}).get("state") != "standby":
        if primaries != 1:
            yield f"{primaries or 'no'} running primaries"
        elif states.get(status["holder"]) != "running":
            yield "the primary does not hold the lease"
    elif primaries:
        yield "a primary runs in the standby cluster"
    elif [member["name"] for member in status["members"] if member.get("leader")] != [status["holder"]]:
        yield "no standby leader"
    elif states[status["holder"]] != "streaming":
        yield f"the standby leader does not stream from {status['partner']['cluster']}"


def problems(status: Status, nodes: Sequence[str] | None, routed: bool) -> Iterator[str]:
    """Yield what is wrong with the primary or standby leader, the `awaited` nodes and the writer's route."""
    states = {member["name"]: member["state"] for member in status["members"]}
    yield from _of_the_holder(status, states)
    for name in awaited(status, nodes):
        if states.get(name) not in HEALTHY:
            yield f"{name} {states.get(name, 'is not a member')}"
    routed = routed and status.get("clients", True)  # else another generation or the partner writes
    if routed and [e["target"] for e in status["endpoints"] if e["name"] == "writer"] != [status["holder"]]:
        yield "the writer endpoint is not routed to the primary"


def wait(
    read: Read, nodes: Sequence[str] | None, routed: bool, timeout_s: float
) -> tuple[Status | None, list[str]]:
    """Poll until nothing is wrong or the time is up. Returns the last status and its problems."""
    deadline = time.monotonic() + timeout_s
    while True:
        status = read(min(READ_S, max(1.0, deadline - time.monotonic())) if timeout_s else READ_S)
        found = list(problems(status, nodes, routed)) if status else [NO_ANSWER]
        if not (found and time.monotonic() < deadline):
            return status, found
        time.sleep(0.5)


class Progress:
    """A `Read` that notes when an awaited node last reached a new state or a smaller lag.

    A copy that fails and starts over only repeats old states, which is no progress.
    """

    def __init__(
        self,
        read: Read,
        nodes: Sequence[str] | None,
        noted: Status,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self._read, self._nodes, self._now = read, nodes, now
        # JSON, so that the next call can continue from it.
        self.noted: dict[str, Any] = {"at": now(), "states": {}, "lags": {}, "copies": False, **noted}

    def __call__(self, timeout_s: float) -> Status | None:
        if (status := self._read(timeout_s)) is None:
            return None
        self.noted["copies"] = False
        for member in status["members"]:
            name, state, lag = member["name"], member["state"], member.get("lag_bytes")
            if state in HEALTHY or name not in awaited(status, self._nodes):
                continue
            if state not in (states := self.noted["states"].setdefault(name, [])):
                states.append(state)
                self.noted["at"] = self._now()
            if lag is not None and lag < self.noted["lags"].get(name, lag + 1):
                self.noted["lags"][name], self.noted["at"] = lag, self._now()
            self.noted["copies"] |= state == states[-1] and state.startswith(("clone", "rewind", "start"))
        return status

    def has_stalled(self, stalled_s: float) -> bool:
        return bool(self._now() - self.noted["at"] > (STEP_S if self.noted["copies"] else stalled_s))


def _read_with_failoverctl(_timeout_s: float) -> Status | None:
    done = subprocess.run(("failoverctl", "status", "--json"), capture_output=True, text=True)
    return None if done.returncode else dict(json.loads(done.stdout))


def main(
    nodes: Sequence[str] | None,
    routed: bool,
    timeout_s: float,
    stalled_s: float = 0,
    noted: Status | None = None,
) -> int:
    """Wait, and print the status or the problems. With `stalled_s`, return AGAIN while there is progress."""
    progress = Progress(_read_with_failoverctl, nodes, noted or {})
    status, found = wait(progress if stalled_s else _read_with_failoverctl, nodes, routed, timeout_s)
    again = bool(found and stalled_s) and not progress.has_stalled(stalled_s)
    told = {"value": ", ".join(found)} | ({"noted": progress.noted} if again else {})
    print(json.dumps(told if found else status))
    return AGAIN if again else int(bool(found))


if __name__ == "__main__":
    sys.exit(main(**json.loads(sys.argv[1])))
