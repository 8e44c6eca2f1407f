"""Long work on a node, as its caller sees it: what to run, and the loop that awaits it.

`primacy` and the action plugin `long_work` differ only in how they reach `primacy-node work`. Each call is
short and can be repeated, because an SSH tunnel lasts at most an hour and may break at any time.
"""

from __future__ import annotations

import json
import math
import shlex
import uuid
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from .wait import call_with_retry, poll

Json = dict[str, Any]
CALL_S = 30.0  # a call returns earlier if it has news
RECONNECT_S = 300.0
AGAIN_S = 2.0
KEPT_LINES = 20
LOST_HINT = "Look for the cause with `journalctl -e` on the node, then repeat the command."


@dataclass(frozen=True, slots=True)
class Job:
    """A program to run. Jobs of one name run one at a time on a node, and the name is their journal's tag."""

    name: str
    argv: Sequence[str]
    user: str = ""  # instead of root
    stdin: str = ""  # reaches no file and no command line
    joins: bool = False  # await the same command if it runs already, instead of running it afterwards
    result_counts_s: float = 0  # with `joins`: accept a success of this age that no caller has received

    @property
    def command(self) -> str:
        return shlex.join(self.argv)


@dataclass(frozen=True, slots=True)
class Outcome:
    job: Job
    status: int | None  # None: it was killed without a trace, as by a reboot
    output: str
    log: Sequence[str]  # the last lines of its standard error

    @property
    def answer(self) -> Json:
        """The JSON object that the program has printed; empty if it has printed something else."""
        return _answer_in(self.output)

    @property
    def error(self) -> Json:
        """The fields of the program's error, or of one that describes its end. Empty after a success."""
        if self.status == 0:
            return {}
        if error := error_in(self.output):
            return error

        name = self.job.name
        last_line = "".join(f", after: {line}" for line in self.log[-1:])
        if self.status is None or self.status > 128:
            message = f"{name} was killed before it had a result{last_line}"
            return {"error": "WorkLost", "message": message, "remedy": LOST_HINT}
        message = f"{name} ended with exit status {self.status}{last_line}"
        hint = f"Read `journalctl -t {name}` on the node, then repeat the command."
        return {"error": "RemoteCommandFailed", "message": message, "remedy": hint}


def _answer_in(output: str) -> Json:
    try:
        answer = json.loads(output)
    except ValueError:
        return {}
    return answer if isinstance(answer, dict) else {}


def error_in(output: str) -> Json:
    """Return what a program has printed, if that is an answer with the fields of an error."""
    answer = _answer_in(output)
    return answer if {"error", "message", "remedy"} <= answer.keys() else {}


def run(
    job: Job,
    call: Callable[[str], Json],
    *,
    lost: type[Exception],
    show: Callable[[list[str]], object],
    reconnect_s: float = RECONNECT_S,
    call_s: float = CALL_S,
) -> Outcome:
    """Start a job and await its end. It continues if the caller dies.

    `call` passes its argument to `primacy-node work`, and raises `lost` if the connection fails. So does this
    function, after `reconnect_s`. `show` receives the new lines of progress after each call, even if none.
    """
    request: Json = {"run": uuid.uuid4().hex, "job": asdict(job), "boot": "", "offset": 0, "wait_s": call_s}
    log: list[str] = []

    def ask() -> Json:
        return call(json.dumps(request))

    for _ in poll(math.inf, every_s=0):  # the program ends when it stalls
        state = call_with_retry(ask, lambda error: isinstance(error, lost), reconnect_s, AGAIN_S)
        if state["state"] == "ready":  # it starts only in this boot, because the next has forgotten it
            request["boot"] = state["boot"]
            continue
        if state["state"] == "queued":
            show([f"waiting for an earlier {job.name} to end"])
            continue

        request |= {"job": None, "offset": state["offset"]}
        log = [*log, *state["lines"]][-KEPT_LINES:]
        show(state["lines"])
        if state["state"] == "ended":
            break
    return Outcome(job, state["status"], state["output"], log)
