"""Track fenced nodes and unfence them: on request, by policy, or when they are found running again.

A stopped instance is safe to start: it boots with its gate closed (G1), and only the agent starts PostgreSQL,
as a standby (N1). The state of an isolated instance cannot be checked. So `undo: automatic` applies only to
stopped instances, once there is a new primary. That primary need not be serving yet: in strict mode its
clients may be waiting for the fenced node.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from failover_agent.core.failover.fencing import Fencing
from failover_agent.core.model import Member, Unknown
from failover_agent.errors import AgentError, FenceRefused, NodeFenced
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Fence
from failover_agent.runtime.fencing.records import FENCED, LIFTED, REQUESTED, FenceRecord, FenceRecords
from failover_agent.runtime.lease.keeper import LeaseKeeper

POLL_S = 10.0
LATE_S = 900.0  # a request with no visible effect may still be executed within this time


class Unfencer:
    """Owns `fenced`, the list of fenced nodes as last read from DynamoDB.

    The router's thread calls `round`, and request threads call `unfence` and `problems`. There is no lock:
    `fenced` is only reported, no decision depends on it, and each poll replaces it.
    """

    def __init__(
        self,
        fencing: Fencing,
        fence: Fence,
        records: FenceRecords,
        *,
        instances: Mapping[str, str],
        keeper: LeaseKeeper,
        promoted: Callable[[], int],
        stranded: Callable[[], bool],
        clock: Clock,
        journal: Journal,
    ) -> None:
        """`instances` has the members' instance IDs; `promoted` returns this node's recorded epoch, or 0.

        `stranded` is true if no node can currently be promoted (`core.failover.pacemaker`).
        """
        self._fencing = fencing
        self._fence = fence
        self._records = records
        self._instances = instances
        self._keeper = keeper
        self._promoted = promoted
        self._stranded = stranded
        self._clock = clock
        self._journal = journal
        self._next_check_at = 0.0
        self.fenced: dict[str, FenceRecord] = {}  # by node, as last read

    def round(self) -> None:
        """Refresh the list of fenced nodes every few seconds and, on a new primary, end their fences."""
        now = self._clock.now()
        if not self._fencing.on or now < self._next_check_at:
            return
        self._next_check_at = now + POLL_S

        found = self._records.read()
        if isinstance(found, Unknown):
            return

        # A fenced instance that was replaced, or whose node was removed, does not come back.
        records = {name: record for name, record in found.items() if self._is_current(record)}
        subnets = {name: record for name, record in found.items() if self._outlasts_its_instance(record)}
        self.fenced = {name: record for name, record in (records | subnets).items() if record.state == FENCED}

        epoch = self._keeper.leading_epoch() or self._promoted()  # the term may have ended since the fence
        in_force = [record for record in records.values() if record.state != LIFTED]
        if epoch:
            for record in in_force:
                if self._keeper.holds(epoch):
                    self._end_fence(record)

        # Pacemaker may have stopped the only node that has every commit, which the other then waits for.
        # A claimant that fenced its own quorum away was stopped before it could confirm the fence.
        if self._stranded():
            for record in in_force:
                self._end_fence(record)

    def _is_current(self, record: FenceRecord) -> bool:
        return record.instance_id == self._instances.get(record.name)

    def _outlasts_its_instance(self, record: FenceRecord) -> bool:
        """True for a member's isolation: its subnet stays cut off, wherever a new instance runs."""
        has_cut_subnets = self._fencing.method == "isolate" and bool(record.before)
        return has_cut_subnets and record.state != LIFTED and record.name in self._instances

    def _end_fence(self, record: FenceRecord) -> None:
        """Update the record from EC2's state: running again, fenced late, or still fenced."""
        where = f"unfencing {record.name}"
        unsure = None
        try:
            fenced = self._fence.is_fenced(record.instance_id)
            may_unfence = fenced is True and self._fencing.undo == "automatic"
            if may_unfence:
                unsure = self._fence.undo(record.instance_id, dict(record.before))
        except AgentError as error:
            self._journal.problem(where, error)
            return

        if isinstance(fenced, Unknown) or isinstance(unsure, Unknown):
            self._journal.problem(where, unsure or fenced)
            return
        self._journal.resolved(where)

        if may_unfence:
            self._mark_lifted(record, "the policy")
        elif fenced and record.state == REQUESTED:
            self._records.write(replace(record, state=FENCED))
            self.fenced[record.name] = record
        elif not fenced and record.state == FENCED:
            self._mark_lifted(record, "somebody")
        elif not fenced and self._clock.wall() > record.at + LATE_S:
            self._mark_lifted(record, "time")

    def unfence(self, member: Member) -> dict[str, object]:
        """Unfence a node at an operator's request. Raises AgentError."""
        records = self._records.read()
        if isinstance(records, Unknown):
            raise _unsure(member, f"the fence record cannot be read from DynamoDB ({records.why})")
        record = records.get(member.name) or FenceRecord(member.name, member.instance_id, LIFTED)
        if not self._outlasts_its_instance(record):
            record = replace(record, instance_id=member.instance_id)  # the fenced one may have been replaced

        done = self._fence.undo(record.instance_id, dict(record.before))
        if isinstance(done, Unknown):
            raise _unsure(member, f"EC2 did not answer ({done.why})")
        self._mark_lifted(record, "a person")
        return {"ok": True, "node": member.name, "instance": record.instance_id}

    def _mark_lifted(self, record: FenceRecord, by: str) -> None:
        self._records.write(replace(record, state=LIFTED))
        self.fenced.pop(record.name, None)
        self._journal.event("unfenced", node=record.name, instance=record.instance_id, by=by)

    def _fenced_object(self, record: FenceRecord) -> str:
        if self._is_current(record):
            return f"node {record.name} ({record.instance_id})"
        return f"{', '.join(dict(record.before))} of {record.name}'s former instance {record.instance_id}"

    def problems(self) -> tuple[AgentError, ...]:
        return tuple(
            NodeFenced.about(
                self._fenced_object(record),
                value=f"fenced ({record.method}) by {record.by} in epoch {record.epoch}",
                expected="an active cluster member",
                hint=f"Find out why it failed, then run `primacy unfence {record.name}`.",
            )
            for record in tuple(self.fenced.values())
        )


def _unsure(member: Member, why: str) -> FenceRefused:
    return FenceRefused.about(
        f"unfencing of {member.name}",
        value=why,
        expected="an answer",
        hint="It may have succeeded. Run the command again, on another node if this one cannot reach AWS.",
    )
