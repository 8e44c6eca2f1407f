"""Begin and end a pair: `failoverctl region attach` and `detach`."""

from __future__ import annotations

from failover_agent.core.model import LeaseItem, Pairing, Unknown
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import PartnerAnswer, Witness
from failover_agent.runtime.commands.command import LOOK_FIRST
from failover_agent.runtime.lease.changes import if_paired_as
from failover_agent.runtime.regions import witness
from failover_agent.runtime.regions.steps import AGAIN, Step

WRITE_S = 15.0  # allows for a brief DynamoDB outage
PROMOTE_S = 60.0


def attach(step: Step) -> dict[str, object]:
    """Make this cluster the writer of a new pair. In an existing pair, only restore a deleted witness."""
    item, parity = step.held().item, step.regions.view().parity
    if item.is_paired:
        return {"changed": _restore_witness(step, step.attached()), "term": step.attached().term}
    _check_this_cluster(step, item)
    if _ask_partner(step).lease is not None:
        raise step.refused(
            f"{step.partner} already has a lease, and so data of its own",
            "a partner without data",
            f"Attach on the cluster whose data is to stay. To replace that of {step.partner}, remove it with"
            " teardown.yml and build it again.",
        )
    before = step.read_witness() if step.regions.partner.witness else None
    ended = max(item.pairing.term if item.pairing else 0, before.term if before and before.ended else 0)
    term = terms.next_own(max(step.regions.view().highest_term - 1, ended), parity)  # an attempt's is reused
    if step.regions.partner.witness:
        step.write_witness(Witness(term), before)
    else:
        step.regions.take_without_witness(term)

    def is_written() -> bool:
        mine = step.held()
        if not mine.item.is_paired and step.regions.view().permitted_until > mine.valid_until:
            step.context.keeper.write_change(mine.epoch, lambda old: terms.attached(old, step.partner, term))
        return step.held().item.is_paired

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
        "a restore is in progress": context.restores.order is not None and not context.restores.order.is_over,
    }
    if why := next((reason for reason, holds in busy.items() if holds), ""):
        raise step.refused(why, "a cluster that can be paired", f"{AGAIN} when that has ended.")
    heard = {member.name: context.ask(member.name) for member in context.settings.others}
    if unready := [name for name, h in heard.items() if h is None or h.report.partner != step.partner]:
        raise step.refused(
            f"{', '.join(unready)} does not answer, or does not know of {step.partner}",
            "the partner in every node's agent.yml",
            "Nothing was changed. Start all nodes, and run playbooks/site.yml.",
        )


def _ask_partner(step: Step) -> PartnerAnswer:
    answer = step.regions.poll()
    if isinstance(answer, Unknown):
        hint = f"Nothing was changed. Run playbooks/site.yml with the inventory of {step.partner}."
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
    item = step.held().item
    if item.pairing is None or not item.is_paired:
        return {"changed": False, "promoted": False, "primary": step.primary()}
    own = step.attached()
    if item.follows:
        _promote(step)
        _tell_witness(step, own)
    else:
        _end_as_writer(step, own)
    return {"changed": True, "promoted": item.follows, "primary": step.primary()}


def _is_detached(step: Step) -> bool:
    item = step.context.keeper.latest()
    return item is not None and item.pairing is not None and item.pairing.state == "detached"


def _promote(step: Step) -> None:
    context = step.context
    step.running_standby()
    ticket = context.pending.place(step.asked.order)
    if ticket is None:
        raise step.refused("another region command is in progress", "one at a time", LOOK_FIRST)
    context.wake()
    try:
        step.wait(lambda: _is_detached(step) and step.primary(), PROMOTE_S, "no node serves")
    finally:
        context.pending.withdraw(ticket)


def _tell_witness(step: Step, own: Pairing) -> None:
    """Tell a writer that cannot reach this cluster. If that fails, it stays attached, which is safe."""
    found = step.regions.read_witness() if step.regions.partner.witness else None
    if isinstance(found, Witness) and found.term <= own.term and step.regions.partner.witness:
        witness.replace(step.regions.partner.witness, Witness(own.term, ended=True), found)


def _end_as_writer(step: Step, own: Pairing) -> None:
    is_gone = step.asked.order.words.get("partner_is_gone") is True
    asks_witness = step.regions.partner.witness is not None and not is_gone
    if not asks_witness and isinstance(step.regions.poll(), PartnerAnswer) and is_gone:
        hint = "Nothing was changed. Detach in the standby cluster instead."
        raise step.refused(f"{step.partner} still answers", "a partner that is gone", hint)
    before = step.read_witness() if asks_witness else None
    if step.regions.view().highest_term > own.term:
        hint = f"{AGAIN} when `failoverctl status` shows this cluster as the standby."
        raise step.refused(f"{step.partner} has begun a takeover", "this cluster to be the writer", hint)
    if asks_witness:
        step.write_witness(Witness(own.term, ended=True), before)

    def is_written() -> bool:
        if not _is_detached(step):
            step.context.keeper.write_change(step.held().epoch, if_paired_as(own, terms.detached))
        return _is_detached(step)

    step.wait(is_written, WRITE_S, "the lease still names the pair")
