"""Fences a node because Pacemaker asks for it: by the method, and with the notes, of a claimant.

Pacemaker has quorum when it asks, so this node need not hold the lease. The old holder's claimant looks again
whether the machine is off before it is promoted (`runtime.fencing`).
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping

from failover_agent.core.model import Member, Unknown
from failover_agent.errors import AgentError, FenceRefused
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Fence, Pacemaker
from failover_agent.runtime.fencing.fence import A_PERSON
from failover_agent.runtime.fencing.records import ASKED, FENCED, LET_BACK, FenceNote, FenceNotes
from failover_agent.runtime.journal import Journal
from failover_agent.runtime.pacemaker.requests import DONE, FAILED, Answer

IT_RUNS = Answer(2)
LOOK_S = 0.2
SILENT_LOOK_S = 1.0  # while EC2 does not answer
ASK_AGAIN_S = 10.0
FENCE_S = 840.0  # EC2 may take minutes for a stop; below `stonith-timeout`
METHOD = "stop-instance"


class FenceForPacemaker:
    def __init__(
        self,
        me: Member,
        others: Mapping[str, Member],
        fence: Fence,
        notes: FenceNotes,
        *,
        pacemaker: Pacemaker,
        decides: Callable[[], bool],
        clock: Clock,
        journal: Journal,
    ) -> None:
        self._me = me
        self._others = others
        self._fence = fence
        self._notes = notes
        self._pacemaker = pacemaker
        self._decides = decides  # whether Pacemaker still does
        self._clock = clock
        self._journal = journal

    def status(self, name: str) -> Answer:
        """Whether the node's machine is off, or runs."""
        member = self._others.get(name)
        if member is None:
            return self._unknown(name)
        off = self._fence.is_fenced(member.instance_id)
        if isinstance(off, Unknown):
            return Answer(FAILED, off.why)
        return DONE if off else IT_RUNS

    def monitor(self) -> Answer:
        """Whether EC2 answers at all: a fence that cannot work is to be known before it is needed."""
        for member in self._others.values():
            seen = self._fence.is_fenced(member.instance_id)
            if isinstance(seen, Unknown):
                return Answer(FAILED, seen.why)
        return DONE

    def off(self, name: str) -> Answer:
        """Stop the node's machine, and see that it is off."""
        member = self._others.get(name)
        if member is None:
            return self._unknown(name)
        until, asked_at, why = self._clock.now() + FENCE_S, float("-inf"), "not asked for yet"
        while self._decides() and self._clock.now() < until:
            off = self._fence.is_fenced(member.instance_id)
            if off is True:
                self._done(member, asked=asked_at > float("-inf"))
                self._journal.event("fenced", node=name, instance=member.instance_id, by="Pacemaker")
                return DONE
            if isinstance(off, Unknown):
                if self.is_acknowledged(name):
                    return DONE  # else it would be stopped when EC2 is back, whatever it is by then
                why = off.why
            elif self._clock.now() >= asked_at + ASK_AGAIN_S:
                asked_at = self._clock.now()
                try:
                    answer = self._ask(member)
                except AgentError as error:
                    return Answer(FAILED, str(error.args[0]))
                why = answer.why if answer else "asked for, not seen to be done yet"
            self._clock.wait(threading.Event(), SILENT_LOOK_S if isinstance(off, Unknown) else LOOK_S)
        return Answer(FAILED, why if self._decides() else "the agents decide by now")

    def is_acknowledged(self, name: str) -> bool:
        """Whether Pacemaker has ceased to wait for the node: it saw the fence, or has a person's word."""
        return self._decides() and self._pacemaker.standing(name) == "off"

    def confirm(self, name: str) -> dict[str, object]:
        """A person says that a node which Pacemaker has lost runs no more. Raises AgentError."""
        standing = self._pacemaker.standing(name)
        if standing not in ("lost", "off"):
            why = standing.why if isinstance(standing, Unknown) else "it hears that node"
            raise FenceRefused.about(
                f"fence of {name}",
                value=f"Pacemaker here: {why}",
                expected="a Pacemaker with quorum that has lost the node",
                hint="`crm_mon -1` shows a lost node as UNCLEAN. Nothing was changed.",
            )
        if standing == "lost":
            self._pacemaker.confirm_off(name)
            self._journal.event("fenced", node=name, by=A_PERSON)
        return {"ok": True, "node": name}

    def _done(self, member: Member, *, asked: bool) -> None:
        """Noted where it was asked for: a machine that a person stopped is not started again."""
        old = self._notes.of(member.name, member.instance_id)
        if asked or (isinstance(old, FenceNote) and old.state == ASKED):
            self._note(member, FENCED)

    def _ask(self, member: Member) -> Unknown | None:
        """Note what undoes it, then ask. Raises AgentError."""
        unsure = self._note(member, ASKED)
        if unsure is not None:
            return unsure
        crash_point("noted-before-ordered-fence")
        self._journal.event("fence", node=member.name, instance=member.instance_id, by="Pacemaker")
        return self._fence.fence(member.instance_id)

    def _unknown(self, name: str) -> Answer:
        if name == self._me.name:
            return Answer(FAILED, f"{name} does not fence itself")
        return Answer(FAILED, f"there is no node {name!r}; the others are {', '.join(sorted(self._others))}")

    def _note(self, member: Member, state: str) -> Unknown | None:
        """For whoever lets the machine back. A fence does not wait for the store, only for what undoes it."""
        old = self._notes.of(member.name, member.instance_id)
        kept = dict(old.before) if isinstance(old, FenceNote) and old.state != LET_BACK else {}
        before = kept or self._fence.before(member.instance_id)
        if isinstance(before, Unknown):
            return before
        by, wall = self._me.name, round(self._clock.wall())
        undone_by = tuple(sorted(before.items()))
        self._notes.write(FenceNote(member.name, member.instance_id, state, METHOD, by, 0, wall, undone_by))
        return None
