"""Fence former holders that did not release the lease, before promotion (docs/concepts/fencing.md).

Each round starts one background pass: check, record, request, check again. `core.failover.fencing` decides
from the result whether PostgreSQL may be promoted.

Known race: EC2 may execute a request after this node has lost the lease or stopped waiting. That stops a node
unnecessarily, but never lets one write.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from dataclasses import replace

from failover_agent.core.failover.fencing import Fences, Fencing, still_open, waited_for
from failover_agent.core.model import Holder, Unknown
from failover_agent.core.network.backoff import is_throttled
from failover_agent.core.snapshot import HeldLease
from failover_agent.errors import AgentError, FencePending, FenceRefused, RightMissing
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Fence
from failover_agent.runtime.fencing.records import FENCED, LIFTED, REQUESTED, FenceRecord, FenceRecords
from failover_agent.runtime.lease.keeper import LeaseKeeper
from primacy_base.common.threads import Workers

ASK_AGAIN_S = 10.0  # before repeating a fence request that has had no visible effect
BY_OPERATOR = "a person's word"
PACEMAKER = "Pacemaker's word"


class NoFencing:
    """Null `ports.Fence`, used when no fencing method is configured."""

    def is_fenced(self, instance_id: str) -> bool | Unknown:
        return Unknown(f"no method is configured to fence {instance_id}")

    def undo_state(self, instance_id: str) -> Mapping[str, str] | Unknown:
        return Unknown(f"no method is configured to fence {instance_id}")

    def fence(self, instance_id: str) -> Unknown | None:
        raise _no_method(instance_id)

    def undo(self, instance_id: str, before: Mapping[str, str]) -> Unknown | None:  # noqa: ARG002  # unused
        raise _no_method(instance_id)


def _no_method(instance_id: str) -> FenceRefused:
    return FenceRefused.about(
        f"fence of {instance_id}",
        value="fencing.method is none",
        expected="stop-instance or isolate",
        hint="Set primacy_fencing in the inventory and run `primacy apply`.",
    )


class Fencer:
    """Owns `fences`: which former holders are fenced in this epoch, and why the others are not yet.

    The loop calls `begin` and `ensure`, one worker at a time runs a pass, and request threads call `confirm`,
    `waits_for` and `problems`. `_lock` guards `_at_work` and each replacement of `fences`, which is immutable
    and read without it. It is never held for a call to AWS.
    """

    def __init__(
        self,
        me: str,
        fencing: Fencing,
        fence: Fence,
        records: FenceRecords,
        *,
        keeper: LeaseKeeper,
        clock: Clock,
        workers: Workers,
        journal: Journal,
        is_acknowledged: Callable[[str], bool],
        closed: Callable[[], None],
    ) -> None:
        """`is_acknowledged` tells if Pacemaker considers a node down; `closed` runs after each fence."""
        self._is_acknowledged = is_acknowledged
        self._closed = closed
        self._me = me
        self._fencing = fencing
        self._fence = fence
        self._records = records
        self._keeper = keeper
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._lock = threading.Lock()
        self._at_work = False
        self._requested_at: dict[str, float] = {}
        self.fences = Fences()

    def begin(self, epoch: int) -> None:
        """Start a background pass over the nodes still to be fenced, unless one is running."""
        with self._lock:
            if self._at_work:
                return
            self._at_work = True
        self._record_state(epoch)
        self._workers.start("fence", lambda: self._pass(epoch))

    def _record_state(self, epoch: int) -> None:
        with self._lock:
            if self.fences.epoch != epoch:
                self.fences = Fences(epoch, since=self._clock.now())
                self._requested_at.clear()

    def _pass(self, epoch: int) -> None:
        try:
            held_lease = self._keeper.held_lease()
            if held_lease is None:
                return
            for holder in still_open(held_lease.item, self.fences):
                self._try(epoch, holder)
        finally:
            with self._lock:
                self._at_work = False

    def _try(self, epoch: int, holder: Holder) -> None:
        where = f"fencing {holder.name}"
        instance_id = holder.instance_id
        seen = self._fence.is_fenced(instance_id)
        if seen is False or is_throttled(seen):  # only the confirmation needs a read
            try:
                outcome = self._ask(epoch, holder)
            except AgentError as error:
                self._leave_open(instance_id, str(error.args[0]), refused=isinstance(error, FenceRefused))
                self._journal.problem(where, error)
                return
            seen = outcome if isinstance(outcome, Unknown) else self._fence.is_fenced(instance_id)

        if seen is True:
            self._journal.resolved(where)
            self._close(epoch, holder, self._fencing.method)
        elif isinstance(seen, Unknown) and self._is_acknowledged(holder.name):
            self._journal.resolved(where)
            self._close(epoch, holder, PACEMAKER)
        elif isinstance(seen, Unknown):
            # Without the IAM permission to check, waiting longer will never confirm the fence.
            self._leave_open(instance_id, seen.why, refused=isinstance(seen.cause, RightMissing))
            self._journal.problem(where, seen)
        elif instance_id not in self.fences.refused:
            self._leave_open(instance_id, "requested but not yet confirmed")

    def _ask(self, epoch: int, holder: Holder) -> Unknown | None:
        """Record how to undo the fence, recheck the lease, then request the fence. Raises AgentError."""
        instance_id = holder.instance_id
        now = self._clock.now()
        if now < self._requested_at.get(instance_id, float("-inf")) + ASK_AGAIN_S:
            return None

        before = self._fence.undo_state(instance_id)
        if isinstance(before, Unknown):
            return before
        unsure = self._keep(epoch, holder, before)
        if before and unsure is not None:
            return unsure  # never fence without a record of how to undo it

        crash_point("noted-before-fence")
        is_awaited = bool(self.waits_for(self._keeper.held_lease()))
        if not is_awaited or not self._keeper.holds(epoch):
            return Unknown("this node has lost the lease, or no longer waits for the fence")

        self._journal.event("fence", node=holder.name, instance=instance_id, method=self._fencing.method)
        self._requested_at[instance_id] = now
        return self._fence.fence(instance_id)

    def _keep(self, epoch: int, holder: Holder, before: Mapping[str, str]) -> Unknown | None:
        """Save the undo data. An earlier attempt's data wins: a partial fence hides the original state."""
        old = self._records.of(holder.name, holder.instance_id)
        if isinstance(old, Unknown):
            return old
        if old is not None and old.state != LIFTED:
            before = {**before, **dict(old.before)}
        kept = tuple(sorted(before.items()))
        return self._records.write(self._new_record(epoch, holder, REQUESTED, self._fencing.method, kept))

    def _new_record(
        self, epoch: int, holder: Holder, state: str, how: str, before: tuple[tuple[str, str], ...]
    ) -> FenceRecord:
        wall = round(self._clock.wall())
        return FenceRecord(holder.name, holder.instance_id, state, how, self._me, epoch, wall, before)

    def _leave_open(self, instance_id: str, why: str, *, refused: bool = False) -> None:
        with self._lock:
            reasons = {**dict(self.fences.why), instance_id: why}
            refusals = self.fences.refused
            if refused:
                refusals = refusals | {instance_id}
            self.fences = replace(self.fences, why=tuple(sorted(reasons.items())), refused=refusals)

    def _close(self, epoch: int, holder: Holder, how: str) -> None:
        crash_point("fenced-before-note")
        with self._lock:
            if self.fences.epoch == epoch:
                self.fences = replace(self.fences, closed=self.fences.closed | {holder.instance_id})

        self._keeper.mark_fenced(epoch, holder.instance_id)
        self._journal.event("fenced", node=holder.name, instance=holder.instance_id, by=how)
        self._journal.phase("fenced", epoch)
        self._closed()

        old = self._records.of(holder.name, holder.instance_id)
        kept = old.before if isinstance(old, FenceRecord) else ()
        if not isinstance(old, Unknown):  # never overwrite undo data that could not be read
            self._records.write(self._new_record(epoch, holder, FENCED, how, kept))

    def ensure(self, held_lease: HeldLease) -> None:
        """Make the final check before a promotion. Raises FencePending."""
        if waits := self.waits_for(held_lease):
            raise self._pending(waits)
        if not self._fencing.on:
            return

        for holder in still_open(held_lease.item, self.fences):
            why = self.fences.why_open(holder.instance_id)
            self._journal.event("fence-passed-over", node=holder.name, epoch=held_lease.epoch, why=why)
            self._keeper.mark_fenced(held_lease.epoch, holder.instance_id)

    def waits_for(self, held_lease: HeldLease | None) -> tuple[Holder, ...]:
        if held_lease is None:
            return ()
        return waited_for(self._fencing, held_lease.item, self.fences, self._clock.now())

    def confirm(self, name: str) -> dict[str, object]:
        """Accept an operator's confirmation that node `name` is down or isolated. Raises FenceRefused."""
        held_lease = self._keeper.held_lease()
        waits = still_open(held_lease.item, self.fences) if held_lease is not None else ()
        found = [holder for holder in waits if holder.name == name]
        if held_lease is None or not found:
            raise FenceRefused.about(
                f"fence of {name}",
                value=f"{self._me} is waiting to fence {', '.join(h.name for h in waits) or 'no node'}",
                expected="the lease holder, and a node that it is waiting to fence",
                hint="`primacy status` names both. Run the command on the node that holds the lease.",
            )

        self._record_state(held_lease.epoch)
        for holder in found:
            self._close(held_lease.epoch, holder, BY_OPERATOR)
        return {"ok": True, "node": name}

    def problems(self, held_lease: HeldLease | None) -> tuple[AgentError, ...]:
        waits = self.waits_for(held_lease)
        return (self._pending(waits),) if waits else ()

    def _pending(self, waits: tuple[Holder, ...]) -> FencePending:
        details = "; ".join(
            f"{h.name} ({h.instance_id}): {self.fences.why_open(h.instance_id)}" for h in waits
        )
        return FencePending.about(
            "promotion of this node",
            value=f"waiting for the fence of {details}",
            expected="EC2 to confirm the fence",
            hint="If you are certain that the instance is down, run"
            f" `primacy confirm-fenced {' or '.join(h.name for h in waits)} --node {self._me}`.",
        )
