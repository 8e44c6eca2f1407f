"""The waits of a change of primary that grow with the data: replay, slots, checkpoint and promotion.

A request must be answered in time, so a wait that outlasts it ends with `StillWaiting`, and the client
continues (`primacy.node.primary_change`). If the client is gone before the handover, nothing is changed.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from dataclasses import asdict

from failover_agent.core.failover.foresight import Backlog
from failover_agent.core.model import NodeReport
from failover_agent.core.monitoring.work import Work
from failover_agent.errors import AgentError, PeerRefused, StillWaiting
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.pending import CheckpointRun, SlotWait
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.work import LongWork
from primacy_base.common.progress import Watch
from primacy_base.common.units import duration, size

# Limits of one request, which is not answered after its client's timeout. IN_ALL_S is the default.
BEFORE_HANDOVER_S = 50.0
IN_ALL_S = 95.0
RETRY_S = 2.0
ARCHIVE_POLL_S = 0.2
SHORT_CHECKPOINT_S = 10.0  # after a longer one, too many buffers are dirty again
SHORTER = 0.75  # checkpoints are repeated while each takes at most this share of the one before
CHECKPOINT_LASTS_S = 60.0  # for the client to come back, and for the target to replay again
SLOTS_STALLED_S = 45.0  # a consumer may confirm only every 10 s, and PostgreSQL needs several confirmations

Sighting = tuple[bool, Work | None]  # whether the new primary serves, and what it is busy with


class LongWaits:
    """The waits of one request.

    Its word `answer_within_s` says how soon the client wants to show news. `since_epoch` marks a repeated
    request, which must not move a primary that has taken over meanwhile. `skips_slots` ends the wait for
    failover slots, which a client that cannot continue is spared.
    """

    def __init__(self, call: CommandContext) -> None:
        self._context = call.context
        self._clock = call.context.ports.clock
        self._began = self._clock.now()
        within_s = call.request.words.get("answer_within_s")
        self._within_s = float(within_s) if isinstance(within_s, int | float) else IN_ALL_S
        self._since_epoch = call.request.words.get("since_epoch")
        self._epoch = _epoch_held(call.context)
        self._has_waited = self._since_epoch is not None
        self._waits_for_slots = within_s is not None and not call.request.words.get("skips_slots")
        if not self._has_waited:  # now, because this request may end before it gets to the slots
            call.context.pending.slot_wait = None

    def _left_before_handover_s(self) -> float:
        return self._began + min(self._within_s, BEFORE_HANDOVER_S) - self._clock.now()

    def require_same_primary(self) -> None:
        """Raise PeerRefused if the lease has moved since the client's first request."""
        if _epoch_held(self._context) != (self._since_epoch or self._epoch):
            raise PeerRefused(
                "the primary has changed while the switchover was waiting",
                hint="The command has changed nothing. Check `primacy status`.",
            )

    def for_replay(self, measure: Callable[[], tuple[str, Backlog]], better: Callable[[], str]) -> None:
        """Return once the target's backlog is short. `better` names a standby that could take over now."""
        while True:
            target, backlog = self._measure(measure)
            if backlog.is_short:
                return
            self._has_waited = True
            if self._left_before_handover_s() <= 0:
                break

        why = f"{target} has {backlog.describe()}"
        hint = "Nothing was changed. Run the command again when `primacy status` shows little replay lag."
        if other := better():
            why += f"; {other} could take over at once"
            hint = f"Nothing was changed. Run `primacy switchover --to {other}`."
        raise StillWaiting.of(
            why, hint, {"step": "replay", "epoch": self._epoch, "left_bytes": backlog.bytes}
        )

    def _measure(self, measure: Callable[[], tuple[str, Backlog]]) -> tuple[str, Backlog]:
        """Measure once. A refusal does not end a wait that has begun: a busy standby may answer late."""
        self.require_same_primary()
        try:
            return measure()
        except AgentError as error:
            if not self._has_waited:
                raise
            self._clock.wait(threading.Event(), RETRY_S)
            progress = {"step": "replay", "epoch": self._epoch, "left_bytes": None}
            raise StillWaiting.of(error.args[0], error.hint, progress) from error

    def for_slots(self, measure: Callable[[], tuple[str, int] | None]) -> None:
        """Return once the failover slots are ready, or no longer get closer to that.

        `measure` returns what is awaited and the bytes that are left, or None.
        """
        pending = self._context.pending
        wait = pending.slot_wait or SlotWait(self._clock.now())
        pending.slot_wait = wait

        while (awaited := measure()) and self._waits_for_slots:
            why, left_bytes = awaited
            if 0 < left_bytes < wait.least_bytes:  # 0: nothing to measure, as before a copy has begun
                wait.least_bytes = left_bytes
                wait.advanced_at = self._clock.now()
            if self._clock.now() >= wait.advanced_at + SLOTS_STALLED_S:
                return
            if self._left_before_handover_s() <= 0:
                hint = "Nothing was changed. Run the command again."
                raise StillWaiting.of(why, hint, {"step": "slots", "epoch": self._epoch})
            self._clock.wait(threading.Event(), RETRY_S)
            self.require_same_primary()

    def for_checkpoint(self, *, stops_cleanly: bool) -> None:
        """Checkpoint while clients are served, to shorten the shutdown; or join the one that is under way."""
        context = self._context
        run = context.pending.checkpoint
        if run is None or (run.done.is_set() and self._clock.now() > run.ended_at + CHECKPOINT_LASTS_S):
            run = CheckpointRun(self._clock.now())
            context.pending.checkpoint = run
            context.workers.start("checkpoint", lambda: _checkpoint(context, run, stops_cleanly))

        if not self._clock.wait(run.done, max(self._left_before_handover_s(), 1.0)):
            elapsed_s = self._clock.now() - run.began_at
            raise StillWaiting.of(
                f"{context.me} has been writing a checkpoint for {duration(elapsed_s)}",
                "Nothing was changed. Run the command again: it waits for the same checkpoint.",
                {"step": "checkpoint", "epoch": self._epoch},
            )
        if run.error is not None:
            context.pending.checkpoint = None
            raise run.error

    def for_archive(self, is_over: Callable[[], bool], work: Callable[[], Work | None], term: int) -> None:
        """Return once the replay of the partner's archive is over. That ends by itself if it stalls."""
        while not is_over():
            busy = work()
            answer_at = self._began + (min(self._within_s, IN_ALL_S) if busy else BEFORE_HANDOVER_S)
            if self._clock.now() >= answer_at:
                left = f", {size(busy.left_bytes)} of WAL left" if busy and busy.left_bytes else ""
                raise StillWaiting.of(
                    f"{self._context.me} is detaching: replay of the partner's archive{left}",
                    "No node is promoted yet. Run the command again.",
                    {"step": "archive", "epoch": self._epoch, "term": term},
                )
            self._clock.wait(threading.Event(), ARCHIVE_POLL_S)

    def for_promotion(
        self,
        name: str,
        sight: Callable[[], Sighting],
        result: Callable[[], Mapping[str, object]],
        *,
        stalled_s: float,
        every_s: float,
    ) -> bool:
        """True once `name` serves; False after `stalled_s` without work. Its agent ends work that hangs.

        `result` is what the command would return so far, for the client to complete.
        """
        clock = self._clock
        answer_at = min(clock.now() + self._within_s, self._began + IN_ALL_S)
        busy_at = clock.now()
        watch = Watch(lambda: busy_at, stalled_s=stalled_s, now=clock.now)

        while watch.left_s() > 0:
            serves, work = sight()
            if serves:
                return True
            if work is not None:
                busy_at = clock.now()
                if busy_at >= answer_at:
                    raise _still_promoting(name, work, result())
            clock.wait(threading.Event(), every_s)
        return False


