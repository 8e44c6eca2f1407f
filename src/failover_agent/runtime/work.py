"""Describe this node's long work for its report: a job, PostgreSQL's own work, or replay."""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.facts.node import REPLAY_FIRST_BYTES
from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.core.monitoring.work import Work
from failover_agent.runtime.context import AgentContext


class LongWork:
    """Owns the time since which a standby has had a backlog and no primary to stream from.

    Any thread may call `current`. There is no lock: if two race, either time will do.
    """

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._replays_since: float | None = None

    def current(self, server: Server | Unknown) -> Work | None:
        """Return the running job with the figures of the server's work, or either alone."""
        replay = self._replay(server)
        in_server = (
            self._context.ports.postgres.current_work() or self._context.archive_replay.work() or replay
        )
        job = self._context.jobs.work()
        if job is None or in_server is None:
            return job or in_server
        return replace(job, step=in_server.name, percent=None, left_bytes=in_server.left_bytes)

    def _replay(self, server: Server | Unknown) -> Work | None:
        if isinstance(server, Unknown):
            return None

        left_bytes = server.received_lsn - server.replayed_lsn
        replays = server.state is ServerState.STANDBY and not server.replay_waits and not server.held
        if not replays or server.streaming or left_bytes <= REPLAY_FIRST_BYTES:
            self._replays_since = None
            return None

        now = self._context.ports.clock.now()
        since = self._replays_since or now
        self._replays_since = since
        return Work("replay", now - since, left_bytes=left_bytes)
