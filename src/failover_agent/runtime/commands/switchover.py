"""Planned switchover: the rules perform the handover, and this command waits for the new primary."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection

from failover_agent.core.failover.foresight import Backlog
from failover_agent.core.failover.unlogged_loss import UnloggedRows
from failover_agent.core.model import LeaseItem
from failover_agent.core.replication.slots import confirmed_positions, synchronizing
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError, PeerRefused, PeerSilent, PostgresFailed
from failover_agent.runtime.actions import logical_slots, unlogged
from failover_agent.runtime.actions.handover import HandedOver
from failover_agent.runtime.actions.targets import assess, considered
from failover_agent.runtime.commands.await_writer import reached_after_s
from failover_agent.runtime.commands.command import (
    CHECK_STATUS_FIRST,
    WITHOUT_THE_PRIMARY,
    Command,
    CommandContext,
    log_request,
    member,
)
from failover_agent.runtime.commands.long_waits import LongWaits, Sighting, work_of_holder
from failover_agent.runtime.context import AgentContext

HANDOVER_TIMEOUT_S = 60.0  # for the old primary to start and finish the handover
TARGET_SERVES_S = 30.0  # for the target to serve after that, not counting its replay and promotion
PROTECTED_S = 8.0  # for a standby to join the new primary's sync set
FIRST_ASK_S = 0.15  # no target is ready sooner, and each poll slows its promotion
ASK_S = 0.05  # between two polls of the target
READ_S = 0.2  # between two reads of the lease


class Switchover(Command):
    """The word `may_lose` lists the logical slots whose loss is accepted. Without it, any is.

    Only the word `lose_unlogged_rows`, or the setting of that name, accepts the loss of unlogged rows.
    """

    kind = "switchover"
    promotes = "to"
    within_s = 100.0

    def does(self, request: OperatorRequest) -> str:
        return f"switch over to {request.text('to') or 'the best standby'}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        if request.text("to"):
            member(request, "to", members)
        request.names("may_lose")

    def when_silent(self, call: CommandContext) -> str:  # noqa: ARG002  # inherited
        return f"{CHECK_STATUS_FIRST} {WITHOUT_THE_PRIMARY}"

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Return once the target is serving clients and, if that takes only moments, could be replaced."""
        context = call.context
        held_lease = context.keeper.held_lease()
        waits = LongWaits(call)
        waits.require_same_primary()
        emptied = UnloggedRows()
        if held_lease is not None and not held_lease.item.follows:
            emptied = unlogged.require_consent(context, call.request)
            stops_cleanly = held_lease.item.needs_every_member or context.pending.keeps_unlogged
            try:
                _prepare(call, waits, stops_cleanly=stops_cleanly)
            except (PeerRefused, PostgresFailed) as error:
                error.hint = f"{error.hint} {WITHOUT_THE_PRIMARY}"
                raise
        log_request(context, call.request, held_lease.epoch if held_lease else 0)

        late = self.refused(
            call.request,
            f"the handover has not ended after {HANDOVER_TIMEOUT_S:g} s",
            expected="the lease to be handed over",
            hint=f"{CHECK_STATUS_FIRST} {WITHOUT_THE_PRIMARY}",
        )

        def result_so_far() -> dict[str, object]:
            return {
                "from": context.me,
                "target": done.target,
                "outage_s": round(context.ports.clock.now() - done.since, 3),
                "lost_logical_slots": list(done.lost_slots),
                **emptied.plain(),
                "replaceable": False,
            }

        with context.pacemaker.hands_free():
            done = await_handover(self, call, late)
            _await_target(context, done, waits, result_so_far)
            result = result_so_far()
            context.journal.event("successor-seen", epoch=done.epoch)

        served_at = context.ports.clock.now()
        result["reached_after_s"] = reached_after_s(context, done.target)
        is_quorum = held_lease is not None and held_lease.item.mode == "quorum"
        result["replaceable"] = not is_quorum or gets_a_sync_set(context, done.epoch)
        return {"ok": True, **result, "served_s": context.ports.clock.now() - served_at}


def _prepare(call: CommandContext, waits: LongWaits, *, stops_cleanly: bool) -> None:
    """Do what takes long while clients are still served. Raises AgentError."""
    context = call.context
    to = call.request.text("to")
    names = considered(context, to)

    def measure() -> tuple[str, Backlog]:
        assessment = assess(context, names)
        return assessment.require_target(), assessment.backlog

    def better() -> str:
        others = [name for name in considered(context, "") if name not in names]
        assessment = assess(context, others)
        return assessment.target if assessment.target and assessment.backlog.is_short else ""

    waits.for_replay(measure, better)
    waits.for_slots(lambda: _awaited_slots(context, names))
    waits.for_checkpoint(stops_cleanly=stops_cleanly)
    waits.for_replay(measure, better)


def _awaited_slots(context: AgentContext, names: Collection[str]) -> tuple[str, int] | None:
    """Return which failover slots the target lacks, and how many bytes the nearest standby is from them."""
    logical_slots.refresh(context)
    ours = context.slots.retained_wal
    if not confirmed_positions(ours):
        return None

    logical_slots.hasten_sync(context, names)  # also for ready slots, which the promotion must advance
    assessment = assess(context, names)
    lacking = {name: synchronizing(ours, theirs) for name, theirs in assessment.slots.items()}
    if not lacking.get(assessment.target):
        return None

    distances = (sum(slots.values()) + assessment.backlogs[name].bytes for name, slots in lacking.items())
    left_bytes = min(filter(None, distances), default=0)
    slots = ", ".join(lacking[assessment.target])
    return f"the logical slots {slots} are not synchronized to {assessment.target} yet", left_bytes


def await_handover(command: Command, call: CommandContext, late: AgentError) -> HandedOver:
    """Have the next round hand over. Raises AgentError."""
    call.context.pending.checkpoint = None
    done = command.wait_for_round(call, HANDOVER_TIMEOUT_S, late).result
    assert isinstance(done, HandedOver), "a request without error has a result"
    return done


def _await_target(
    context: AgentContext, done: HandedOver, waits: LongWaits, result: Callable[[], dict[str, object]]
) -> None:
    def sight() -> Sighting:
        peer = context.ask(done.target)
        if peer is None:
            return False, None
        has_taken_over = peer.report.serving or peer.report.leads
        return has_taken_over and peer.report.epoch > done.epoch, work_of_holder(peer.report)

    context.ports.clock.wait(threading.Event(), FIRST_ASK_S)
    if not waits.for_promotion(done.target, sight, result, stalled_s=TARGET_SERVES_S, every_s=ASK_S):
        raise PeerSilent.about(
            f"switchover to {done.target}",
            value=f"it was offered the lease, but has neither served nor worked for {TARGET_SERVES_S:g} s",
            expected="a running primary",
            hint=f"Check the agent's journal on {done.target}.",
        )


def gets_a_sync_set(context: AgentContext, after_epoch: int) -> bool:
    """Wait until a standby may claim after the new primary. Only in quorum mode does it serve before (S2)."""
    clock = context.ports.clock
    until = clock.now() + PROTECTED_S
    while clock.now() < until:
        item = context.ports.store.read()
        if isinstance(item, LeaseItem) and item.epoch > after_epoch and item.sync.k:
            return True
        clock.wait(threading.Event(), READ_S)
    return False


COMMAND = Switchover()
