"""Tells an agent's certificate from the others that the cluster's CA issues for the same host.

The organizational unit names the program that holds the key. Up to release 0.1.1, certificates had none,
and PostgreSQL shared the agent's key. Such a certificate is accepted for a member only until that member's
agent has answered with its own, so each node can be upgraded at any time, with one restart.
"""

from __future__ import annotations

import contextlib
import ssl
import threading
from collections.abc import Iterable
from typing import Any

from urllib3.connection import HTTPSConnection

from failover_agent.errors import FileNotWritten
from failover_agent.ports import StateFiles

AGENT = "agent"


class AgentIdentities:
    """Remembers, also across restarts, which members have a certificate for their agent alone."""

    def __init__(self, members: Iterable[str] = (), state_files: StateFiles | None = None) -> None:
        self._state_files = state_files
        self._upgraded = {
            name for name in members if state_files and state_files.load(_key(name)) is not None
        }

    def accepts(self, name: str, unit: str) -> bool:
        """True if a certificate with this organizational unit may act as the agent of `name`."""
        return unit == AGENT or (not unit and name not in self._upgraded)

    def record_certificate(self, name: str, unit: str) -> None:
        """Record the certificate of a member's listener.

        Client certificates prove nothing here: `failoverctl doctor` uses a new one before the agent restarts.
        """
        if unit == AGENT and name not in self._upgraded:
            self._upgraded.add(name)
            threading.Thread(target=self._save, args=(name,), daemon=True).start()  # a vote must not wait

    def _save(self, name: str) -> None:
        if self._state_files is not None:
            with contextlib.suppress(FileNotWritten):  # the next process learns it from its first request
                self._state_files.save(_key(name), {})


def _key(name: str) -> str:
    return f"agent-certificate-{name}"


class AgentConnection(HTTPSConnection):
    """A connection that accepts only an agent: while that is down, any local user can listen on its port."""

    def __init__(self, *args: Any, member: str, identities: AgentIdentities, **more: Any) -> None:
        super().__init__(*args, **more)
        self._member = member
        self._identities = identities

    def connect(self) -> None:
        super().connect()
        assert isinstance(self.sock, ssl.SSLSocket)
        subject: Any = (self.sock.getpeercert() or {}).get("subject", ())
        unit = dict(pair for part in subject for pair in part).get("organizationalUnitName", "")
        if not self._identities.accepts(self._member, unit):
            self.close()
            raise ssl.SSLError(f"the certificate does not belong to the agent of {self._member}")
        self._identities.record_certificate(self._member, unit)
