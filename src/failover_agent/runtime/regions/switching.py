"""Change the writing cluster: `failoverctl region switchover` and `takeover`."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.failover.foresight import Backlog
from failover_agent.core.model import NodeReport, Pairing, Server, Unknown
from failover_agent.core.regions import readiness, terms
from failover_agent.core.regions.partner import PartnerAnswer, Witness, qualified
from failover_agent.core.replication.slots import NOTHING_RETAINED, lost_by_promotion
from failover_agent.errors import AgentError
from failover_agent.runtime.actions import logical_slots, unlogged
from failover_agent.runtime.actions.targets import measure_backlogs
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, log_request
from failover_agent.runtime.commands.long_waits import LongWaits, Sighting, work_of_holder, work_of_own_holder
from failover_agent.runtime.commands.switchover import HANDOVER_TIMEOUT_S, TARGET_SERVES_S, await_handover
from failover_agent.runtime.lease.changes import if_paired_as
from failover_agent.runtime.regions.loss import as_promoted, preview
from failover_agent.runtime.regions.steps import AGAIN, POLL_S, Step

TAKEOVER_S = 90.0  # allows for a new standby leader, which waits again
SLOTS_HINT = (
    "Nothing was changed. No logical slot reaches the partner. To accept that their consumers must"
    " resynchronize, add --lose-logical-slots."
)


def switch_over(step: Step) -> dict[str, object]:
    """Make the standby cluster the writer, and return once it serves clients."""
    own = step.attached()
    cluster = step.regions.cluster
    request = step.call.request
    if own.state == "standby":
        writer = step.partner
        standby = cluster
    else:
        writer = cluster
        standby = step.partner

    if request.text("to") not in ("", writer, standby):
        why = f"{request.text('to')!r} is not a cluster of this pair"
        raise step.refused(why, f"{standby} or {writer}", f"Specify --to {standby}.")
    if own.state == "taking over":
        raise step.refused(f"{cluster} is taking over", "a writer", f"{AGAIN} when it serves.")
    if request.text("to") == writer:
        return {"changed": False, "writer": writer, "term": own.term}

    if own.state == "writer":
        return _hand_over(step, own)
    return _ask_writer(step)


def _ask_writer(step: Step) -> dict[str, object]:
    request = step.call.request
    answer = step.regions.poll()
    if isinstance(answer, Unknown) or request.text("from"):
        why = answer.why if isinstance(answer, Unknown) else "neither cluster is the writer"
        hint = "Nothing was changed. If the writer's region is lost, run `primacy region takeover`."
        raise step.refused(f"no writer answers ({why})", "a writer", hint)

    words = {**request.words, "to": step.regions.cluster}
    response = step.regions.send(answer.report.name, words, step.command.within_s - 5)
    if isinstance(response, Unknown) or "ok" not in response:
        why = response.why if isinstance(response, Unknown) else str(response.get("why"))
        raise step.refused(f"{answer.report.name} does not answer ({why})", "an answer", CHECK_STATUS_FIRST)
    return dict(response)


def _hand_over(step: Step, own: Pairing) -> dict[str, object]:
    context = step.context
    waits = LongWaits(step.call)
    _require_consent_to_slots(step)
    emptied = unlogged.require_consent(context, step.call.request)

    def measure() -> tuple[str, Backlog]:
        return _measure_leader(step, own)

    waits.for_replay(measure, lambda: "")
    waits.for_checkpoint(stops_cleanly=True)
    waits.for_replay(measure, lambda: "")
    _require_consent_to_slots(step)  # one may have been created meanwhile
    log_request(context, step.call.request, step.held_lease().epoch)

    lost = lost_by_promotion(context.slots.retained_wal, NOTHING_RETAINED)
    late = step.refused(
        f"the handover has not ended after {HANDOVER_TIMEOUT_S:g} s", "a new term", CHECK_STATUS_FIRST
    )
    done = await_handover(step.command, step.call, late)

    def result_so_far() -> dict[str, object]:
        return {
            "changed": True,
            "from": step.regions.cluster,
            "writer": step.partner,
            "term": own.term + 1,
            "primary": "",
            "outage_s": round(context.ports.clock.now() - done.since, 3),
            "lost_logical_slots": list(lost),
            **emptied.plain(),
        }

    if step.regions.partner.is_foreign:  # its operator promotes it
        return result_so_far()
    primary = _await_primary(step, waits, result_so_far)
    return result_so_far() | {"primary": primary}


def _require_consent_to_slots(step: Step) -> None:
    """The word `may_lose` is as for a switchover. No logical slot reaches the partner. Raises AgentError."""
    if (may_lose := step.call.request.names("may_lose")) is None:
        return
    try:
        logical_slots.require_consent(step.context, step.partner, NOTHING_RETAINED, may_lose)
    except AgentError as error:
        error.hint = SLOTS_HINT
        raise


def _measure_leader(step: Step, own: Pairing) -> tuple[str, Backlog]:
    """Return the partner's standby leader and its backlog. Raises RegionRefused if it could not serve."""
    leader, end = _require_ready(step, own)

    def ask(name: str) -> NodeReport | None:
        answer = step.regions.poll()
        return answer.report if isinstance(answer, PartnerAnswer) and answer.report.name == name else None

    return leader.name, measure_backlogs(step.context, {leader.name: leader}, ask, end)[leader.name]


