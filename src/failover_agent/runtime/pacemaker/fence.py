"""Fence a node at Pacemaker's request, with the same method and records as a claimant uses.

Pacemaker has quorum when it asks, so this node need not hold the lease. Before its promotion, the claimant
checks again that the old holder's instance is stopped (`runtime.fencing`).
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping

from failover_agent.core.model import Member, Unknown
from failover_agent.core.network.backoff import is_throttled
from failover_agent.errors import AgentError, FenceRefused
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Fence, Pacemaker
from failover_agent.runtime.fencing.fence import BY_OPERATOR
from failover_agent.runtime.fencing.records import FENCED, LIFTED, REQUESTED, FenceRecord, FenceRecords
from failover_agent.runtime.pacemaker.requests import DONE, FAILED, Answer

IT_RUNS = Answer(2)
POLL_S = 0.2
SILENT_POLL_S = 1.0  # while EC2 does not answer
ASK_AGAIN_S = 10.0
FENCE_S = 840.0  # EC2 can take minutes to stop an instance; below `stonith-timeout`
METHOD = "stop-instance"


class FenceForPacemaker:
    """Executes Pacemaker's fence actions. It has no state and no lock: its records are in DynamoDB.

    Each action blocks the request thread that received it. `Fencer`'s worker calls `is_acknowledged`.
    """

    def __init__(
        self,
        me: Member,
        others: Mapping[str, Member],
        fence: Fence,
        records: FenceRecords,
        *,
        pacemaker: Pacemaker,
        decides: Callable[[], bool],
        clock: Clock,
        journal: Journal,
    ) -> None:
        self._me = me
        self._others = others
        self._fence = fence
        self._records = records
        self._pacemaker = pacemaker
        self._decides = decides  # true while Pacemaker controls failover
        self._clock = clock
        self._journal = journal

    def status(self, name: str) -> Answer:
        """Report whether the node's instance is stopped or running."""
        member = self._others.get(name)
        if member is None:
            return self._unknown(name)
        off = self._fence.is_fenced(member.instance_id)
        if isinstance(off, Unknown):
            return Answer(FAILED, off.why)
        return DONE if off else IT_RUNS

    def monitor(self) -> Answer:
        """Check that EC2 responds, so that broken fencing is noticed before it is needed.

        It asks about this instance, because EC2 forgets a terminated one, which would fail every device.
        """
        seen = self._fence.is_fenced(self._me.instance_id)
        return Answer(FAILED, seen.why) if isinstance(seen, Unknown) else DONE

    def off(self, name: str) -> Answer:
        """Stop the node's instance and wait until EC2 shows it stopped."""
        member = self._others.get(name)
        if member is None:
            return self._unknown(name)

        until = self._clock.now() + FENCE_S
        requested_at = float("-inf")
        why = "not requested yet"
        while self._decides() and self._clock.now() < until:
            off = self._fence.is_fenced(member.instance_id)
            if off is True:
                self._record_fenced(member, was_requested=requested_at > float("-inf"))
                self._journal.event("fenced", node=name, instance=member.instance_id, by="Pacemaker")
                return DONE
            if isinstance(off, Unknown):
                if self.is_acknowledged(name):
                    return DONE  # or it would be stopped once EC2 is back, whatever its role by then
                why = off.why

            may_ask = off is False or is_throttled(off)  # only the confirmation needs a read
            if may_ask and self._clock.now() >= requested_at + ASK_AGAIN_S:
                requested_at = self._clock.now()
                try:
                    answer = self._ask(member)
                except AgentError as error:
                    return Answer(FAILED, str(error.args[0]))
                why = answer.why if answer else "requested but not yet confirmed"
            pause_s = SILENT_POLL_S if isinstance(off, Unknown) else POLL_S
            self._clock.wait(threading.Event(), pause_s)
        return Answer(FAILED, why if self._decides() else "the agents control failover now")

    def is_acknowledged(self, name: str) -> bool:
        """True if Pacemaker considers the node down, after a fence or an operator's confirmation."""
        return self._decides() and self._pacemaker.membership(name) == "off"

    def confirm(self, name: str) -> dict[str, object]:
        """Pass on an operator's confirmation that a node lost by Pacemaker is down. Raises AgentError."""
        membership = self._pacemaker.membership(name)
        if membership not in ("lost", "off"):
            why = membership.why if isinstance(membership, Unknown) else "the node is still online"
            raise FenceRefused.about(
                f"fence of {name}",
                value=f"local Pacemaker: {why}",
                expected="a Pacemaker with quorum that has lost the node",
                hint="`crm_mon -1` shows a lost node as UNCLEAN. Nothing was changed.",
            )

        if membership == "lost":
            self._pacemaker.confirm_off(name)
            self._journal.event("fenced", node=name, by=BY_OPERATOR)
        return {"ok": True, "node": name}

    def _record_fenced(self, member: Member, *, was_requested: bool) -> None:
        """Record the fence only if it was requested: an instance that an operator stopped stays stopped."""
        old = self._records.of(member.name, member.instance_id)
        was_requested_before = isinstance(old, FenceRecord) and old.state == REQUESTED
        if was_requested or was_requested_before:
            self._write_record(member, FENCED)

    def _ask(self, member: Member) -> Unknown | None:
        """Record how to undo the fence, then request it. Raises AgentError."""
        unsure = self._write_record(member, REQUESTED)
        if unsure is not None:
            return unsure
        crash_point("noted-before-ordered-fence")
        self._journal.event("fence", node=member.name, instance=member.instance_id, by="Pacemaker")
        return self._fence.fence(member.instance_id)

    def _unknown(self, name: str) -> Answer:
        if name == self._me.name:
            return Answer(FAILED, f"{name} cannot fence itself")
        return Answer(FAILED, f"there is no node {name!r}; the others are {', '.join(sorted(self._others))}")

    def _write_record(self, member: Member, state: str) -> Unknown | None:
        """Record the fence for a later unfence. Only missing undo data delays it, not a DynamoDB outage."""
        old = self._records.of(member.name, member.instance_id)
        kept = dict(old.before) if isinstance(old, FenceRecord) and old.state != LIFTED else {}
        before = kept or self._fence.undo_state(member.instance_id)
        if isinstance(before, Unknown):
            return before

        by = self._me.name
        wall = round(self._clock.wall())
        undone_by = tuple(sorted(before.items()))
        self._records.write(
            FenceRecord(member.name, member.instance_id, state, METHOD, by, 0, wall, undone_by)
        )
        return None
