"""Puts a hard time limit on a call, whatever hangs inside it.

Socket timeouts are not enough: name resolution has none, a connection is tried once per address, and a read
timeout restarts with every read. So the call runs on a worker thread. It is abandoned, not stopped, and may
still take effect, which is what `Unknown` means.
"""

from __future__ import annotations

import queue
import threading
from collections import deque
from collections.abc import Callable
from typing import Any, Generic, TypeVar

T = TypeVar("T")

IDLE_S = 5.0  # a worker exits after being idle for this long


class CallTimedOut(Exception):
    """The call timed out, and may still take effect."""


class _Job(Generic[T]):
    def __init__(self, call: Callable[[], T]) -> None:
        self._call = call
        self._done = threading.Event()
        self._result: T | None = None
        self._error: BaseException | None = None
        self._abandoned = False

    def run(self) -> None:
        if self._abandoned:  # the caller has given up, so do not start the call
            return
        try:
            self._result = self._call()
        except BaseException as error:  # re-raised in the calling thread
            self._error = error

    def mark_done(self) -> None:
        self._done.set()

    def result(self, timeout_s: float) -> T:
        if not self._done.wait(timeout_s):
            self._abandoned = True
            raise CallTimedOut(f"no answer within {timeout_s:g} s")
        if self._error is not None:
            raise self._error
        return self._result  # type: ignore[return-value]  # set whenever there is no error


class TimeoutPool:
    """A pool of up to `most` worker threads for one kind of call. A hung worker is replaced.

    The most recently used worker gets the next call, so that surplus workers can exit.
    """

    def __init__(self, name: str, *, most: int = 16) -> None:
        self._name = name
        self.most = most
        self._lock = threading.Lock()
        self._workers = 0
        self._idle: list[queue.SimpleQueue[_Job[Any]]] = []  # the inbox of each idle worker
        self._waiting: deque[_Job[Any]] = deque()

    def call(self, what: Callable[[], T], timeout_s: float) -> T:
        """Return the result of `what` or raise its exception. Raises CallTimedOut after `timeout_s`."""
        job = _Job(what)
        with self._lock:
            if self._idle:
                self._idle.pop().put(job)
            elif self._workers < self.most:
                name = f"{self._name}-{self._workers + 1}"
                threading.Thread(target=self._work, args=(job,), name=name, daemon=True).start()
                self._workers += 1
            else:
                self._waiting.append(job)
        return job.result(timeout_s)

    def _work(self, job: _Job[Any] | None) -> None:
        calls: queue.SimpleQueue[_Job[Any]] = queue.SimpleQueue()
        while job is not None:
            job.run()
            with self._lock:
                following = self._waiting.popleft() if self._waiting else None
                if following is None:
                    self._idle.append(calls)
            job.mark_done()  # last, so that an immediate next call finds this worker idle
            job = following or self._next(calls)

    def _next(self, calls: queue.SimpleQueue[_Job[Any]]) -> _Job[Any] | None:
        """Wait for the next job. Returns None after IDLE_S, when the worker has left the pool."""
        try:
            return calls.get(timeout=IDLE_S)
        except queue.Empty:
            with self._lock:
                if calls not in self._idle:  # a job is being handed over right now
                    return calls.get()
                self._idle.remove(calls)
                self._workers -= 1
                return None