def _await_primary(step: Step, waits: LongWaits, result: Callable[[], dict[str, object]]) -> str:
    """Return the partner's node that serves in the term that it was given. Raises RegionRefused."""
    answers: list[PartnerAnswer] = []

    def sight() -> Sighting:
        answer = step.regions.poll()
        answers[:] = [answer] if isinstance(answer, PartnerAnswer) else []
        return (answers[0].report.serving, work_of_holder(answers[0].report)) if answers else (False, None)

    def hint() -> str:
        found = readiness.obstacle(answers[0]) if answers else None
        status = "`primacy -i PARTNER_INVENTORY status` shows why"
        first = f"{found.why}: {found.remedy}" if found else status
        return (
            f"Neither cluster accepts writes. In the partner {step.partner}, {first}. To write here again"
            f" instead, run `primacy region takeover --accept-loss` in {step.regions.cluster}: it loses"
            f" only what {step.partner} has committed meanwhile."
        )

    if not waits.for_promotion(step.partner, sight, result, stalled_s=TARGET_SERVES_S, every_s=POLL_S):
        why = f"{step.partner} has the next term, but does not serve after {TARGET_SERVES_S:g} s"
        raise step.refused(why, "a completed command", hint())
    return answers[0].report.name


def _require_ready(step: Step, own: Pairing) -> tuple[NodeReport, int]:
    """Return the standby leader's report, and where the WAL here ended just before. Raises RegionRefused."""
    context = step.context
    hint = f"{AGAIN} when `primacy status` shows {step.partner} streaming."
    server = context.ports.postgres.observe()
    answer = step.regions.poll()
    if not context.keeper.serving_epoch() or not isinstance(server, Server):
        raise step.refused(f"{context.me} is not serving", "a running primary", f"{AGAIN} when it is.")
    if isinstance(answer, Unknown):
        raise step.refused(f"no agent of {step.partner} answers ({answer.why})", "an answer", hint)

    theirs = answer.lease.pairing if answer.lease else None
    leader = answer.report.server
    name = answer.report.name
    is_standby_in_term = theirs is not None and (theirs.state, theirs.term) == ("standby", own.term)
    if not is_standby_in_term or not answer.report.leads:
        raise step.refused(f"{step.partner} has no standby leader in term {own.term}", "one", hint)
    if found := readiness.obstacle(answer):
        hint = f"Nothing was changed. In the partner {step.partner}, {found.remedy}. Then try again."
        raise step.refused(f"{step.partner} could not serve: {found.why}", "a cluster that can serve", hint)

    me = qualified(step.regions.cluster, context.me)
    streams = isinstance(leader, Server) and leader.streaming and leader.upstream == me
    if not isinstance(leader, Server) or not streams or not answer.report.hears_partner:
        raise step.refused(f"{name} is not streaming from {me}, or cannot reach its agent", "streaming", hint)

    lag = server.received_lsn - leader.received_lsn
    if lag > context.settings.lag_limit_bytes:
        raise step.refused(f"{name} lags by {lag} bytes", f"at most {context.settings.lag_limit_bytes}", hint)
    return answer.report, server.received_lsn


