"""Checks of the other nodes: their agents, their clocks, and replication logins."""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Callable
from pathlib import Path

from failover_agent.adapters.http.peers import client_context
from failover_agent.adapters.postgres.access.logins import prove_login
from failover_agent.adapters.postgres.data_dir.tablespaces import of_member, refuse_missing
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER
from failover_agent.config import Config
from failover_agent.core.monitoring import diagnostics
from failover_agent.core.monitoring.diagnostics import Errors
from failover_agent.errors import (
    AgentError,
    CertificateUnfit,
    PeerSilent,
    PostgresFailed,
    TablespaceFolderMissing,
)
from failover_agent.plans import others, postgres_plan
from primacy.common.threads import Threads
from primacy.node.ctl.doctor.checks import Finding
from primacy.node.ctl.doctor.inspect_host import PeerProbe, greet

ANSWER_TIMEOUT_S = 5.0


class PeerChecks:
    def __init__(self, config: Config) -> None:
        self._config = config
        self._others = others(config)  # a replica may be off, and checks its own way to these
        self._lock = threading.Lock()
        self._greetings: dict[str, PeerProbe | AgentError] | None = None

    def answer(self) -> Finding:
        """Check that every other agent responds over mTLS under its expected name."""
        said = self._greeted()
        found = ", ".join(f"{n} {g.report.version}" for n, g in said.items() if isinstance(g, PeerProbe))
        silent = tuple(g for g in said.values() if isinstance(g, AgentError))
        return Finding(f"{found} answer" if found else "there are none" if not said else "", silent)

    def clocks(self, store_ahead_s: Callable[[], float]) -> Finding:
        """Compare this node's clock with DynamoDB's and with that of every reachable agent."""
        node, offsets = self._config.node, {}
        with contextlib.suppress(AgentError):  # the `store` check reports it
            offsets["the store"] = store_ahead_s()
        offsets |= {n: g.clock_ahead_s for n, g in self._greeted().items() if isinstance(g, PeerProbe)}
        errors = [
            error for there, ahead in offsets.items() for error in diagnostics.clocks(node, there, ahead)
        ]
        shown = ", ".join(f"{there} {ahead:+.1f} s" for there, ahead in offsets.items())
        return Finding(f"ahead of here: {shown}" if shown else "nobody to compare with", tuple(errors))

    def interfaces(self) -> dict[str, str]:
        """Return each member's network interface ID by name; empty if any member is unreachable."""
        said = self._greeted()
        if any(isinstance(greeting, AgentError) for greeting in said.values()):
            return {}
        theirs = {n: g.report.interface_id for n, g in said.items() if isinstance(g, PeerProbe)}
        return {self._config.node: self._config.instance.interface_id, **theirs}

    def logins(self) -> Finding:
        """Check that the replication and rewind roles can log in to every other node, as a standby does."""
        plan = postgres_plan(self._config)
        pairs = [(other.name, role) for other in self._others for role in (REPLICATOR, REWINDER)]
        errors: list[AgentError] = []

        def login(upstream: str, role: str) -> None:
            try:
                prove_login(plan, upstream, role)
            except AgentError as error:
                errors.append(error)

        Threads().all([functools.partial(login, *pair) for pair in pairs])
        return Finding(", ".join(f"{role} at {name}" for name, role in pairs), _sorted(errors))

    def tablespaces(self) -> Finding:
        """Check that every other node's tablespace has a directory here. `logins` reports failed logins."""
        plan, found = postgres_plan(self._config), set[Path]()
        for other in self._others:
            with contextlib.suppress(PostgresFailed):
                found |= set(of_member(plan, other.name))
        errors: list[AgentError] = []
        for location in sorted(found):
            try:
                refuse_missing(plan, (location,))
            except TablespaceFolderMissing as missing:
                errors.append(missing)
        return Finding(", ".join(map(str, sorted(found))) or "none", tuple(errors))

    def _greeted(self) -> dict[str, PeerProbe | AgentError]:
        """Contact the other agents, once for all checks."""
        with self._lock:
            if self._greetings is None:
                found: dict[str, PeerProbe | AgentError] = {}
                Threads().all(
                    [functools.partial(self._greet, number, found) for number in range(len(self._others))]
                )
                self._greetings = dict(sorted(found.items()))
            return self._greetings

    def _greet(self, number: int, into: dict[str, PeerProbe | AgentError]) -> None:
        other, tls = self._others[number], self._config.tls
        try:
            context = client_context(tls.ca, tls.cert, tls.key)
        except OSError as error:  # includes ssl.SSLError; the `certificate` check reports the details
            into[other.name] = CertificateUnfit.about(
                f"certificate {tls.cert}",
                value=f"cannot be used: {error}",
                expected="a certificate from this cluster's CA, with its key",
                hint="Run playbooks/site.yml.",
            )
            return
        try:
            into[other.name] = greet(other, self._config.peers.port, context, ANSWER_TIMEOUT_S)
        except PeerSilent as silent:
            into[other.name] = silent


def _sorted(errors: list[AgentError]) -> Errors:
    return tuple(sorted(errors, key=lambda error: error.object))
