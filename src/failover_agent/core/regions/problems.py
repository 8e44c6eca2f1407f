"""The problems of a pair that need an operator's attention, as errors. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator

from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.facts import regions as region_facts
from failover_agent.core.regions import terms
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import (
    AgentError,
    DetachIncomplete,
    NoWritePermission,
    PartnerDetached,
    PartnerUnreachable,
    SourcePromoted,
    WitnessUnreachable,
)

SILENT_S = 15.0  # three reads of a node that does not hold the lease
_MAY_TAKE_OVER = (
    "Check the partner's nodes, the peering's routes, and port 8009 between the regions. If its region is"
    " lost, `primacy region takeover` shows what a takeover would lose."
)


def problems(s: Snapshot) -> Iterator[AgentError]:
    item = s.item()
    view = s.partner
    if item is None or item.pairing is None or not item.is_paired:
        return

    partner = f"partner {item.pairing.partner}"
    if view is None or view.cluster != item.pairing.partner:
        yield _about(PartnerUnreachable, partner, "not in this node's agent.yml", "the partner of the lease")
    elif min(view.silent_s, view.running_s) > SILENT_S:
        hint = _MAY_TAKE_OVER if item.follows else PartnerUnreachable.remedy
        yield PartnerUnreachable.about(
            partner, value=_silence(view.silent_s), expected="an answer", hint=hint
        )
    if view is not None and view.has_witness and min(view.witness_silent_s, view.running_s) > SILENT_S:
        yield _about(WitnessUnreachable, "the witness", _silence(view.witness_silent_s), "its item")

    may_not_write = region_facts.i_hold_the_writers_lease(s) and region_facts.i_lack_write_permission(s)
    if may_not_write and not region_facts.a_later_term_has_begun(s):
        yield _about(NoWritePermission, f"write permission in term {item.pairing.term}", "expired", "renewed")

    if view is None:
        return
    source_must_follow = view.is_foreign and view.pairing is not None and view.pairing.state == "standby"
    if source_must_follow and view.holder is not None and view.holder.serving:
        yield _about(SourcePromoted, view.holder.name, "a primary", "a standby of this cluster")

    has_ended = region_facts.the_pair_has_ended(s) or view.shows_end(item.pairing.term)
    if terms.is_detaching_alone(item.pairing, view) and not terms.partner_has_left(view):
        yield _about(DetachIncomplete, f"term {item.pairing.term}", "no cluster writes in it", "a writer")
    elif has_ended and (
        item.follows or not peer_facts.any_node_has_data(s)
    ):  # a writer with data detaches too
        yield _about(PartnerDetached, partner, "detached", "a writer to follow")


def _silence(silent_s: float) -> str:
    return "no answer" if math.isinf(silent_s) else f"no answer for {silent_s:.0f} s"


def _about(kind: type[AgentError], object: str, value: str, expected: str) -> AgentError:
    return kind.about(object, value=value, expected=expected, hint=kind.remedy)