def take_over(step: Step) -> dict[str, object]:
    """Make this cluster the writer without the partner's help. Without `accept_loss`, only show the loss."""
    own = step.attached()
    regions = step.regions
    # Before any request: the new term may reserve one meanwhile.
    highest = step.held_lease().item.highest_timeline
    if own.state == "writer" and step.primary():
        done = {"changed": False, "writer": regions.cluster, "term": own.term, "primary": step.primary()}
        match step.call.request.words:
            case {"loss": dict(shown), "highest_timeline": int(highest_before)}:  # see `result_so_far`
                return done | {"loss": as_promoted(step, shown, highest_before)}
        return done

    before = step.read_witness() if regions.partner.witness else None
    step.refuse_ended(own)
    if own.state == "writer" and regions.view().highest_term > own.term:  # its loss cannot be shown yet
        hint = f"{AGAIN} when `primacy status` shows this cluster as the standby."
        raise step.refused(f"{step.partner} has begun a takeover", "a standby cluster", hint)

    loss = preview(step, own) if own.state != "writer" else {}
    if step.attached().term != own.term:  # it began while the others were asked
        again = take_over(step)  # a writer no longer knows what it lacks, but this request saw it before
        if again["changed"] and not again["loss"]:
            return again | {"loss": as_promoted(step, loss, highest)}
        return again

    step.refuse_ended(own)  # the partner may just have answered so
    if step.call.request.words.get("accept_loss") is not True:
        return {"changed": False, "writer": regions.cluster if not loss else step.partner, "loss": loss}

    log_request(step.context, step.call.request, step.held_lease().epoch)
    began = step.context.ports.clock.now()
    view = regions.view()
    is_ours = own.state != "standby" and view.highest_term <= own.term
    term = own.term if is_ours else terms.term_to_take(own, view.highest_term, view.parity)
    if step.call.request.words.get("skip_archive") is True:
        step.context.archive_replay.skipped_term = term
    if regions.partner.witness is None:
        _take_without_witness(step, own, term)
    elif not is_ours and before != Witness(term):
        step.write_witness(Witness(term), before)

    def result_so_far() -> dict[str, object]:
        """A client that is left to await the promotion sends the last two back, to learn the real loss."""
        return {
            "changed": True,
            "writer": regions.cluster,
            "term": term,
            "primary": step.primary(),
            "took_s": round(step.context.ports.clock.now() - began, 3),
            "loss": loss,
            "highest_timeline": highest,
        }

    _await_own_primary(step, term, result_so_far)
    result = result_so_far()
    del result["highest_timeline"]
    return result | {"loss": as_promoted(step, loss, highest)}


def _await_own_primary(step: Step, term: int, result: Callable[[], dict[str, object]]) -> None:
    def sight() -> Sighting:
        return (True, None) if _serves(step, term) else (False, work_of_own_holder(step.context))

    waits = LongWaits(step.call)
    if not waits.for_promotion(step.regions.cluster, sight, result, stalled_s=TAKEOVER_S, every_s=POLL_S):
        why = f"no node serves after {TAKEOVER_S:g} s"
        raise step.refused(why, "a completed command", step.why_none_serves())


def _take_without_witness(step: Step, own: Pairing, term: int) -> None:
    """Write the term to the lease first. One that only this agent knew of might begin days later."""
    change = if_paired_as(own, lambda item: terms.following(item, term, step.regions.view().parity))
    if term > own.term and not step.context.keeper.write_change(step.held_lease().epoch, change):
        raise step.refused("DynamoDB did not confirm the new term", "a confirmation", CHECK_STATUS_FIRST)
    if step.attached().term == term:
        step.regions.take_without_witness(term)


def _serves(step: Step, term: int) -> bool:
    item = step.context.keeper.latest()
    if item is None or item.pairing is None:
        return False
    if item.pairing.term > term:
        why = f"another takeover or a detach has begun term {item.pairing.term}"
        raise step.refused(why, "one command at a time", CHECK_STATUS_FIRST)
    return (item.pairing.state, item.pairing.term) == ("writer", term) and bool(step.primary())
