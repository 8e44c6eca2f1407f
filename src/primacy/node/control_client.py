"""The client of the local agent's Unix socket."""

from __future__ import annotations

import json
import socket
from collections.abc import Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, cast

from failover_agent.core.requests import PATH, OperatorRequest
from failover_agent.errors import CARRIED_OUT, AgentError, NoAgent
from primacy_base.common.cluster_status import ClusterStatus

QUICK_S = 10.0
ORDER_S = 110.0  # a switchover is the longest
JOURNAL = "the journal of failover-agent"
# Hints for responses that carry none.
ANOTHER_RELEASE = "The agent runs another release than failoverctl: restart it, or upgrade all agents."
HINTS: dict[int, str] = {
    HTTPStatus.FORBIDDEN: "Run it as root.",
    HTTPStatus.NOT_FOUND: ANOTHER_RELEASE,
    HTTPStatus.METHOD_NOT_ALLOWED: ANOTHER_RELEASE,
    HTTPStatus.INTERNAL_SERVER_ERROR: f"This is a bug in the agent: {JOURNAL} shows where. Report it.",
}


class Refused(AgentError):
    """The agent refused the request. `fields` reports the agent's own error class."""

    kind = "PeerRefused"  # if the agent names none
    answer: Mapping[str, Any] = {}  # the entire response

    def fields(self) -> dict[str, str]:
        return super().fields() | {"error": self.kind}


class UnixConnection(HTTPConnection):
    """HTTP over a Unix socket."""

    def __init__(self, path: Path, timeout_s: float) -> None:
        super().__init__("agent", timeout=timeout_s)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))


def read_socket(
    socket: Path, path: str, timeout_s: float, body: Mapping[str, Any] | None = None
) -> tuple[int, bytes]:
    """Return the status and body of a GET, or with `body` of a POST. Raises OSError or HTTPException."""
    method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
    with closing(UnixConnection(socket, timeout_s)) as connection:
        with suppress(BrokenPipeError):  # the server may respond before it has read the entire request
            connection.request(method, path, text, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read()


class ControlClient:
    def __init__(self, socket: Path) -> None:
        self._socket = socket

    @property
    def socket(self) -> Path:
        return self._socket

    def cluster(self, timeout_s: float = QUICK_S) -> ClusterStatus:
        """Return the cluster's status. Raises AgentError."""
        status, answer = self._request("/cluster", timeout_s)
        if status >= HTTPStatus.BAD_REQUEST:
            raise _refused(status, answer, "status of the cluster")
        return cast(ClusterStatus, answer)

    def order(self, kind: str, **arguments: object) -> dict[str, Any]:
        """Run a command, on this node or on the responsible one, and return the result. Raises AgentError."""
        order = OperatorRequest(kind, arguments)
        status, answer = self._request(PATH, ORDER_S, order.plain())
        if not answer.get("ok"):
            raise _refused(status, answer, kind)
        return answer

    def _request(
        self, path: str, timeout_s: float, body: Mapping[str, Any] | None = None
    ) -> tuple[int, dict[str, Any]]:
        try:
            status, text = read_socket(self._socket, path, timeout_s, body)
            if status == HTTPStatus.REQUEST_TIMEOUT and body is None:
                # The agent timed out waiting for the request, which a busy host may be slow to send.
                status, text = read_socket(self._socket, path, timeout_s, body)
            answer = json.loads(text)
            if not isinstance(answer, dict):
                raise ValueError("the response is not a JSON object")
        except (OSError, HTTPException, ValueError) as error:
            raise NoAgent.about(
                f"agent of this node at {self._socket}",
                value=f"no answer ({error})",
                expected="an answer",
                hint="See `systemctl status failover-agent`; only root can use the socket.",
            ) from error
        return status, answer


def _refused(status: int, answer: dict[str, Any], request: str) -> Refused:
    """Build the error from the agent's fields. Without a hint, the HTTP status selects one."""
    why = str(answer.get("why") or f"{request} was refused")
    error = Refused(
        why,
        hint=str(answer.get("hint") or HINTS.get(status) or f"See {JOURNAL}."),
        object=str(answer.get("object") or request),
        value=str(answer.get("value") or why),
        expected=str(answer.get("expected") or CARRIED_OUT),
    )
    error.kind = str(answer.get("error") or Refused.kind)
    error.answer = answer
    return error
