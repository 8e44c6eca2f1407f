"""The gates of a cluster's two generations, which their agents open and close (T1).

PostgreSQL's user can read neither the agent's key nor its configuration. So both gates use the local agent's
socket, and that agent forwards requests to the other generation over connections that it keeps open.
"""

from __future__ import annotations

import functools
from typing import Any

from failover_agent.config import Config
from failover_agent.errors import AgentError
from primacy.node.control_client import ControlClient
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.work import Gate
from primacy_base.common.wait import call_with_retry

SOCKET = ".failover-agent"  # beside PostgreSQL's
PATIENCE_S = 30.0  # for a failover or a restart of an agent
RETRY_S = 0.1


def gates(config: Config) -> tuple[Gate, Gate]:
    """Return the other generation's gate and this one's."""
    control = ControlClient(config.postgres.socket_dir / SOCKET)
    return GenerationGate(control, other=True), GenerationGate(control, other=False)


class GenerationGate:
    """Implements `Gate`. Only the object that called `close` can `give`, unless that has taken effect."""

    def __init__(self, control: ControlClient, *, other: bool) -> None:
        self._control = control
        self._other = other
        self._token = ""

    def close(self) -> None:
        self._token = self._request("close")["token"]

    def reopen(self) -> bool:
        self._token = ""
        return bool(self._request("reopen", PATIENCE_S)["clients"])

    def give(self) -> None:
        self._request("give")

    def open(self) -> None:
        self._request("take", PATIENCE_S)

    def _request(self, step: str, timeout_s: float = 0.0) -> dict[str, Any]:
        send = functools.partial(self._control.order, "turn", step=step, other=self._other, token=self._token)
        try:
            return call_with_retry(send, lambda error: isinstance(error, AgentError), timeout_s, RETRY_S)
        except AgentError as error:
            raise MigrationFailed(error.name, error.args[0], error.hint) from error
