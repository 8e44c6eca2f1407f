"""The definition of a healthy cluster, and the wait for it.

Playbooks send this to nodes whose release has no `failoverctl wait`, and use it to wait for a clone or rewind
in calls that are short enough for an SSH tunnel.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ..common.cluster_status import ClusterStatus, MemberStatus, job_of
from ..common.errors import Failure
from ..common.progress import Watch
from ..common.wait import poll
from .system import agent_status

HEALTHY = ("running", "streaming", "delayed")  # states of a member
Read = Callable[[float], ClusterStatus | None]  # takes a timeout in seconds
READ_S = 10.0
STEP_S = 1800.0  # for one step of a copy, start or promotion, if its `work` shows no progress
NO_ANSWER = "the agent does not answer"


def is_parked(member: MemberStatus) -> bool:
    """True for a replica that does not answer. That is normal: it is powered off while it is not needed."""
    return bool(member.get("replica")) and member["state"] == "silent"


def awaited(status: ClusterStatus, nodes: Sequence[str] | None) -> Sequence[str]:
    """Return `nodes`; for None, all members except the parked replicas."""
    if nodes is not None:
        return nodes
    return [member["name"] for member in status["members"] if not is_parked(member)]


def _of_the_holder(status: ClusterStatus, states: Mapping[str, str]) -> Iterator[str]:
    primaries = list(states.values()).count("running")
    partner = status.get("partner")
    leaders = [member["name"] for member in status["members"] if member.get("leader")]
    if not partner or partner["state"] != "standby":
        if primaries != 1:
            yield f"{primaries or 'no'} running primaries"
        elif states.get(status["holder"]) != "running":
            yield "the primary does not hold the lease"
    elif primaries:
        yield "a primary runs in the standby cluster"
    elif leaders != [status["holder"]]:
        yield "no standby leader"
    elif states[status["holder"]] != "streaming":
        yield f"the standby leader does not stream from {partner['cluster']}"


def problems(status: ClusterStatus, nodes: Sequence[str] | None, routed: bool) -> Iterator[str]:
    """Yield what is wrong with the primary or standby leader, the `awaited` nodes and the writer's route."""
    states = {member["name"]: member["state"] for member in status["members"]}
    yield from _of_the_holder(status, states)
    for name in awaited(status, nodes):
        if states.get(name) not in HEALTHY:
            yield f"{name} {states.get(name, 'is not a member')}"

    has_clients = status.get("clients", True)  # else another generation or the partner writes
    if routed and has_clients:
        targets = [endpoint["target"] for endpoint in status["endpoints"] if endpoint["name"] == "writer"]
        if targets != [status["holder"]]:
            yield "the writer endpoint is not routed to the primary"


def wait(
    read: Read, nodes: Sequence[str] | None, routed: bool, timeout_s: float
) -> tuple[ClusterStatus | None, list[str]]:
    """Poll until nothing is wrong or the time is up. Returns the last status and its problems."""
    for left_s in poll(timeout_s, 0.5):
        deadline = time.monotonic() + left_s
        read_s = min(READ_S, max(1.0, left_s)) if timeout_s else READ_S
        status = read(read_s)
        found = list(problems(status, nodes, routed)) if status else [NO_ANSWER]
        if not found or time.monotonic() >= deadline:
            break
    return status, found


