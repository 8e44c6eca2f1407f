"""The decision loop: observe, decide, act, report. Rounds run one at a time on one thread."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.facts.node import i_am_primary, i_can_help_fill_the_sync_set
from failover_agent.core.lease.heartbeats import could_claim_early
from failover_agent.core.model import LeaseSeen, ServerState
from failover_agent.core.rules import decide
from failover_agent.core.rules.rule import Decision
from failover_agent.core.snapshot import HeldLease, Snapshot
from failover_agent.errors import AgentError, PeerRefused, PostgresFailed
from failover_agent.runtime.actions.execute import Executor
from failover_agent.runtime.commands.registry import COMMANDS
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.observe import Observer

AWAITED_S = 0.1  # poll interval while clients are waiting
UPGRADING = ("upgrade-waits", "upgrade-begin", "upgrade-commit", "upgrade-cancel")
AWAITING = ("await-replay", "await-sync-set")
CALM = ("serve", "following")
FORMING_S = 5.0  # how long after a promotion the nodes poll quickly to fill the empty sync set
KEEP_TURN_S = 10.0  # how often a rejoining node renews its permit


class Loop:
    def __init__(self, context: AgentContext, observer: Observer) -> None:
        self._context = context
        self._observer = observer
        self._executor = Executor(context, observer)
        self._round_ended = context.ports.clock.now()
        self._gate_checked = 0.0
        self._permit_renewed_at = 0.0
        self._forming = (0, 0.0)  # the last epoch that began with an empty sync set, and when that was seen
        self._hurries = False
        self._role = (0, "")  # the epoch and rule of the last calm round
        self.rule = ""  # the last rule that fired
        self.seen: Snapshot | None = None  # the snapshot that it fired on
        self.on_decision: Callable[[Snapshot, Decision], None] = lambda *_: None  # must not block

    def round(self) -> None:
        clock = self._context.ports.clock
        began = clock.now()
        seen = self._observer.observe(began, slept_s=began - self._round_ended)
        self._context.pacemaker.round(seen)
        decision = decide(seen)
        self.rule, self.seen = decision.rule, seen
        self._context.journal.decision(decision, self._observer.last_epoch)
        self._forget_earlier_role()
        self.on_decision(seen, decision)
        self._context.sealer.update(seen)
        self._context.keeper.set_successors(could_claim_early([*seen.fresh()] if i_am_primary(seen) else ()))
        self._context.connection_reset.update(seen)
        if seen.held_lease is None:
            self._context.sealer.end_or_keep_seal()
        self._context.readers.round(seen)
        if seen.held_lease is None or seen.state() is not ServerState.PRIMARY:
            self._context.sync_set.forget()
        self._context.rejoin_permit.round()
        for action in decision.actions:
            try:
                self._executor.do(action, seen)
            except AgentError as error:
                self._context.journal.problem(f"rule {decision.rule}", error)
                break  # the remaining actions depend on it
            self._context.journal.resolved(f"rule {decision.rule}")
        if seen.held_lease is not None:
            # Ending a seal can wait until after the actions that clients wait for.
            self._context.sealer.end_or_keep_seal()
        for command in COMMANDS.values():
            command.in_round(self._context, seen)
        self._refuse_switchover_without_lease(decision.rule, seen.held_lease)
        try:
            self._spend_token(seen.lease)
            self._check_gate()
        except AgentError as error:
            self._context.journal.problem("cleaning up after the round", error)
        self._renew_permit()
        self._context.archived.round(seen)
        self._context.slots.round(seen, self._context.replica_reports())
        self._context.role_maintenance.round(seen)
        self._context.restores.round(self._context.me, self._context.pacemaker)
        self._context.upgrades.round(seen, serves=self._context.keeper.serving_epoch() != 0)
        is_awaited = self._sync_set_is_forming(seen) or decision.rule in UPGRADING
        self._hurries = is_awaited and not seen.me.replica
        self._context.ports.peers.ask_every(self._ask_s())
        self._round_ended = clock.now()

    def _forget_earlier_role(self) -> None:
        """Clear PostgreSQL's failures once it works in a new role or epoch: most are never tried again."""
        role = (self._observer.last_epoch, self.rule)
        if self.rule in CALM and role != self._role:
            if self._role[1]:
                self._context.journal.resolve_all(PostgresFailed)
            self._role = role

    def pause_s(self) -> float:
        """Return the time to the next round: longer while healthy, as heartbeats and wakeups bring news."""
        timings = self._context.settings.timings
        pause = self._observer.pause_s(timings.beat_s if self._is_calm() else timings.poll_s)
        return min(pause, AWAITED_S) if self.rule in AWAITING or self._hurries else pause

    def _ask_s(self) -> float:
        """Return the peer polling interval: while heartbeats flow, just often enough for fresh reports."""
        timings = self._context.settings.timings
        if self._hurries:
            return min(timings.ask_s, AWAITED_S)
        return timings.suspect_after_s - timings.request_timeout_s if self._is_calm() else timings.ask_s

    def _sync_set_is_forming(self, seen: Snapshot) -> bool:
        """True briefly after a promotion, while no node could replace the new primary (S2)."""
        item = seen.item()
        if item is None or not i_can_help_fill_the_sync_set(seen):
            return False
        if self._forming[0] != item.epoch:
            self._forming = (item.epoch, seen.now)
        return seen.now < self._forming[1] + FORMING_S

    def _is_calm(self) -> bool:
        context, seen = self._context, self.seen
        if context.settings.me.replica:  # it gets no heartbeats, and no failover waits for it
            return self.rule in CALM
        if not context.settings.timings.pulse_s or seen is None or self.rule not in CALM or seen.job:
            return False
        if seen.held_lease is None:
            return self._observer.heartbeats.are_arriving(
                context.ports.clock.now()
            ) and context.sealer.sealed_version() == (0, 0)
        others = [member.name for member in context.settings.others]
        return bool(others) and seen.sync.in_place and context.keeper.heartbeats_are_answered(others)

    def _refuse_switchover_without_lease(self, rule: str, held_lease: HeldLease | None) -> None:
        """Refuse a switchover that this node cannot perform, instead of keeping it queued."""
        request = self._context.pending.switchover()
        if request is not None and held_lease is None:
            error = PeerRefused.about(
                f"switchover by {self._context.me}",
                value=f"this node does not hold the lease (current rule: {rule})",
                expected="the lease holder",
                hint="Run the command again when `failoverctl status` shows a node `running`.",
            )
            self._context.pending.answer_switchover(request.number, error=error)

    def _spend_token(self, lease: object) -> None:
        """Discard the bootstrap token once the lease has a system identifier: no more initdb (L6)."""
        if isinstance(lease, LeaseSeen) and lease.item.system_identifier:
            self._context.ports.bootstrap_token.spend()

    def _check_gate(self) -> None:
        """Check the gate periodically, in case the adapter's watch missed a change to its table."""
        now = self._context.ports.clock.now()
        if now - self._gate_checked >= self._context.settings.timings.ttl_s:
            self._gate_checked = now
            self._context.keeper.check_gate()

    def _renew_permit(self) -> None:
        """Renew the rejoin permit while the job runs (N5).

        In a standby cluster it is given up after a rewind against the leader, because the start may need WAL
        that the leader gets only after its own rewind.
        """
        context, jobs = self._context, self._context.jobs
        if jobs.awaits_holders_wal and (item := context.keeper.latest()) and item.follows:
            jobs.permit_from = ""
        now, holder = context.ports.clock.now(), jobs.permit_from
        is_due = now - self._permit_renewed_at >= KEEP_TURN_S and not context.settings.me.replica
        if holder not in ("", context.me) and is_due:
            self._permit_renewed_at = now
            context.ports.peers.ask_rejoin(holder)
