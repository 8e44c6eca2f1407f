"""Track fenced nodes and unfence them: on request, by policy, or when they are found running again.

A stopped instance is safe to start: it boots with its gate closed (G1), and only the agent starts PostgreSQL,
as a standby (N1). The state of an isolated instance cannot be checked. So `undo: automatic` applies only to
stopped instances, once there is a new primary. That primary need not be serving yet: in strict mode its
clients may be waiting for the fenced node.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace

from failover_agent.core.failover.fencing import Fencing
from failover_agent.core.model import Member, Unknown
from failover_agent.errors import AgentError, FenceRefused, NodeFenced
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Fence
from failover_agent.runtime.fencing.records import ASKED, FENCED, LET_BACK, FenceRecord, FenceRecords
from failover_agent.runtime.lease.keeper import LeaseKeeper

LOOK_S = 10.0
LATE_S = 900.0  # a request with no visible effect may still be executed within this time


class Unfencer:
    def __init__(
        self,
        fencing: Fencing,
        fence: Fence,
        notes: FenceRecords,
        *,
        machines: Collection[str],
        keeper: LeaseKeeper,
        promoted: Callable[[], int],
        stranded: Callable[[], bool],
        clock: Clock,
        journal: Journal,
    ) -> None:
        """`machines` are the members' instance IDs; `promoted` returns this node's recorded epoch, or 0.

        `stranded` is true if no node can currently be promoted (`core.failover.pacemaker`).
        """
        self._fencing = fencing
        self._fence = fence
        self._notes = notes
        self._machines = machines
        self._keeper = keeper
        self._promoted = promoted
        self._stranded = stranded
        self._clock = clock
        self._journal = journal
        self._look_at = 0.0
        self.fenced: dict[str, FenceRecord] = {}  # by node, as last read

    def round(self) -> None:
        """Refresh the list of fenced nodes every few seconds and, on a new primary, end their fences."""
        now = self._clock.now()
        if not self._fencing.on or now < self._look_at:
            return
        self._look_at = now + LOOK_S
        found = self._notes.read()
        if isinstance(found, Unknown):
            return
        # A fenced instance that was replaced, or whose node was removed, does not come back.
        notes = {name: note for name, note in found.items() if note.instance_id in self._machines}
        self.fenced = {name: note for name, note in notes.items() if note.state == FENCED}
        epoch = self._keeper.leading_epoch() or self._promoted()  # the term may have ended since the fence
        for note in notes.values() if epoch else ():
            if note.state != LET_BACK and self._keeper.holds(epoch):
                self._end_fence(note)
        # Pacemaker may have stopped the only node that has every commit, which the other then waits for.
        # A claimant that fenced its own quorum away was stopped before it could confirm the fence.
        for note in notes.values() if self._stranded() else ():
            if note.state != LET_BACK:
                self._end_fence(note)

    def _end_fence(self, note: FenceRecord) -> None:
        """Update the record from EC2's state: running again, fenced late, or still fenced."""
        where = f"unfencing {note.name}"
        try:
            fenced = self._fence.is_fenced(note.instance_id)
            may_unfence = fenced is True and self._fencing.undo == "automatic"
            unsure = self._fence.undo(note.instance_id, dict(note.before)) if may_unfence else None
        except AgentError as error:
            self._journal.problem(where, error)
            return
        if isinstance(fenced, Unknown) or isinstance(unsure, Unknown):
            self._journal.problem(where, unsure or fenced)
            return
        self._journal.resolved(where)
        if may_unfence:
            self._let_back(note, "the policy")
        elif fenced and note.state == ASKED:
            self._notes.write(replace(note, state=FENCED))
            self.fenced[note.name] = note
        elif not fenced and (note.state == FENCED or self._clock.wall() > note.at + LATE_S):
            self._let_back(note, "somebody" if note.state == FENCED else "time")

    def unfence(self, member: Member) -> dict[str, object]:
        """Unfence a node at an operator's request. Raises AgentError."""
        notes = self._notes.read()
        if isinstance(notes, Unknown):
            raise _unsure(member, f"the fence record cannot be read from DynamoDB ({notes.why})")
        note = notes.get(member.name) or FenceRecord(member.name, member.instance_id, LET_BACK)
        note = replace(note, instance_id=member.instance_id)  # the fenced one may have been replaced
        done = self._fence.undo(note.instance_id, dict(note.before))
        if isinstance(done, Unknown):
            raise _unsure(member, f"EC2 did not answer ({done.why})")
        self._let_back(note, "a person")
        return {"ok": True, "node": member.name, "instance": note.instance_id}

    def _let_back(self, note: FenceRecord, by: str) -> None:
        self._notes.write(replace(note, state=LET_BACK))
        self.fenced.pop(note.name, None)
        self._journal.event("unfenced", node=note.name, instance=note.instance_id, by=by)

    def problems(self) -> tuple[AgentError, ...]:
        return tuple(
            NodeFenced.about(
                f"node {note.name} ({note.instance_id})",
                value=f"fenced ({note.method}) by {note.by} in epoch {note.epoch}",
                expected="an active cluster member",
                hint=f"Find out why it failed, then run `failoverctl unfence {note.name}`.",
            )
            for note in tuple(self.fenced.values())
        )


def _unsure(member: Member, why: str) -> FenceRefused:
    return FenceRefused.about(
        f"unfencing of {member.name}",
        value=why,
        expected="an answer",
        hint="It may have succeeded. Run the command again, on another node if this one cannot reach AWS.",
    )
