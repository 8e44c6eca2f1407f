"""Keep the sync set consistent between the lease item and PostgreSQL. Runs on the lease holder.

Each round takes the steps that `core.replication.quorum` plans until both match the target or a step must
wait. No state needs to survive a restart: a forgotten barrier is simply taken again. `begin_removal` says
that a node's data directory is about to change, and `is_clear_of` says when nothing relies on it (S5).
"""

from __future__ import annotations

import math
from dataclasses import replace

from failover_agent.core.failover.revocation import standbys_may_take_over
from failover_agent.core.failover.seals import sealed_members
from failover_agent.core.lease.lease_writes import may_claim_after
from failover_agent.core.model import NodeReport, Server, SyncProgress, SyncSet, Unknown
from failover_agent.core.monitoring.liveness import WRITE_FAULT_S
from failover_agent.core.replication import blocked_commits, consumers
from failover_agent.core.replication.quorum import (
    AwaitBarrier,
    Barrier,
    CommitQuorum,
    InPlace,
    Recheck,
    ResendWrite,
    SetPostgres,
    Step,
    SyncSeen,
    SyncState,
    WriteItem,
    behind_barrier,
    complaint,
    is_clear_of,
    next_step,
    of_item,
    permits,
)
from failover_agent.core.replication.sync_choice import MOST_MEMBERS, Choice, Standby, choose
from failover_agent.core.snapshot import HeldLease, Snapshot
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Postgres
from failover_agent.runtime.lease.keeper import LeaseKeeper
from failover_agent.runtime.lease.state import SyncSetChange
from failover_agent.runtime.retirements import Retirements

MOMENT_S = 1e-6
AFTER_FAILURE_S = 1.0  # before retrying a change that PostgreSQL refused
MOST_STEPS = 8  # one change takes at most five (tests/unit/core/test_quorum_plan.py)


NOT_OBSERVED = SyncProgress(False, "the first check of which standbys are streaming")