def _epoch_held(context: AgentContext) -> int:
    held_lease = context.keeper.held_lease()
    return held_lease.epoch if held_lease else 0


def _checkpoint(context: AgentContext, run: CheckpointRun, stops_cleanly: bool) -> None:
    clock = context.ports.clock
    postgres = context.ports.postgres
    last_s = float("inf")
    try:
        while True:
            began = clock.now()
            if stops_cleanly:
                postgres.checkpoint()
            else:
                postgres.checkpoint_before_stop(archives=not context.settings.archive_accepts_repeats)

            took_s = clock.now() - began
            if not SHORT_CHECKPOINT_S < took_s <= SHORTER * last_s:
                break
            last_s = took_s
    except AgentError as error:
        run.error = error
    finally:
        run.ended_at = clock.now()
        run.done.set()


def _still_promoting(name: str, work: Work, result: Mapping[str, object]) -> StillWaiting:
    left = f", {size(work.left_bytes)} of WAL left" if work.left_bytes else ""
    return StillWaiting.of(
        f"{name} is taking over: {work.name}{left}",
        "It continues without this command. Follow it with `primacy status --watch`.",
        {"step": "promotion", "work": asdict(work), "result": dict(result)},
    )


def work_of_holder(report: NodeReport | None) -> Work | None:
    return report.work if report is not None and report.holds_lease else None


def work_of_own_holder(context: AgentContext) -> Work | None:
    """Return the long work of this cluster's lease holder, which may be this node."""
    if context.keeper.held_lease() is not None:
        return LongWork(context).current(context.observe())
    return next(filter(None, (work_of_holder(peer.report) for peer in context.peer_reports())), None)
