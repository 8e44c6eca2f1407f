"""Begin and end a pair: `failoverctl region attach` and `detach`."""

from __future__ import annotations

import threading
from collections.abc import Callable

from failover_agent.core.model import LeaseItem, Pairing, Unknown
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import PartnerAnswer, Witness
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import DetachIncomplete, PartnerDetached, RegionRefused, StillWaiting
from failover_agent.ports import witness
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, log_request
from failover_agent.runtime.commands.long_waits import LongWaits, Sighting, work_of_own_holder
from failover_agent.runtime.lease.changes import if_paired_as
from failover_agent.runtime.lease.state import Change
from failover_agent.runtime.regions.loss import replay_outcome
from failover_agent.runtime.regions.steps import AGAIN, POLL_S, Step

WRITE_S = 15.0  # allows for a brief DynamoDB outage
PROMOTE_S = 60.0  # for all but replay and promotion
QUICK_S = 15.0  # a promotion that ends sooner is not asked about its work


def attach(step: Step) -> dict[str, object]:
    """Make this cluster the writer of a new pair, or with `again` of the standby cluster that it left (X8).

    In an existing pair, only restore a deleted witness.
    """
    item = step.held_lease().item
    parity = step.regions.view().parity
    if item.is_paired:
        return {"changed": _restore_witness(step, step.attached()), "term": step.attached().term}

    _check_this_cluster(step, item)
    theirs = _ask_partner(step).lease
    if theirs is not None and step.call.request.words.get("again") is True:
        if why := terms.why_not_again(item, theirs, parity):
            hint = (
                "Nothing was changed. For a new version, run `primacy upgrade --partner PARTNER_INVENTORY`."
            )
            raise step.refused(f"{step.partner} {why}", "a standby cluster with this cluster's data", hint)
    elif theirs is not None:
        raise step.refused(
            f"{step.partner} already has a lease, and so data of its own",
            "a partner without data",
            f"Attach on the cluster whose data is to stay. If {step.partner} is still a standby cluster, add"
            " --again. To replace its data, remove it with `primacy -i PARTNER_INVENTORY teardown` and"
            " build it again.",
        )

    before = step.read_witness() if step.regions.partner.witness else None
    ended_in_lease = item.pairing.term if item.pairing else 0
    ended_in_witness = before.term if before and before.ended else 0
    ended = max(ended_in_lease, ended_in_witness)
    term = terms.next_own(max(step.regions.view().highest_term - 1, ended), parity)  # an attempt's is reused
    if step.regions.partner.witness:
        step.write_witness(Witness(term), before)
    else:
        step.regions.take_without_witness(term)

    def is_written() -> bool:
        held_lease = step.held_lease()
        if not held_lease.item.is_paired and step.regions.view().permitted_until > held_lease.valid_until:
            step.context.keeper.write_change(
                held_lease.epoch, lambda old: terms.attached(old, step.partner, term)
            )
        return step.held_lease().item.is_paired

    step.wait(is_written, WRITE_S, "the lease does not name the pair")
    step.context.journal.event(
        "term", term=term, state="writer", writer=step.regions.cluster, because="attached"
    )
    return {"changed": True, "term": term}


def _check_this_cluster(step: Step, item: LeaseItem) -> None:
    context = step.context
    if not context.keeper.serving_epoch():
        raise step.refused(f"{context.me} is not serving", "a running primary", f"{AGAIN} when it is.")
    busy = {
        "Pacemaker chooses its primary": item.stack != "agents",
        "a major upgrade is in progress": item.is_upgrading or context.upgrades.is_open(),
        "it has two generations": context.generations.other is not None or not item.clients,
        "a restore is in progress": context.restores.request is not None
        and not context.restores.request.is_over,
    }
    for why, applies in busy.items():
        if applies:
            raise step.refused(why, "a cluster that can be paired", f"{AGAIN} when that has ended.")

    peers = {member.name: context.ask(member.name) for member in context.settings.others}
    unready = [name for name, peer in peers.items() if peer is None or peer.report.partner != step.partner]
    if unready:
        raise step.refused(
            f"{', '.join(unready)} does not answer, or does not know of {step.partner}",
            "the partner in every node's agent.yml",
            "Nothing was changed. Start all nodes, and run `primacy apply` on the controller.",
        )


def _ask_partner(step: Step) -> PartnerAnswer:
    answer = step.regions.poll()
    if isinstance(answer, Unknown):
        hint = (
            "Nothing was changed. Run `primacy -i PARTNER_INVENTORY apply` with the inventory of"
            f" {step.partner}."
        )
        raise step.refused(f"no agent of {step.partner} answers ({answer.why})", "an answer", hint)
    return answer


def _restore_witness(step: Step, own: Pairing) -> bool:
    """Write a missing witness, if the partner confirms that no later term has begun. True if it was."""
    if step.regions.partner.witness is None or step.regions.read_witness() is not None:
        return False
    _ask_partner(step)
    if own.state != "writer" or step.regions.view().highest_term > own.term:
        return False
    step.write_witness(Witness(own.term), None)
    return True


