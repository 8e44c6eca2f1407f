"""Runs a command that changes the primary, for as long as its waits and its promotion advance."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from failover_agent.errors import PeerRefused, StillWaiting, WriterUnreachable
from primacy.node.control_client import ControlClient, Refused
from primacy.node.writer_check import WriterCheck
from primacy_base.common import wait
from primacy_base.common.progress import Watch
from primacy_base.common.units import duration

NEWS_S = 5.0
STALLED_S = 45.0  # more than max_standby_streaming_delay, for which a query may hold up replay
MOST_RESTARTS = 5  # of the new primary's work


@dataclass(frozen=True, slots=True)
class PrimaryChange:
    """`show` gets a line every few seconds. After `max_wait_s`, the handover is no longer begun."""

    control: ControlClient
    show: Callable[[str], None] = lambda _: None
    max_wait_s: float = math.inf
    now: Callable[[], float] = wait.now
    sick: str = ""  # a node that cannot tell whether clients reach the new primary

    def run(self, kind: str, **words: object) -> dict[str, Any]:
        """Return the command's result once clients reach the new primary. Raises AgentError."""
        outcome = self.change(kind, words)
        waited_s = outcome.pop("reached_after_s", None)
        served_s = outcome.pop("served_s", 0.0)
        if "outage_s" in outcome:
            outcome["clients_outage_s"] = None

        is_same_primary = outcome.get("changed") is False or outcome.get("promoted") is False
        if waited_s is None and not is_same_primary:
            waited_s = self.await_writer(outcome, served_s)
        if waited_s is not None and "outage_s" in outcome:
            outcome["clients_outage_s"] = round(outcome["outage_s"] + waited_s, 3)
        return outcome

    def await_writer(self, outcome: dict[str, Any], served_s: float = 0.0) -> float | None:
        """Return for how long after the new primary began to serve its clients did not reach it."""
        primary = outcome.get("primary") or outcome.get("target", "")
        check = WriterCheck(self.control, self.show, self.now, self.sick)
        try:
            waited_s = check.run(primary, outcome.get("writer", ""))
        except WriterUnreachable as error:
            error.answer = {key: value for key, value in outcome.items() if key != "ok"}
            raise
        return None if waited_s is None else served_s + waited_s

    def change(self, kind: str, words: dict[str, object]) -> dict[str, Any]:
        """Repeat the command while it waits, and return its result."""
        began = self.now()
        least_bytes = math.inf
        replay: Watch | None = None

        def least_backlog() -> float:
            return least_bytes

        while True:
            try:
                return self.control.order(kind, **words, answer_within_s=NEWS_S)
            except Refused as error:
                progress = _progress(error)
                refusal = error

            if progress["step"] == "promotion":
                self.show(refusal.args[0])
                return self._await_primary(progress["result"])

            words["since_epoch"] = progress["epoch"]
            if progress["step"] == "archive":
                words["since_term"] = progress["term"]
                self.show(refusal.args[0])
                continue
            if progress["step"] == "replay":
                least_bytes = min(least_bytes, progress["left_bytes"] or math.inf)
                replay = replay or Watch(least_backlog, stalled_s=STALLED_S, now=self.now)
                if replay.left_s() <= 0:
                    raise _given_up(refusal, f"the backlog has not shrunk for {STALLED_S:g} s")
            else:
                replay = None
            if self.now() - began >= self.max_wait_s:
                if progress["step"] != "slots":
                    why = f"the switchover could not begin within {duration(self.max_wait_s)}"
                    raise _given_up(refusal, why)
                words["skips_slots"] = True  # the agent still refuses a loss without consent
            self.show(f"waiting while clients are served: {refusal.args[0]}")

    def _await_primary(self, result: Mapping[str, Any]) -> dict[str, Any]:
        """Wait for the promotion, and complete the command's result."""
        began = self.now()
        expected = result.get("writer") or result.get("target") or result["primary"]
        served = self.await_primary(expected)
        if "target" in result and served["primary"] != expected:
            raise PeerRefused(
                f"{expected} did not become the primary; {served['primary']} serves instead",
                hint=f"`journalctl -u failover-agent` on {expected} shows why.",
            )

        waited_s = self.now() - began - served["served_s"]
        times = {key: round(result[key] + waited_s, 3) for key in ("outage_s", "took_s") if key in result}
        times |= {key: served.get(key) for key in ("served_s", "reached_after_s")}
        return {"ok": True, **{key: served.get(key, value) for key, value in result.items()}, **times}

    def await_primary(self, expected: str) -> dict[str, Any]:
        """Wait until any node serves, for as long as its promotion advances. Raises AgentError."""
        elapsed_s = 0.0
        restarts = 0
        while True:
            try:
                return self.control.order("await-primary", to=expected, answer_within_s=NEWS_S)
            except Refused as error:
                work = _progress(error)["work"]
                restarts += work["elapsed_s"] < elapsed_s
                elapsed_s = work["elapsed_s"]
                if restarts > MOST_RESTARTS:
                    raise _given_up(error, "its work keeps beginning again") from error
                self.show(error.args[0])


def _progress(error: Refused) -> Mapping[str, Any]:
    """Return what the agent waits for. Raises `error` if it is a final refusal."""
    if error.kind != StillWaiting.__name__:
        raise error
    progress: Mapping[str, Any] = error.answer["progress"]
    return progress


def _given_up(refusal: Refused, why: str) -> PeerRefused:
    message = f"{refusal.args[0]}; {why}"
    return PeerRefused(
        message, hint=refusal.hint, object=refusal.object, value=message, expected=refusal.expected
    )
