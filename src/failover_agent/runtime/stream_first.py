"""Let a standby try streaming for a while before it restores the same WAL from the archive."""

from __future__ import annotations

FIRST_S = 15.0
# PostgreSQL retries at least this often while it is not streaming.
ASKS_AGAIN_S = 10.0


class StreamFirst:
    def __init__(self) -> None:
        self._since = float("-inf")  # when the current series of requests began
        self._requested_at = float("-inf")

    def lasts(self, now: float) -> bool:
        """True while streaming is still preferred. Call on each request for WAL that the primary has."""
        if now - self._requested_at > ASKS_AGAIN_S:
            self._since = now
        self._requested_at = now
        return now - self._since < FIRST_S