def detach(step: Step) -> dict[str, object]:
    """End the pair. A standby cluster is promoted; a writer first rules out a takeover (X2)."""
    item = step.held_lease().item
    if item.pairing is None or not item.is_paired:
        return {"changed": False, "promoted": False, "primary": step.primary()}
    own = step.attached()
    if item.follows and step.call.request.words.get("as_writer") is True:
        hint = f"Nothing was changed. Run the command in {step.partner}."
        raise step.refused("this is the standby cluster", "the writer, for --as-writer", hint)

    result: dict[str, object] = {}
    wants_copy = step.call.request.words.get("independent_copy") is True
    if wants_copy and (not item.follows or step.call.request.words.get("partner_is_gone")):
        hint = "Nothing was changed. Run the command without --independent-copy, or with that flag alone."
        raise step.refused("--independent-copy does not apply", "a standby cluster, and no other flag", hint)

    if step.call.request.words.get("partner_is_gone") is True:
        result = _leave_partner(step, own, follows=item.follows)
    elif item.follows:
        if not wants_copy:
            _refuse_unseen_writer(step, own)
        try:
            _promote(step, LongWaits(step.call), own.term, dict)
        except StillWaiting:  # this cluster no longer follows, and the client only waits from here on
            _mark_witness_ended(step, own)
            raise
        _mark_witness_ended(step, own)
    else:
        _end_as_writer(step, own)
    return {"changed": True, "promoted": item.follows, "primary": step.primary()} | result


def _refuse_unseen_writer(step: Step, own: Pairing) -> None:
    """Refuse a second writer unless the first is seen to serve. Otherwise a replacement may be meant (X6)."""
    answer = step.regions.poll()
    view = step.regions.view()
    if isinstance(answer, Unknown):
        why = f"no agent of {step.partner} answers ({answer.why})"
    elif not answer.report.serving:
        why = f"no primary of {step.partner} serves"
    elif (own.state, own.streamed) != ("standby", True) or view.highest_term > own.term:
        why = f"this cluster has not replicated what {step.partner} writes"
    else:
        return
    if terms.is_detaching_alone(own, view) and not terms.partner_has_left(view):
        hint = DetachIncomplete.remedy
    elif view.shows_end(own.term):
        hint = PartnerDetached.remedy
    else:
        hint = (
            "To replace the writer, run `primacy region takeover`, or `detach --partner-is-gone` if the"
            f" witness is lost too. To accept writes beside {step.partner}, even after it returns, run"
            " `detach --independent-copy`."
        )
    raise step.refused(why, "a serving writer that this cluster follows", f"Nothing was changed. {hint}")


def _is_detached(step: Step) -> bool:
    item = step.context.keeper.latest()
    return item is not None and item.pairing is not None and item.pairing.state == "detached"


def _promote(step: Step, waits: LongWaits, term: int, details: Callable[[], dict[str, object]]) -> None:
    """Detach, and wait while replay and the promotion advance. Raises RegionRefused and StillWaiting."""
    context = step.context
    slow_from = context.ports.clock.now() + QUICK_S

    def sight() -> Sighting:
        if _is_detached(step) and step.primary():
            return True, None
        item = context.keeper.latest()
        if item is None or item.follows or context.ports.clock.now() < slow_from:
            return False, None
        return False, work_of_own_holder(context)

    def result() -> dict[str, object]:
        return {"changed": True, "promoted": True, "primary": context.me, **details()}

    step.running_standby()
    ticket = context.pending.place(OperatorRequest("region", {"step": "detach", "term": term}))
    if ticket is None:
        raise step.refused("another region command is in progress", "one at a time", CHECK_STATUS_FIRST)
    context.wake()
    try:
        if not waits.for_promotion(context.me, sight, result, stalled_s=PROMOTE_S, every_s=POLL_S):
            why = f"no node serves after {PROMOTE_S:g} s"
            raise step.refused(why, "a completed command", step.why_none_serves())
    finally:
        context.pending.withdraw(ticket)


def _mark_witness_ended(step: Step, own: Pairing) -> None:
    """Tell a writer that cannot reach this cluster. If that fails, it stays attached, which is safe."""
    store = step.regions.partner.witness
    if not store:
        return
    found = step.regions.read_witness()
    if isinstance(found, Witness) and found.term <= own.term:
        witness.replace(store, Witness(own.term, ended=True), found)


def _end_as_writer(step: Step, own: Pairing) -> None:
    has_witness = step.regions.partner.witness is not None
    if not has_witness:
        answer = step.regions.poll()
        if isinstance(answer, Unknown):
            hint = f"{AGAIN} when it answers, or stop its instances and add --partner-is-gone."
            why = f"{step.partner} may have taken over: there is no witness, and no answer ({answer.why})"
            raise step.refused(why, "an answer", hint)

    before = step.read_witness() if has_witness else None
    _refuse_overtaken(step, own)
    if has_witness:
        step.write_witness(Witness(own.term, ended=True), before)
    _write_end(step, if_paired_as(own, terms.detached))