class SyncSetManager:
    """Owns the progress of the sync set towards its target, and the nodes that must stay out of it.

    The loop calls `round`, `forget` and `end_removal`. Request threads call `begin_removal`, `is_clear_of`
    and `has_drained`, and read `progress`. There is no lock: they change only `_leaving`, which each round
    copies first, and the fields that they read are replaced as a whole.
    """

    def __init__(
        self,
        keeper: LeaseKeeper,
        postgres: Postgres,
        retirements: Retirements,
        clock: Clock,
        journal: Journal,
        leave_after_s: float,
        most_members: int = MOST_MEMBERS,
    ) -> None:
        self._keeper = keeper
        self._postgres = postgres
        self._retirements = retirements
        self._clock = clock
        self._journal = journal
        self._leave_after_s = leave_after_s
        self._most_members = most_members
        self.progress = NOT_OBSERVED
        self._silent_since: dict[str, float] = {}
        self._fit_since: dict[str, float] = {}  # of the standbys that stream and could join
        self._last_contact_at: dict[str, float] = {}  # from each standby's agent, or the first check
        self._blocked: blocked_commits.Blocked | None = None
        self._leaving: set[str] = set()  # another thread may add to it at any time
        self._left_out: set[str] = set()  # `_leaving` as of the start of the last round
        self._drained: set[str] = set()  # the standbys that the last round saw drained
        self._barrier: Barrier | None = None
        self._at: SyncState | None = None  # as last observed
        self._failed_at = float("-inf")
        self._has_no_sync_standbys = False  # async mode: checked once, because only the agent changes it

    def begin_removal(self, name: str) -> None:
        """Remove `name` from the sync set, starting with the next round."""
        self._leaving.add(name)

    def end_removal(self, name: str) -> None:
        self._leaving.discard(name)
        self._left_out = self._left_out - {name}  # it may leave again before the next round

    def leaving(self) -> tuple[str, ...]:
        return tuple(sorted(self._leaving.copy()))

    def is_clear_of(self, name: str) -> bool:
        """True if a round that started after `begin_removal` found the node absent from every sync set."""
        observed = self._at
        is_left_out = name in self._leaving and name in self._left_out
        return is_left_out and observed is not None and is_clear_of(name, observed)

    def has_drained(self, name: str) -> bool:
        """True if the last round saw the node drained, and absent from every sync set (S10)."""
        is_drained = name in self._drained
        observed = self._at
        if not is_drained or observed is None:
            return False
        return is_clear_of(name, observed) and name not in observed.wanted.members

    def forget(self) -> None:
        """Reset the state, because PostgreSQL on this node is not a primary."""
        self.progress = NOT_OBSERVED
        self._at = None
        self._barrier = None
        self._blocked = None
        self._last_contact_at = {}
        self._has_no_sync_standbys = False

    def round(self, seen: Snapshot, server: Server) -> SyncProgress:
        """Move (S, k) towards the mode's target. `server` is this primary as last observed.

        Every query and change has a timeout. A change that PostgreSQL refuses is retried after a delay.
        """
        held_lease = self._keeper.held_lease()
        is_async = held_lease is not None and held_lease.item.mode == "async"
        if is_async and self._has_no_sync_standbys:
            return self.progress

        if self._clock.now() - self._failed_at >= AFTER_FAILURE_S:
            leaving = self._leaving.copy()
            self.progress = self._round(seen, leaving, began_at(server))
            self._left_out = leaving
            self._drained = {report.name for report in seen.fresh() if report.drained}
            self._has_no_sync_standbys = is_async and self.progress.in_place
        return self.progress

    def _round(self, seen: Snapshot, leaving: set[str], promoted_at: int | Unknown) -> SyncProgress:
        progress = NOT_OBSERVED
        for _step in range(MOST_STEPS):
            held_lease, unsettled = self._keeper.lease_and_pending()
            observed = self._postgres.sync()
            if held_lease is None or isinstance(observed, Unknown):
                self._at = None
                return SyncProgress(False, observed.why if isinstance(observed, Unknown) else "the lease")
            has_no_sync_set = observed.written.k == 0 and held_lease.item.sync.k == 0
            if held_lease.item.mode == "async" and has_no_sync_set:
                self._at = None
                return SyncProgress()  # leave an operator's own synchronous_standby_names alone

            standbys = self._standbys(seen, held_lease, observed, leaving, promoted_at)
            choice = choose(
                held_lease.item.mode,
                seen.me.az,
                standbys,
                observed.shown,
                self._leave_after_s,
                self._most_members,
            )
            if not choice.wanted.k and self._keeps_its_members(seen, held_lease, standbys, observed.shown):
                choice = replace(choice, wanted=observed.shown)
            self._at = self._sync_state(seen, held_lease, unsettled, observed, choice)
            self._complain(self._at)

            step = next_step(self._at)
            if self.progress == NOT_OBSERVED and self._stands(observed):
                # Open first; any change can follow online.
                return _progress(self._await_copies(held_lease, observed), choice, observed)
            if self._must_do_without_the_store(held_lease, observed):
                return _progress(
                    self._await_copies(held_lease, observed), replace(choice, enough=True), observed
                )

            if step == InPlace() and self._lists_lost_data(seen, self._at):
                self._barrier = None  # it was the lost data that flushed it
                step = WriteItem(SyncSet(version=self._at.sync.version + 1))
            if step == InPlace():
                step = self._await_copies(held_lease, observed)

            if isinstance(step, WriteItem) and self._keeper.has_pending_write():
                step = ResendWrite()  # a renewal, for which the loop must not wait

            progress = _progress(step, choice, observed)
            if not self._take(step, seen, held_lease):
                break
        return progress

    def _await_copies(self, held_lease: HeldLease, observed: SyncSeen) -> AwaitBarrier | InPlace:
        """Keep the gate closed until k members have the barrier, and so all that a start recovered (S14).

        PostgreSQL shows those commits at once, even if they were still waiting for a standby.
        """
        barrier = self._barrier
        if barrier is None or self._keeper.serving_epoch():
            return InPlace()

        behind = behind_barrier(barrier, observed.flushed)
        if len(barrier.wait.members) - len(behind) >= barrier.wait.k:
            return InPlace()

        self._keeper.prepare_role_change(held_lease.epoch)  # or opening would end the awaited streams (G7)
        return AwaitBarrier(barrier.lsn, behind)

    def _lists_lost_data(self, seen: Snapshot, at: SyncState) -> bool:
        """True if a member streams again, but as another incarnation than the lease has (S5).

        Strict mode never stops waiting for its last standby, which therefore leaves and re-enters only the
        lease. Otherwise its seals would never count.
        """
        listed = _incarnation_by_member(at.sync)
        streaming = (r for r in seen.fresh() if r.name in listed and r.name in at.flushed)
        return any(self._is_identified(r) and r.incarnation != listed[r.name] for r in streaming)

    def _keeps_its_members(
        self, seen: Snapshot, held_lease: HeldLease, standbys: list[Standby], shown: CommitQuorum
    ) -> bool:
        """True while the sync set's members are all gone, but may be about to replace this primary (S13).

        One that went a moment earlier may already have left PostgreSQL's list, and no longer counts.
        """
        item = held_lease.item
        names = set(item.sync.members) & set(shown.members)
        members = [standby for standby in standbys if standby.name in names]
        if item.mode != "quorum" or not members or not all(member.fit for member in members):
            return False

        now = self._clock.now()
        gone_s = min(now - self._gone_since(member.name, now) for member in members)
        return standbys_may_take_over(seen, item, gone_s)

    def _gone_since(self, name: str, now: float) -> float:
        """Return since when the standby has not streamed, or its agent has not answered."""
        return min(self._silent_since.get(name, now), self._last_contact_at.get(name, now))

    def _must_do_without_the_store(self, held_lease: HeldLease, observed: SyncSeen) -> bool:
        """True if the gate is closed, the sync set cannot change, and it protects commits as it is (P6)."""
        if not self._keeper.extended_by() or self._keeper.serving_epoch():
            return False

        counted_on = self._keeper.sync_sets_in_force()
        is_enough = held_lease.item.mode != "strict" or all(sync.k for sync in counted_on)
        is_applied = observed.shown == observed.written and (observed.proved or not observed.shown.k)
        return is_enough and is_applied and all(permits(sync, observed.shown) for sync in counted_on)

    def _stands(self, observed: SyncSeen) -> bool:
        """True if PostgreSQL's sync set matches the current and any pending item; never in a new epoch.

        This lets a restarted agent keep its clients' sessions, even if a standby is about to join the set.
        """
        counted_on = self._keeper.sync_sets_in_force()
        agreed = all(of_item(sync) == observed.shown == observed.written for sync in counted_on)
        return observed.shown.k > 0 and observed.proved and bool(counted_on) and agreed

    def _standbys(
        self,
        seen: Snapshot,
        held_lease: HeldLease,
        observed: SyncSeen,
        leaving: set[str],
        promoted_at: int | Unknown,
    ) -> list[Standby]:
        now = self._clock.now()
        found = []
        self._blocked = blocked_commits.observe(self._blocked, observed, now)
        for member in seen.others:
            if member.name in observed.flushed:
                self._silent_since.pop(member.name, None)
                silent_s = 0.0
            else:
                # Absent at the first check counts as briefly absent, so that the standby cannot enter.
                silent_since = self._silent_since.setdefault(member.name, now)
                silent_s = (now - silent_since) or MOMENT_S
            if self._has_failed(seen, member.name, observed, silent_s, now):
                silent_s = math.inf

            is_staying = member.name not in leaving and not self._retirements.is_retired(member.name)
            fit = is_staying and self._fits(seen, member.name, held_lease, observed, promoted_at)
            report = seen.report_of(member.name)
            drained = bool(report and report.drained)
            differs = bool(report and report.differs)
            unwritable = bool(report and report.health.write_fault_s >= WRITE_FAULT_S)
            could_join = fit and silent_s == 0 and member.name not in observed.shown.members
            copies = self._copies_slots(seen, member.name, now, could_join=could_join)
            found.append(Standby(member.name, member.az, fit, silent_s, drained, differs, unwritable, copies))
        return found

    def _copies_slots(self, seen: Snapshot, name: str, now: float, *, could_join: bool) -> bool:
        """True for up to COPY_S while a newcomer lacks logical slots: as a member it could take over (C3)."""
        report = seen.report_of(name)
        if not could_join or report is None:
            self._fit_since.pop(name, None)
            return False

        waited_s = now - self._fit_since.setdefault(name, now)
        return waited_s < consumers.COPY_S and consumers.lacks_copies(seen.kept, report.kept)

    def _has_failed(self, seen: Snapshot, name: str, observed: SyncSeen, silent_s: float, now: float) -> bool:
        """True if commits wait for the standby in vain, or would if it joined: its walsender may remain."""
        reported = (peer.at for peer in seen.peer_reports if peer.report.name == name)
        last_contact_at = max(
            self._last_contact_at.get(name, now), self._keeper.heartbeat_sent_at(name), *reported
        )
        self._last_contact_at[name] = last_contact_at

        gone_s = max(silent_s, now - last_contact_at)
        suspect_after_s = seen.timings.shortest_suspect_after_s
        if name not in observed.shown.members:
            return gone_s >= suspect_after_s
        return blocked_commits.has_failed(self._blocked, now, gone_s, suspect_after_s, self._leave_after_s)

    def _fits(
        self,
        seen: Snapshot,
        name: str,
        held_lease: HeldLease,
        observed: SyncSeen,
        promoted_at: int | Unknown,
    ) -> bool:
        """True if the standby is eligible. A missing report keeps a member in, but a newcomer out (S2)."""
        report = seen.report_of(name)
        if report is not None and report.nofailover and not report.in_cooldown:
            return False

        incarnation = _incarnation_by_member(held_lease.item.sync).get(name)
        if incarnation and report is not None and report.incarnation != incarnation:
            return False  # another data directory: it must leave the item, then re-enter (S5)
        if not incarnation and not self._is_identified(report):
            return False  # a later seal from it could not be matched to this copy of the data

        if name in observed.shown.members:
            return True
        if isinstance(promoted_at, Unknown):
            self._journal.problem("adding standbys to the sync set", promoted_at)
            return False
        if not is_on_line(report, seen.server):
            return False  # a WAL receiver also reports positions on other timelines, which prove nothing
        return observed.flushed.get(name, 0) >= promoted_at

    def _is_identified(self, report: NodeReport | None) -> bool:
        """True if the report names the only copy of the data that can stream under its name (S5, L9)."""
        if report is None or not report.incarnation:
            return False
        return not self._retirements.may_have_old_stream(report.name)

    def _sync_state(
        self, seen: Snapshot, held_lease: HeldLease, unsettled: bool, observed: SyncSeen, choice: Choice
    ) -> SyncState:
        sync = held_lease.item.sync
        return SyncState(
            sync,
            unsettled,
            observed.shown,
            observed.written,
            self._barrier,
            observed.flushed,
            choice.wanted,
            sealed_members(seen.fresh(), held_lease.epoch, sync.version),
            observed.proved,
            observed.renamed,
        )

    def _complain(self, now: SyncState) -> None:
        why = "" if isinstance(now.shown, Unknown) else complaint(now.sync, now.shown)
        if why:
            self._journal.problem("the sync set", why)
        else:
            self._journal.resolved("the sync set")

    def _take(self, step: Step, seen: Snapshot, held_lease: HeldLease) -> bool:
        """Execute the step. True if the state should be checked again at once."""
        if isinstance(step, SetPostgres):
            self._barrier = None
            try:
                self._barrier = Barrier(step.wait, self._postgres.set_sync(step.wait))
            except AgentError as error:
                self._journal.problem("setting synchronous_standby_names", error)
                self._failed_at = self._clock.now()
                return False
            self._journal.resolved("setting synchronous_standby_names")
            crash_point("waits-before-item")
            self._journal.event("waits-for", k=step.wait.k, members=",".join(step.wait.members))
            return True

        if isinstance(step, WriteItem):
            sync = SyncSet(
                step.sync.members,
                step.sync.k,
                step.sync.version,
                self._incarnations(seen, held_lease, step.sync),
            )
            mode = held_lease.item.mode
            may_claim = may_claim_after(mode, seen.me.name, sync.members, held_lease.item.may_claim)
            landed = self._keeper.write_sync(held_lease.epoch, SyncSetChange(sync, may_claim, mode))
            if landed:
                crash_point("item-before-waits")
                self._journal.event(
                    "sync-set", k=sync.k, members=",".join(sync.members), version=sync.version
                )
            return landed
        return False

    def _incarnations(self, seen: Snapshot, held_lease: HeldLease, sync: SyncSet) -> tuple[str, ...]:
        """Return the members' incarnations: as recorded for existing ones, as reported for new ones."""
        incarnations = _incarnation_by_member(held_lease.item.sync)
        reports = {r.name: r.incarnation for r in seen.fresh() if self._is_identified(r)}
        return tuple(incarnations.get(name) or reports.get(name, "") for name in sync.members)


