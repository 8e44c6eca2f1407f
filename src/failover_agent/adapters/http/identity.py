"""Tells an agent's certificate from the others that the cluster's CA issues for the same host.

The organizational unit names the program that holds the key.
"""

from __future__ import annotations

import ssl
from typing import Any

from urllib3.connection import HTTPSConnection

AGENT = "agent"


class AgentConnection(HTTPSConnection):
    """A connection that accepts only an agent: while that is down, any local user can listen on its port."""

    def __init__(self, *args: Any, member: str, **more: Any) -> None:
        super().__init__(*args, **more)
        self._member = member

    def connect(self) -> None:
        super().connect()
        assert isinstance(self.sock, ssl.SSLSocket)
        subject: Any = (self.sock.getpeercert() or {}).get("subject", ())
        unit = dict(pair for part in subject for pair in part).get("organizationalUnitName")
        if unit != AGENT:
            self.close()
            raise ssl.SSLError(f"the certificate does not belong to the agent of {self._member}")
