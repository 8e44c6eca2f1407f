"""Execute the actions of a decision. The agent may crash after any line; the next round recovers."""

from __future__ import annotations

import json
import math
import threading
from collections.abc import Callable
from functools import partial
from typing import Any

from failover_agent.core import snapshot
from failover_agent.core.backup.archive import Unarchived, unarchived
from failover_agent.core.facts.node import a_claim_would_be_early
from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.core.regions.partner import is_qualified
from failover_agent.core.regions.terms import joined
from failover_agent.errors import (
    AgentError,
    NoRoomForClone,
    PeerRefused,
    PostgresFailed,
    RewindNotBegun,
    RewindPostponed,
)
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress
from failover_agent.runtime.actions.handover import recover_primary, switch_over
from failover_agent.runtime.actions.regions import change_pair
from failover_agent.runtime.actions.restore import let_claim, restore
from failover_agent.runtime.actions.step_down import step_down
from failover_agent.runtime.actions.storage_failure import leave_full_disk, leave_hung_storage
from failover_agent.runtime.actions.timeline_numbers import TimelineNumbers
from failover_agent.runtime.actions.upgrade import UpgradeSteps
from failover_agent.runtime.context import HALF_REWOUND, AgentContext
from failover_agent.runtime.jobs import MEASURE_S
from failover_agent.runtime.observe import Observer

FENCE_STOP_S = 5.0  # the gate is already closed; a clean shutdown makes the rewind cheap
CLONE_AFTER_REFUSALS = 3  # consecutive refused rewinds, after which the WAL they need is considered gone
PROMOTE_S = 30.0  # blocks the loop, but the rule `await-replay` leaves little to replay
CLIENTS_FIRST_S = 0.05  # for waiting clients to log in, before standbys and the checkpoint compete with them


