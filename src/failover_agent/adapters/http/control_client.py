"""Asking the agent of this node, over its Unix socket."""

from __future__ import annotations

import json
import socket
from collections.abc import Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

from failover_agent.core.requests import PATH, OperatorRequest
from failover_agent.errors import CARRIED_OUT, AgentError, NoAgent

QUICK_S = 10.0
ORDER_S = 110.0  # a switchover is the longest
JOURNAL = "the journal of failover-agent"
# What to do where the agent's answer says nothing of it.
ANOTHER_RELEASE = "The agent here is of another release than failoverctl: restart it, or upgrade all agents."
HINTS: dict[int, str] = {
    HTTPStatus.FORBIDDEN: "Run it as root.",
    HTTPStatus.NOT_FOUND: ANOTHER_RELEASE,
    HTTPStatus.METHOD_NOT_ALLOWED: ANOTHER_RELEASE,
    HTTPStatus.INTERNAL_SERVER_ERROR: f"It is a mistake in the agent: {JOURNAL} names the place. Report it.",
}


class Refused(AgentError):
    """The agent refused what was asked. Programs are told by which of its own errors."""

    kind = "PeerRefused"  # where it does not say

    def fields(self) -> dict[str, str]:
        return super().fields() | {"error": self.kind}


class _ToSocket(HTTPConnection):
    """HTTP over a Unix socket."""

    def __init__(self, path: Path, timeout_s: float) -> None:
        super().__init__("agent", timeout=timeout_s)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))


class ControlClient:
    def __init__(self, socket: Path) -> None:
        self._socket = socket

    def cluster(self) -> dict[str, Any]:
        """Raises AgentError."""
        status, answer = self._ask("GET", "/cluster", None, QUICK_S)
        if status >= HTTPStatus.BAD_REQUEST:
            raise _refused(status, answer, "status of the cluster")
        return answer

    def order(self, kind: str, **words: object) -> dict[str, Any]:
        """Have it carried out, by this node or by the one that must; what came of it. Raises AgentError."""
        order = OperatorRequest(kind, words)
        status, answer = self._ask("POST", PATH, order.plain(), ORDER_S)
        if status == HTTPStatus.NOT_FOUND and (own := order.path_of_its_own()):  # an agent of a42a8e5
            status, answer = self._ask("POST", own, words, ORDER_S)
        if not answer.get("ok"):
            raise _refused(status, answer, kind)
        return answer

    def _ask(
        self, method: str, path: str, body: Mapping[str, Any] | None, timeout_s: float
    ) -> tuple[int, dict[str, Any]]:
        try:
            status, text = self._request(method, path, body, timeout_s)
            if status == HTTPStatus.REQUEST_TIMEOUT and method == "GET":
                # The agent waited for our words; on a busy machine we may be slow to say them.
                status, text = self._request(method, path, body, timeout_s)
            answer = json.loads(text)
            if not isinstance(answer, dict):
                raise ValueError("the answer is no object")
        except (OSError, HTTPException, ValueError) as error:
            raise NoAgent.about(
                f"agent of this node at {self._socket}",
                value=f"no answer ({error})",
                expected="an answer",
                hint="See `systemctl status failover-agent`; only root may ask.",
            ) from error
        return status, answer

    def _request(
        self, method: str, path: str, body: Mapping[str, Any] | None, timeout_s: float
    ) -> tuple[int, bytes]:
        plain = json.dumps(body) if body is not None else None
        with closing(_ToSocket(self._socket, timeout_s)) as connection:
            with suppress(BrokenPipeError):  # it answers before it has heard all
                connection.request(method, path, plain, {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()


def _refused(status: int, answer: dict[str, Any], asked: str) -> Refused:
    """By the agent's own fields; where it says only why, its status says what to do."""
    why = str(answer.get("why") or f"{asked} was refused")
    error = Refused(
        why,
        hint=str(answer.get("hint") or HINTS.get(status) or f"See {JOURNAL}."),
        object=str(answer.get("object") or asked),
        value=str(answer.get("value") or why),
        expected=str(answer.get("expected") or CARRIED_OUT),
    )
    error.kind = str(answer.get("error") or Refused.kind)
    return error
