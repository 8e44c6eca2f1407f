"""Run one background job at a time, such as a clone, a rewind, initdb or a server start."""

from __future__ import annotations

import re
import threading
from collections.abc import Callable

from failover_agent.core.monitoring.work import Work
from failover_agent.errors import AgentError, NoRoomForClone
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Progress
from primacy_base.common.threads import Workers

REST_S = 1.0  # after a failed job, before the next may start
COOLDOWN_S = 30.0  # after releasing the lease because PostgreSQL failed here: other nodes go first
MEASURE_S = 30.0  # between two checks whether a clone fits: each lists all of the primary's files

_PERCENT = re.compile(r"(\d+)(?:\.\d+)? %")

Job = Callable[[Progress], None]


class Jobs:
    """The running job, and the pauses that follow a failure.

    Threads: the loop starts a job, which runs on a worker of its own. Any thread may call the queries.
    `_lock` makes a job's start and its end single steps, so that `done_since` misses none. The other fields
    are single values that the loop and the job set without it.
    """

    def __init__(self, workers: Workers, clock: Clock, journal: Journal, ended: Callable[[], None]) -> None:
        self._workers = workers
        self._clock = clock
        self._journal = journal
        self._when_ended = ended
        self._lock = threading.Lock()
        self._name = ""
        self._progress = ""
        self._began_at = 0.0
        self._ended = 0  # number of finished jobs
        self._last = ""  # the job that finished last
        self._rest_until = 0.0
        self._cooldown_until = 0.0
        self._no_room: tuple[float, NoRoomForClone] | None = None  # when the last clone did not fit
        self.failed_starts = 0  # consecutive failures to start as primary or to promote
        self.promotion_from = (0, 0)  # as in `Snapshot`
        self.permit_from = ""  # the holder that granted this node's rejoin permit (N5)
        self.awaits_holders_wal = False  # it is rewound, and starts as a standby of the lease holder

    def running(self) -> str:
        """Return the running job's name, or "" if idle."""
        return self._name

    def doing(self) -> str:
        """Return the running job's name with any progress, such as `clone 42 %`, or "" if idle."""
        return self._progress if self._progress.startswith(self._name) else self._name

    def work(self) -> Work | None:
        """Return the running job for the status. Its progress text has a step, a percentage or both."""
        with self._lock:
            name = self._name
            text = self._progress
            elapsed_s = self._clock.now() - self._began_at
        if not name:
            return None

        percent = _PERCENT.search(text)
        step = _PERCENT.sub("", text).removeprefix(name).strip(": ")
        return Work(name, elapsed_s, step, int(percent.group(1)) if percent else None)

    def mark(self) -> int:
        """Return a marker for `done_since`."""
        return self._ended

    def done_since(self, mark: int) -> str:
        """Return the running job, or one that finished since `mark` and may have made observations stale.

        Otherwise initdb could finish between two observations, which would show no data and no job.
        """
        with self._lock:
            running = self.doing()
            if running:
                return running
            return self._last if self._ended != mark else ""

    def resting(self) -> bool:
        return self._clock.now() < self._rest_until

    def begin_backoff(self) -> None:
        self._rest_until = self._clock.now() + REST_S

    def no_room(self, within_s: float = 3 * MEASURE_S) -> NoRoomForClone | None:
        """Return why the last clone did not start, if that was recently: it may no longer be needed."""
        last = self._no_room
        if last is None:
            return None

        failed_at, error = last
        return error if self._clock.now() < failed_at + within_s else None

    def clear_no_room(self) -> None:
        self._no_room = None
        self._journal.resolved("clone")

    def give_up(self) -> None:
        """Start the cooldown after repeated PostgreSQL failures: this node ranks last meanwhile."""
        self.failed_starts = 0
        self.begin_cooldown()
        self.begin_backoff()

    def begin_cooldown(self) -> None:
        self._cooldown_until = self._clock.now() + COOLDOWN_S

    def in_cooldown(self) -> bool:
        return self._clock.now() < self._cooldown_until

    def start(self, name: str, job: Job) -> bool:
        """Start `job` unless one is running. A failure is logged, and delays the next job."""
        with self._lock:
            if self._name:
                return False
            self._began_at = self._clock.now()
            self._name = name
            self._progress = ""

        self._journal.event("job", name=name, step="begins")
        self._workers.start(f"job-{name}", lambda: self._run(name, job))
        return True

    def _run(self, name: str, job: Job) -> None:
        try:
            job(self._set_progress)
            self._journal.event("job", name=name, step="done")
            self._journal.resolved(name)
        except AgentError as error:
            if isinstance(error, NoRoomForClone):
                self._no_room = (self._clock.now(), error)
            self._journal.problem(name, error)
            self.begin_backoff()
        except BaseException:  # a bug: the thread's hook logs it, and the delay prevents a tight loop
            self.begin_backoff()
            raise
        finally:
            with self._lock:
                self._name = ""
                self._progress = ""
                self.permit_from = ""
                self.awaits_holders_wal = False
                self._ended += 1
                self._last = name
            self._when_ended()

    def _set_progress(self, progress: str) -> None:
        self._progress = progress
