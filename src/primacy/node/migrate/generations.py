"""The gates of a cluster's two generations, which their agents open and close (T1).

PostgreSQL's user can read neither the agent's key nor its configuration. So both gates use the local agent's
socket, and that agent forwards requests to the other generation over connections that it keeps open.
"""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from failover_agent.errors import AgentError
from primacy.node.control_client import ControlClient
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.gate import Gate

if TYPE_CHECKING:
    from failover_agent.config import Config

SOCKET = Path("/run/postgresql/.failover-agent")
PATIENCE_S = 30.0  # for a failover or a restart of an agent
RETRY_S = 0.1


def gates(config: Config | None = None) -> tuple[Gate, Gate]:
    """Return the other generation's gate and this one's. Without `config`, the socket is the default one."""
    control = ControlClient(config.postgres.socket_dir / SOCKET.name if config else SOCKET)
    return GenerationGate(control, other=True), GenerationGate(control, other=False)


class GenerationGate:
    """Implements `Gate`. Only the object that called `close` can `give`, unless that has taken effect."""

    def __init__(self, control: ControlClient, *, other: bool, patience_s: float = PATIENCE_S) -> None:
        self._control, self._other, self._patience_s = control, other, patience_s
        self._token = ""

    def close(self) -> None:
        self._token = self._ask("close")["token"]

    def reopen(self) -> bool:
        self._token = ""
        return bool(self._ask("reopen", self._patience_s)["clients"])

    def give(self) -> None:
        self._ask("give")

    def open(self) -> None:
        self._ask("take", self._patience_s)

    def _ask(self, step: str, patience_s: float = 0.0) -> dict[str, Any]:
        until = time.monotonic() + patience_s
        while True:
            try:
                return self._control.order("turn", step=step, other=self._other, token=self._token)
            except AgentError as error:
                if time.monotonic() >= until:
                    raise MigrationFailed(error.fields()["error"], error.args[0], error.hint) from error
            time.sleep(RETRY_S)