class Progress:
    """A `Read` that notes when an awaited node last reached a new state or a smaller lag, or worked on.

    A copy that fails and starts over only repeats old states, which is no progress.
    """

    def __init__(
        self,
        read: Read,
        nodes: Sequence[str] | None,
        record: Mapping[str, Any],
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self._read = read
        self._nodes = nodes
        self._now = now
        # JSON, so that the next call can continue from it.
        self.record: dict[str, Any] = {
            "at": now(),
            "states": {},
            "lags": {},
            "copies": False,
            "ages": {},
            "left": {},
            **record,
        }

    def __call__(self, timeout_s: float) -> ClusterStatus | None:
        status = self._read(timeout_s)
        if status is None:
            return None

        self.record["copies"] = False
        names = (*awaited(status, self._nodes), status["holder"])  # every wait needs a primary
        for member in status["members"]:
            if member["state"] not in HEALTHY and member["name"] in names:
                self._record_progress(member)
                self._record_work(member)
        return status

    def _record_work(self, member: MemberStatus) -> None:
        """An agent ends stalled work, except replay. So an attempt that outlasts all others advances."""
        work = member.get("work")
        if not work:
            return

        key = f"{member['name']} {work['name']}"
        left_bytes = work["left_bytes"]
        if left_bytes is not None and left_bytes < self.record["left"].get(key, math.inf):
            self.record["left"][key] = left_bytes
            self.record["at"] = self._now()
        if work["name"] != "replay" and work["elapsed_s"] > self.record["ages"].get(key, 0):
            self.record["ages"][key] = work["elapsed_s"]
            self.record["at"] = self._now()

    def _record_progress(self, member: MemberStatus) -> None:
        name = member["name"]
        state = member["state"]
        states = self.record["states"].setdefault(name, [])
        if state not in states:
            states.append(state)
            self.record["at"] = self._now()

        lag = member.get("lag_bytes")
        lags = self.record["lags"]
        if lag is not None and lag < lags.get(name, math.inf):
            lags[name] = lag
            self.record["at"] = self._now()

        takes_long = job_of(member) in ("clone", "rewind", "start", "promote") or state == "starting"
        if takes_long and state == states[-1]:
            self.record["copies"] = True

    def has_stalled(self, stalled_s: float) -> bool:
        limit_s = STEP_S if self.record["copies"] else stalled_s
        return bool(self._now() - self.record["at"] > limit_s)


def poll_while_advancing(
    read: Read, nodes: Sequence[str] | None, stalled_s: float, every_s: float
) -> Iterator[None]:
    """Yield until the primary and `nodes` have not advanced for `stalled_s`. A short wait reads no status."""
    advancing = Progress(read, nodes, {})

    def advanced_at() -> object:
        advancing(READ_S)
        return advancing.record["at"]

    watch = Watch(advanced_at, stalled_s=stalled_s)
    while True:
        for _ in poll(stalled_s / 8, every_s):
            yield
        if watch.left_s() <= 0:
            return


def wait_healthy(
    timeout_s: float,
    nodes: Sequence[str] | None = None,
    routed: bool = False,
    stalled_s: float = 0,
    progress: Mapping[str, Any] | None = None,
) -> dict[str, Any]:
    """Wait. With `stalled_s`, the result has `progress` for another call, for as long as there is any."""
    read = Progress(lambda _timeout_s: agent_status(), nodes, progress or {})
    _, found = wait(read, nodes, routed, timeout_s)
    again = found and stalled_s and not read.has_stalled(stalled_s)
    return {"problems": ", ".join(found), "progress": read.record if again else {}}


def _state_of(node: str, status: ClusterStatus) -> str:
    return next((member["state"] for member in status["members"] if member["name"] == node), "not a member")


def wait_idle(node: str, timeout_s: float) -> None:
    """Wait until the agent runs no job that its restart would abort."""
    for _ in poll(timeout_s, 1):
        status = agent_status()
        members = status["members"] if status else []
        member = next((member for member in members if member["name"] == node), None)
        if member is None or job_of(member) not in ("clone", "rewind", "initdb"):
            return
        state = member["state"]

    hint = "repeat the command when `primacy status` shows that it has finished."
    raise Failure("AgentStillBusy", f"{node} is still in the state {state}, so it was not restarted.", hint)


def wait_restarted(node: str, state: str, epoch: int, timeout_s: float) -> ClusterStatus:
    """Wait until a restarted agent answers, and a node that was running or streaming is so again.

    A primary that has lost the lease of `epoch` never will be. That ends the wait.
    """
    for _ in poll(timeout_s, 1):
        status = agent_status()
        if not status:
            continue
        was_working = state in ("running", "streaming")
        is_deposed = state == "running" and (status["epoch"] or 0) > epoch
        if not was_working or is_deposed or _state_of(node, status) == state:
            return status

    found = f"{node} is {_state_of(node, status)}, not {state}" if status else NO_ANSWER
    hint = f"check `journalctl -u failover-agent` on {node}, then repeat the command."
    raise Failure("AgentNotBack", f"{timeout_s:g} s after its restart, {found}.", hint)
