"""Ends a session on the local server whose statement hangs."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

import psycopg

from primacy_base.common.progress import Activity, FrequentWakeups, guarded


class Stalled(psycopg.OperationalError):
    """The session was ended because it made no progress."""


def terminate(connection: psycopg.Connection[Any], backend: int) -> None:
    """End a session from another thread. The socket is shut too, as a hung backend may ignore the signal."""
    with contextlib.suppress(OSError):
        os.kill(backend, signal.SIGTERM)
    with (
        contextlib.suppress(OSError, psycopg.Error),
        socket.socket(fileno=os.dup(connection.fileno())) as same,
    ):
        same.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def ended_if_stalled(
    connection: psycopg.Connection[Any],
    work: str,
    stalled_s: float,
    blockers: Callable[[], Iterable[int]] = tuple,
) -> Iterator[None]:
    """End the session if neither its backend nor one of `blockers` computes or reads. Raises Stalled."""
    backend = connection.info.backend_pid

    def pids() -> list[int]:
        return [backend, *blockers()]

    end = partial(terminate, connection, backend)
    with guarded(Activity(pids), FrequentWakeups(pids), stalled_s=stalled_s, then=end) as has_stalled:
        try:
            yield
        except psycopg.Error as error:
            if has_stalled.is_set():
                raise Stalled(f"{work} made no progress for {stalled_s:g} s") from error
            raise