def _incarnation_by_member(sync: SyncSet) -> dict[str, str]:
    return dict(zip(sync.members, sync.incarnations, strict=False))


def is_on_line(report: NodeReport | None, primary: Server | Unknown) -> bool:
    """True if the standby has reached the primary's timeline. A diverged one briefly shows WAL as flushed."""
    standby = report.server if report is not None else None
    if not isinstance(standby, Server) or not isinstance(primary, Server):
        return False
    return standby.timeline >= primary.timeline


def began_at(server: Server) -> int | Unknown:
    """Return the LSN that proves a standby is on this primary's timeline: one byte past the fork (S2)."""
    if server.timeline <= 1:
        return 0
    if not server.history:
        return Unknown(f"the history of timeline {server.timeline} is missing, so its start is unknown")
    return server.history[-1].lsn + 1


def _progress(step: Step, choice: Choice, observed: SyncSeen) -> SyncProgress:
    waits: dict[type[Step], str] = {
        ResendWrite: "a lease update to be confirmed",
        SetPostgres: "PostgreSQL to apply the sync set",
        WriteItem: "DynamoDB",
    }
    away = tuple(name for name in observed.shown.members if name not in observed.flushed)
    commits_block = len(observed.shown.members) - len(away) < observed.shown.k
    hang = away if commits_block else ()

    in_place = False
    waiting_for = waits.get(type(step), "")
    if isinstance(step, InPlace):
        in_place = choice.enough
        waiting_for = ", ".join(choice.waiting_for)
    elif isinstance(step, AwaitBarrier):
        waiting_for = f"{', '.join(step.behind)} to flush earlier commits"
    elif isinstance(step, Recheck):
        waiting_for = step.why
    return SyncProgress(in_place, waiting_for, hang, observed.waiting, observed.longest_wait_s)
