"""Runs one statement in a new session, with libpq's non-blocking calls.

Invariant: no method blocks for longer than its timeout, whatever the server does.
"""

from __future__ import annotations

import select

import psycopg
from psycopg import pq

_FAILED = (pq.ExecStatus.FATAL_ERROR, pq.ExecStatus.BAD_RESPONSE)


class Attempt:
    def __init__(self, conninfo: str, statement: str, started: float) -> None:
        self.started = started
        self.words = ""  # the error message from the server or libpq
        self._statement = statement.encode()
        self._connection = pq.PGconn.connect_start(conninfo.encode())
        self._connected = False
        self._awaited = select.POLLOUT  # what libpq wants the socket to be ready for

    def has_ended(self, within_s: float) -> bool:
        """Advance as far as the server allows. True when done; `words` is empty on success."""
        try:
            while self._connection.status != pq.ConnStatus.BAD:
                ready = select.poll()
                ready.register(self._connection.socket, self._awaited)
                if not ready.poll(1000 * within_s):
                    return False
                if self._answered() if self._connected else self._refused():
                    return True
            self.words = self._connection.get_error_message()
        except psycopg.Error as error:  # the session was terminated
            self.words = str(error)
        return True

    def end(self) -> None:
        self._connection.finish()

    def _refused(self) -> bool:
        """Advance the connection by one step. True if it failed."""
        match self._connection.connect_poll():
            case pq.PollingStatus.FAILED:
                self.words = self._connection.get_error_message()
                return True
            case pq.PollingStatus.OK:
                self._connected = True
                self._connection.send_query(self._statement)
                self._awaited = select.POLLIN
            case status:
                self._awaited = select.POLLOUT if status == pq.PollingStatus.WRITING else select.POLLIN
        return False

    def _answered(self) -> bool:
        """Consume the available input. True if the response is complete."""
        self._connection.consume_input()
        while not self._connection.is_busy():
            result = self._connection.get_result()
            if result is None:
                return True
            if result.status in _FAILED:
                self.words = result.get_error_message()
        return False