def _refuse_overtaken(step: Step, own: Pairing) -> None:
    if step.regions.view().highest_term > own.term:
        hint = f"{AGAIN} when `primacy status` shows this cluster as the standby."
        raise step.refused(f"{step.partner} has begun a takeover", "this cluster to be the writer", hint)


def _write_end(step: Step, change: Change) -> None:
    def is_written() -> bool:
        if not _is_detached(step):
            step.context.keeper.write_change(step.held_lease().epoch, change)
        return _is_detached(step)

    step.wait(is_written, WRITE_S, "the lease still names the pair")


def _leave_partner(step: Step, own: Pairing, *, follows: bool) -> dict[str, object]:
    """Detach in a later term, which stops the partner as soon as it reads this lease or the witness (X6)."""
    regions = step.regions
    answers = isinstance(regions.poll(), PartnerAnswer)
    is_repeated = terms.is_detaching_alone(own, regions.view())  # then the partner can only follow
    if answers and not is_repeated:
        hint = "Nothing was changed. Use `primacy region switchover`, `takeover`, or `detach` without it."
        raise step.refused(f"{step.partner} still answers", "a partner that is gone, for this flag", hint)

    found = regions.read_witness() if regions.partner.witness else None
    view = regions.view()
    waits = LongWaits(step.call)
    continues = is_repeated and _has_waited(step, own.term)
    term = own.term if continues else terms.last_term(own, view)
    change = if_paired_as(own, lambda item: terms.left_alone(item, term))

    def details() -> dict[str, object]:
        witnessed = regions.view().witness == Witness(term, ended=True)
        return {"term": term, "witnessed": witnessed, **(replay_outcome(step) if follows else {})}

    if follows:
        if not is_repeated or terms.partner_has_left(view):
            step.refuse_ended(own)
        if step.call.request.words.get("skip_archive") is True:
            step.context.archive_replay.skipped_term = term
        if not continues:
            _begin_last_term(step, change)
        try:
            _outwait_writer(step, waits, term)
        except RegionRefused:
            step.context.archive_replay.cancel("the detach has failed")
            raise
        _promote(step, waits, term, details)
    else:
        _refuse_overtaken(step, own)
        _write_end(step, change)
        regions.record_end(term, found)
    return details()


def _has_waited(step: Step, term: int) -> bool:
    """True if this request continues a command that has outwaited the writer here, in this term."""
    words = step.call.request.words
    return (words.get("since_epoch"), words.get("since_term")) == (step.held_lease().epoch, term)


def _begin_last_term(step: Step, change: Change) -> None:
    step.running_standby()
    log_request(step.context, step.call.request, step.held_lease().epoch)
    step.context.keeper.write_change(step.held_lease().epoch, change)


def _outwait_writer(step: Step, waits: LongWaits, term: int) -> None:
    """Write the term to the witness if that answers; then wait and replay as a takeover does (X2, X9).

    A witness that returns meanwhile may have permitted the writer once more, so both begin again. Raises
    StillWaiting during a long replay, and the client repeats the command.
    """
    clock = step.context.ports.clock
    archive_replay = step.context.archive_replay

    def wait() -> None:
        archive_replay.cancel("the partner may have written more")
        archive_replay.begin(step.held_lease().epoch, term)
        clock.wait(threading.Event(), terms.TAKEOVER_WAIT_S)

    def has_replayed() -> bool:
        _check_last_term(step, term)
        if archive_replay.current is None and step.context.jobs.doing():  # PostgreSQL is starting again
            return False
        return archive_replay.finish(step.held_lease().epoch, term)

    if _tells_witness(step, term) or not _has_waited(step, term):
        wait()
    if archive_replay.is_pending() and _tells_witness(step, term):  # before a replay that cannot be undone
        wait()
    waits.for_archive(has_replayed, archive_replay.work, term)
    if _tells_witness(step, term):
        wait()
        waits.for_archive(has_replayed, archive_replay.work, term)


def _check_last_term(step: Step, term: int) -> None:
    if step.attached().term != term:
        why = f"the lease does not name term {term}"
        raise step.refused(why, "this cluster's last term", CHECK_STATUS_FIRST)
    if terms.partner_has_left(step.regions.view()):  # it follows no term any more
        raise step.refused(f"{step.partner} has detached too", "one writer", PartnerDetached.remedy)


def _tells_witness(step: Step, term: int) -> bool:
    """Write the last term to a witness that answers with an earlier one. True if it did."""
    found = step.regions.read_witness() if step.regions.partner.witness else Unknown("there is none")
    _check_last_term(step, term)
    if isinstance(found, Unknown) or (found is not None and found.term >= term):
        return False
    step.write_witness(Witness(term, ended=True), found)
    return True
