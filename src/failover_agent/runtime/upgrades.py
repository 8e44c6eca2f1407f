"""Persist this node's part in a major upgrade across crashes, and notice when it fails or ends (U1)."""

from __future__ import annotations

import math
import threading
from typing import Any

from failover_agent.core.facts import upgrading as upgrade_facts
from failover_agent.core.facts.node import i_am_a_standby, i_stream
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.snapshot import Snapshot
from failover_agent.core.upgrade.upgrading import Upgrading
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.json_values import decode, encode
from failover_agent.ports import Clock, MajorUpgrade, StateFiles

STATE_FILE = "upgrading"
SAVING = "saving the state of the upgrade"


class Upgrades:
    """This node's part in the latest major upgrade, and the times of its steps.

    Threads: the loop, the upgrade's jobs and operators' requests all change `part`. `_lock` guards each
    change together with its state file. Any thread may read `part`, which is replaced as a whole.
    """

    def __init__(
        self, me: str, port: MajorUpgrade | None, state_files: StateFiles, clock: Clock, journal: Journal
    ) -> None:
        self._port = port
        self._state_files = state_files
        self._clock = clock
        self._journal = journal
        self._lock = threading.RLock()
        found = state_files.load(STATE_FILE)
        self.part = _after_a_restart(me, decode(Upgrading, found)) if found else None  # finished or not
        self._taken_at = clock.now()  # when this attempt began
        self._step_at = self._taken_at  # when its current step began
        self._was_committed = False
        self.switched_at = -math.inf  # when this run last asked for the new version's files

    def is_open(self) -> bool:
        return self.part is not None and not self.part.is_over

    def take(self, part: Upgrading) -> None:
        """Save this node's part in a new attempt. Raises AgentError."""
        with self._lock:
            self._save(part)
            self._taken_at = self._clock.now()
            self._step_at = self._taken_at

    def save(self, begins: str = "", **changes: Any) -> Upgrading:
        """Save the changes durably, and the time at which `begins` began. Raises AgentError."""
        with self._lock:
            old = self.part
            assert old is not None, "called only during an upgrade"

            times = old.times
            if begins and begins not in dict(old.times):
                times += ((begins, self._clock.wall()),)
            new = old.but(times=times, **changes)

            if new != old:
                self._save(new)
            if new.step != old.step:
                self._step_at = self._clock.now()
            return new

    def fail(self, why: str) -> None:
        """Record the first failure, if any. It need not be saved: the agent's next run gives up anyway."""
        with self._lock:
            if not why or self.part is None:
                return
            if self.part.can_fail and not self.part.failure:
                self.part = self.part.but(failure=why)
                self._journal.event("upgrade", step="failed", why=why)

    def _save(self, part: Upgrading) -> None:
        self._state_files.save(STATE_FILE, encode(part))
        before = self.part
        self.part = part
        if before is None or (before.plan, before.step) != (part.plan, part.step):
            self._journal.event("upgrade", step=part.step, to_version=part.plan.to_version)

    def add_to(self, seen: Snapshot, version: int) -> Snapshot:
        """Add this node's part to the snapshot. `version` is PostgreSQL's, as configured."""
        if self.part is None and upgrade_facts.plan(seen) is None:
            return seen

        is_committed = upgrade_facts.the_upgrade_is_committed(seen)
        is_known = upgrade_facts.lease_item(seen) is not None
        if is_known and is_committed != self._was_committed:
            self._was_committed = is_committed
            self._step_at = seen.now

        seen = seen.but(
            upgrading=self.part, upgrade_step_s=seen.now - self._step_at, postgres_version=version
        )
        if upgrade_facts.i_run_the_old_version(seen):
            return seen.but(held_back=self._is_held_back())
        return seen

    def _is_held_back(self) -> bool:
        """True also if that is unknown, and was so before: a switch cannot be undone."""
        try:
            prepared = self._port.prepared() if self._port else None
        except AgentError as error:
            self._journal.problem("reading the prepared upgrade", error)
            prepared = None

        if prepared:
            return prepared.hold_back
        return self.part is not None and self.part.step == "held back"

    def round(self, seen: Snapshot, serves: bool) -> None:
        """Give up a part that has failed, and close one that is complete. `serves`: the gate is open."""
        part = self.part
        plan = upgrade_facts.plan(seen)
        if part is not None and seen.upgrading is not None and seen.upgrading.plan == part.plan:
            self.fail(upgrade_facts.why_give_up(seen, seen.now - self._taken_at))
        if plan is None or not upgrade_facts.the_upgrade_is_committed(seen):
            return

        is_same_attempt = part is not None and part.plan == plan
        try:
            if seen.held_back and seen.held_lease is None:
                if part is None or (part.plan, part.step) != (plan, "held back"):
                    self.take(Upgrading(plan, step="held back"))
            elif self.is_open() and not upgrade_facts.i_run_the_old_version(seen) and is_same_attempt:
                self._time_the_new_version(seen, serves)
            self._journal.resolved(SAVING)
        except AgentError as error:
            self._journal.problem(SAVING, error)

    def _time_the_new_version(self, seen: Snapshot, serves: bool) -> None:
        holder = serving_holder(seen)
        is_served = (
            holder is not None and holder.serving and (not holder.upgrading or holder.upgrading.is_over)
        )
        if serves:
            self.save("serving", step="done", failure="")
        elif is_served and i_stream(seen):
            self.save(step="done", failure="")
        elif seen.held_lease is not None:
            has_started = i_am_a_standby(seen) or not upgrade_facts.no_epoch_has_begun_since(seen)
            self.save("promote" if has_started else "start")


def _after_a_restart(me: str, part: Upgrading) -> Upgrading:
    """Give up an interrupted part. A standby that is built needs nothing more from its agent."""
    is_built_standby = part.by != me and part.step == "built"
    if part.can_fail and not part.failure and not is_built_standby:
        return part.but(failure=f"the agent of {me} was restarted")
    return part