class Executor:
    """Executes the actions of a decision, and starts the slow ones as background jobs.

    Only the loop's thread calls `do`. There is no lock: `_refused_rewinds` and `_cloned_in` belong to the
    jobs, which run one at a time, and the other fields belong to the loop.
    """

    def __init__(self, context: AgentContext, observer: Observer) -> None:
        self._context = context
        self._observer = observer
        self._refused_rewinds = 0
        self._cloned_in = 0  # the epoch of the last attempt
        parity = context.regions.view().parity if context.regions else None
        self._numbers = TimelineNumbers(context.me, context.keeper, parity)
        self._seen: snapshot.Snapshot | None = None  # input of the current decision
        self._upgrade = UpgradeSteps(context, observer.expect_primary)
        self._handlers: dict[type, Callable[[Any], object]] = {
            snapshot.ResetState: self._reset_state,
            snapshot.ShutGate: lambda _: context.keeper.shut_and_disconnect(),
            snapshot.UnbindVips: lambda _: context.unbind_vips(),
            snapshot.StopPostgres: lambda _: context.ports.postgres.stop(FENCE_STOP_S),
            snapshot.Claim: self._claim,
            snapshot.ChangePair: self._change_pair,
            snapshot.GatherSeals: lambda a: context.seal_collector.gather(a.seen, a.members),
            snapshot.Release: self._release,
            snapshot.Init: self._init,
            snapshot.RecoverPrimary: lambda a: recover_primary(context, observer.expect_primary, a.in_place),
            snapshot.FenceFirst: lambda a: context.fencer.begin(a.epoch),
            snapshot.TakeOver: self._take_over,
            snapshot.Serve: self._serve,
            snapshot.AwaitSyncSet: self._serve,
            snapshot.PublishIdentity: lambda _: self._publish(),
            snapshot.SwitchOver: lambda a: switch_over(context, a.request),
            snapshot.StepDown: lambda _: step_down(context),
            snapshot.Restore: lambda _: restore(context),
            snapshot.Upgrade: self._upgrade_step,
            snapshot.AllowClaim: lambda action: let_claim(context, action.names),
            snapshot.FollowAgain: lambda _: context.restores.leave(),
            snapshot.LeaveHungStorage: lambda _: leave_hung_storage(context),
            snapshot.LeaveFullDisk: lambda _: leave_full_disk(context),
            snapshot.StartStandby: self._start_standby,
            snapshot.Follow: self._follow,
            snapshot.RemoveSlots: self._remove_slots,
            snapshot.Rewind: self._rewind,
            snapshot.Clone: self._clone,
        }

    def do(self, action: snapshot.Action, seen: snapshot.Snapshot) -> None:
        """Execute one action. Raises AgentError, which leaves the remaining actions to the next round."""
        self._seen = seen
        self._handlers[type(action)](action)

    def _change_pair(self, action: snapshot.ChangePair) -> None:
        if self._seen:
            change_pair(self._context, action, self._seen)

    def _upgrade_step(self, action: snapshot.Upgrade) -> None:
        if self._seen:
            self._upgrade.do(action, self._seen)

    def _reset_state(self, _: snapshot.ResetState) -> None:
        self._context.keeper.drop("slept longer than the lease")
        self._observer.forget()
        self._context.wake()

    def _claim(self, action: snapshot.Claim) -> None:
        is_early = self._seen is not None and a_claim_would_be_early(self._seen)
        if action.seen is not None:
            if is_early and not self._context.sealer.renounce(action.seen):
                return
            self._context.journal.phase("detected", action.seen.item.epoch)
            self._numbers.record_claim(action.seen.item)

        if self._context.sealer.against():
            crash_point("sealed-before-claim")
        view = self._seen.partner if self._seen and action.follows else None
        change = partial(joined, view=view) if view else None
        self._context.keeper.claim(action.seen, change)
        self._context.wake()

    def _release(self, action: snapshot.Release) -> None:
        self._context.jobs.give_up()
        self._context.keeper.release(action.offered_to, data_lost=action.data_lost)

    def _take_over(self, action: snapshot.TakeOver) -> None:
        """Bind, end sessions, wake the router, promote, publish, open, in that order and as holder (G6)."""
        context = self._context
        crash_point("claimed-before-bind")
        context.bind_vips()

        held_lease = context.keeper.held_lease()
        if held_lease is None or held_lease.epoch != action.epoch:
            return
        if context.keeper.serving_epoch() == action.epoch:
            return  # already serving: a hung PostgreSQL still appears as the standby it was

        context.fencer.ensure(held_lease)
        timeline = self._observer.timeline()
        above = self._numbers.take(held_lease.item, timeline)
        if above is None:
            return

        self._observer.expect_primary()
        try:
            context.keeper.prepare_role_change(action.epoch)
            context.routes_waker.set()  # the IP is bound and old sessions are gone, so routes may move
            crash_point("shut-before-intent")
            context.promotions.record_intent(action.epoch, timeline)
            crash_point("intended-before-promote")
            deadline = min(held_lease.valid_until, context.keeper.permitted_until(held_lease.item))  # N2, X1
            context.ports.postgres.promote(PROMOTE_S, deadline, above=above, unarchived=self._unarchived())
        except AgentError as error:
            context.jobs.failed_starts += 1
            if isinstance(error, PostgresFailed):
                context.unbind_vips()
                context.ports.postgres.stop(FENCE_STOP_S)  # the promotion must not complete later
            raise
        context.jobs.failed_starts = 0
        context.journal.phase("promoted", action.epoch)

        crash_point("promoted-before-publish")
        server = self._publish()
        if server is None:
            return  # the rule `publish` continues from here

        crash_point("published-before-open")
        may_open = self._may_open(action.epoch, server)
        if may_open:
            self._open(action.epoch)
            crash_point("opened-before-record")
            context.ports.clock.wait(threading.Event(), CLIENTS_FIRST_S)

        needs_standbys = not may_open or held_lease.item.mode == "quorum"
        if needs_standbys:
            for member in context.settings.others:  # so that standbys follow and acknowledge commits sooner
                context.ports.peers.wake(member.name)
        context.workers.start("after-promotion", lambda: self._after_promotion(action.epoch))

    def _unarchived(self) -> Unarchived | None:
        server = self._seen.server if self._seen else None
        if not self._context.settings.archive_accepts_repeats or not isinstance(server, Server):
            return None
        # Restored WAL came from the archive, and later WAL of the old timeline is not part of this one.
        if self._context.restores.is_half_made():
            return None
        return unarchived(server, self._context.archived.segment)

    def _publish(self) -> Server | None:
        """Write the timeline to the lease item. Return the server's state once it is there, else None."""
        keeper = self._context.keeper
        server = self._context.ports.postgres.observe()
        if not isinstance(server, Server) or server.state is not ServerState.PRIMARY:
            return None

        self._context.restores.reapply_roles()
        keeper.set_server_state(server)
        for _ in range(2):  # the first try may only complete an earlier renewal, which lacks the timeline
            keeper.renew_now()
            held_lease = keeper.held_lease()
            if held_lease is not None and held_lease.item.timeline >= server.timeline:
                self._context.restores.mark_done()
                return server
        return None

    def _may_open(self, epoch: int, server: Server) -> bool:
        """Advance the sync set towards the mode's target. True if the gate may open or stay open (S2)."""
        context = self._context
        held_lease = context.keeper.held_lease()
        if held_lease is None or self._seen is None:
            return False

        progress = context.sync_set.round(self._seen, server)
        is_open = context.keeper.serving_epoch() == epoch
        return is_open or progress.in_place or held_lease.item.mode == "async"

    def _after_promotion(self, epoch: int) -> None:
        """Record the promotion, then checkpoint so that other nodes can run pg_rewind sooner."""
        try:
            self._context.promotions.record(epoch)
            self._context.ports.postgres.checkpoint_for_rewind()
        except AgentError as error:
            self._context.journal.problem("the checkpoint after the promotion", error)

    def _serve(self, action: snapshot.Serve | snapshot.AwaitSyncSet) -> None:
        self._context.restores.mark_done()  # before clients connect, or a restart would redo the restore
        self._context.bind_vips()

        server = self._seen.server if self._seen else None
        if isinstance(server, Server) and self._may_open(action.epoch, server):
            self._open(action.epoch)

        self._context.promotions.record(action.epoch)
        self._context.ports.bootstrap_token.spend()

    def _open(self, epoch: int) -> None:
        context = self._context
        context.keeper.record_primary_role()
        if context.keeper.serving_epoch() == epoch or not context.keeper.holds(epoch):
            return

        context.keeper.serve(epoch)
        if context.keeper.serving_epoch() != epoch:
            return  # the last renewal is too old; retry after the next one

        context.journal.phase("opened", epoch)
        context.routes_waker.set()  # the EC2 API may be slow or fail; clients that reach us are served
        context.endpoints_waker.set()
        context.wake()

    def _follow(self, action: snapshot.Follow) -> None:
        """Follow the upstream, unless sealed against it. Only a read of the lease ends a seal (F4)."""
        is_sealed_against = bool(action.upstream) and action.upstream == self._context.sealer.against()
        if not is_sealed_against:
            self._context.ports.postgres.follow(action.upstream, action.slot)

    # Background jobs

    def _init(self, _: snapshot.Init) -> None:
        context = self._context

        def init(progress: Progress) -> None:
            crash_point("claimed-before-init")
            context.incarnation.end()
            context.ports.postgres.init(progress)
            crash_point("initialised-before-note")
            context.keeper.record_primary_role()  # fresh data: it starts as primary without a promotion

        context.jobs.start("initdb", init)

    def _start_standby(self, action: snapshot.StartStandby) -> None:
        context = self._context

        def start(_: Progress) -> None:
            try:
                context.promotions.forget_what_never_came(context.ports.postgres.observe())
                is_sealed_against = action.upstream == context.sealer.against()
                upstream = "" if is_sealed_against else action.upstream  # F3
                context.ports.postgres.start_standby(upstream)
                if action.upstream:  # without one a promotion follows, and only that resets the count
                    context.jobs.failed_starts = 0
            except AgentError:
                context.jobs.failed_starts += 1
                raise

        context.jobs.start("start", start)

    def _remove_slots(self, action: snapshot.RemoveSlots) -> None:
        def remove(_: Progress) -> None:
            self._context.ports.postgres.stop(FENCE_STOP_S)
            self._context.ports.postgres.remove_slots(action.names)

        self._context.jobs.start("remove-slots", remove)

    def _rewind(self, action: snapshot.Rewind) -> None:
        context = self._context
        postgres = self._context.ports.postgres

        def rewind(progress: Progress) -> None:
            self._get_permit(action.upstream)
            crash_point("granted-before-stop")
            postgres.stop(FENCE_STOP_S)

            context.ports.state_files.save(HALF_REWOUND, {"upstream": action.upstream})
            context.incarnation.end()
            crash_point("noted-before-rewind")
            self._rewind_or_record_failure(action.upstream, progress)
            crash_point("rewound-before-notes")

            context.verification.request_after_rewind(context.ports.clock.wall())
            context.promotions.forget()
            context.ports.state_files.forget(HALF_REWOUND)
            crash_point("rewound-before-start")

            context.jobs.awaits_holders_wal = not is_qualified(action.upstream)
            postgres.start_standby(action.upstream)

        context.jobs.start("rewind", rewind)

    def _rewind_or_record_failure(self, upstream: str, progress: Progress) -> None:
        """Rewind. A failure leaves the state file, which forces a clone, unless nothing was changed yet."""
        try:
            kept = self._context.ports.postgres.rewind(upstream, progress)
            self._refused_rewinds = 0
            self._context.journal.event(
                "diverged-kept", at=kept.get("kept"), lost=json.dumps(kept.get("lost"))
            )
        except RewindPostponed:
            self._context.ports.state_files.forget(HALF_REWOUND)
            raise
        except RewindNotBegun:
            self._refused_rewinds += 1
            if self._refused_rewinds < CLONE_AFTER_REFUSALS:
                self._context.ports.state_files.forget(HALF_REWOUND)
            else:
                self._refused_rewinds = 0
            raise

    def _clone(self, action: snapshot.Clone) -> None:
        context = self._context
        postgres = self._context.ports.postgres

        if context.jobs.no_room(MEASURE_S) and not action.requested:
            return

        def clone(progress: Progress) -> None:
            # A node that waits for space keeps running, and takes no permit. In a new epoch, a restore may
            # have made its data obsolete, which is discarded below.
            previous_epoch = self._cloned_in
            self._cloned_in = self._observer.last_epoch
            if context.jobs.no_room(math.inf):
                if previous_epoch == self._cloned_in and not action.requested:
                    postgres.require_room(action.upstream)
                context.jobs.clear_no_room()

            if action.over_existing:
                self._get_permit(action.upstream)
                postgres.stop(FENCE_STOP_S)

            crash_point("granted-before-copy")
            context.incarnation.end()
            restoring = context.restores.request
            half_restored = restoring is not None and restoring.is_half_made and not restoring.by
            context.ports.in_place_restore.discard_abandoned(action.upstream, half_restored=half_restored)
            if action.requested:
                self._copy_as_requested(action.upstream, progress)
            else:
                self._copy(action.upstream, progress)

            crash_point("cloned-before-notes")
            context.promotions.forget()
            context.ports.state_files.forget(HALF_REWOUND)
            context.restores.abandon_after_clone()
            context.verification.clear("cloned")
            context.reinit.end()
            crash_point("cloned-before-start")
            postgres.start_standby(action.upstream)

        context.jobs.start("clone", clone)

    def _copy_as_requested(self, upstream: str, progress: Progress) -> None:
        """Clone the primary. A failure ends the request, so that the node returns with its old data."""
        try:
            self._context.ports.postgres.clone(upstream, progress)
        except AgentError as error:
            self._context.reinit.end(failed_because=error.args[0])
            raise

    def _copy(self, upstream: str, progress: Progress) -> None:
        """Clone from the latest backup if that is faster; otherwise, or if that fails, from the primary."""
        context = self._context
        where = "the copy of the last backup"
        item = self._observer.item
        is_standby_cluster = item is not None and item.follows  # its own backups are of earlier terms
        if context.ports.copies is None or is_standby_cluster:
            context.ports.postgres.clone(upstream, progress)
            return

        try:
            source = context.ports.copies.take(upstream, progress)
        except NoRoomForClone:
            raise
        except AgentError as error:
            failed = error  # stays reported while the fallback clone runs

            def report_progress(text: str) -> None:
                progress(text)
                context.journal.problem(where, failed)

            context.journal.problem(where, failed)
            context.ports.postgres.clone(upstream, report_progress)
            return

        context.journal.event("copy", source=source.backup or upstream, because=source.because)
        if not source.backup:
            context.ports.postgres.clone(upstream, progress)

    def _get_permit(self, holder: str) -> None:
        """Get the holder's permit: only one node at a time may rewind or overwrite its data (N5)."""
        answer: bool | Unknown
        if is_qualified(holder):  # this node is the standby leader, so it gives the permits
            holder = self._context.me
            answer = self._context.rejoin_permit.grant_to_leader()
        elif self._context.settings.me.replica:  # its copy never counts, so it takes no turn (S11)
            answer = True
        else:
            answer = self._context.ports.peers.ask_rejoin(holder)

        if isinstance(answer, Unknown):
            raise PostgresFailed(
                f"{holder} did not answer the rejoin request of {self._context.me} ({answer.why})",
                hint="The agent will retry. Check that the agents' port is open between the two nodes.",
            )
        if not answer:
            if holder == self._context.me:
                why = "another node may be rejoining"
            else:
                why = f"{holder} has not yet allowed {self._context.me} to rejoin"
            raise PeerRefused(
                f"{why}: nodes rejoin one at a time", hint="No action is needed; the agent will retry."
            )

        self._context.jobs.permit_from = holder
