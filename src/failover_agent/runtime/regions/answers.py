"""Answer the partner's agents, and describe the pair for `failoverctl status`."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Literal

from failover_agent.core.model import LeaseItem, Mode, NodeReport, Pairing, Server, ServerState, Unknown
from failover_agent.core.regions.partner import PartnerAnswer, PartnerLease, PartnerView, is_qualified
from failover_agent.core.regions.problems import SILENT_S
from failover_agent.core.regions.terms import wrote_last
from failover_agent.core.requests import OperatorRequest
from failover_agent.json_values import encode
from failover_agent.runtime.context import AgentContext
from primacy_base.common.cluster_status import PartnerStatus


def answer_partner(
    context: AgentContext,
    request: OperatorRequest,
    report: Callable[[], NodeReport],
    execute: Callable[[OperatorRequest], dict[str, object]],
) -> dict[str, object]:
    """Answer a request from the partner. The lease is read now, because its age counts for the asker (X1)."""
    regions = context.regions
    step = request.text("step")
    names = (request.text("from"), request.text("for"))
    if regions is None or request.kind != "region" or names != (regions.partner.cluster, regions.cluster):
        return {"ok": False, "why": f"{context.me} of {context.settings.cluster} has no partner {names[0]!r}"}

    if step == "switchover":
        return execute(request)
    if step == "await-writer":
        return execute(OperatorRequest(step, {"primary": request.text("primary"), "writer": regions.cluster}))
    if step != "look":
        return {"ok": False, "why": f"the partner may not order {step!r}"}

    if request.words.get("wake") is True:
        regions.waker.set()
    item = context.ports.store.read()
    if isinstance(item, Unknown):
        return {"ok": False, "why": f"it cannot read its lease: {item.why}"}
    obstacle = regions.obstacle(context.settings.most_members, for_partner=True)
    answer = PartnerAnswer(_partner_lease(item) if item else None, report(), obstacle)
    return {"ok": True, "answer": encode(answer)}


def _partner_lease(item: LeaseItem) -> PartnerLease:
    holder = item.holder.name if item.holder else ""
    return PartnerLease(
        item.system_identifier, item.pairing, holder, item.timeline, item.highest_timeline, item.lsn
    )


def partner_status(
    context: AgentContext, item: LeaseItem | None, own_report: NodeReport
) -> PartnerStatus | None:
    if context.regions is None:
        return None

    view = context.regions.view()
    own = item.pairing if item else None
    reports = (own_report, *(peer.report for peer in context.peer_reports()))
    holder = next((report for report in reports if report.holds_lease), None)
    writes = own is not None and own.state == "writer"
    if writes:
        leader = view.holder
        primary = holder
    else:
        leader = holder
        primary = view.holder

    left_s = max(0.0, view.permitted_until - context.ports.clock.now())
    status: PartnerStatus = {
        "cluster": view.cluster,
        "region": context.regions.partner.region,
        "state": _state(own),
        "term": own.term if own else 0,
        "writer": _writer(context.settings.cluster, own),
        "mode": _mode(item),
        "partner_state": _state(view.pairing) if view.lease and view.silent_s <= SILENT_S else "",
        "holder": view.holder.name if view.holder else "",
        "reachable": view.silent_s <= SILENT_S,
        "silent_s": None if math.isinf(view.silent_s) else round(view.silent_s, 1),
        "witness": _witness(view),
        "streaming": _streams(leader),
        "lag_bytes": _lag_bytes(leader, primary),
        "permission_s": round(left_s, 1) if writes else None,
        "ended": own is not None and view.shows_end(own.term),
        "wrote_last": own is not None and wrote_last(own, view),
        "first_copy": _is_first_copy(item, reports, view),
    }
    if view.is_foreign:
        status["is_source"] = True
    return status


def _is_first_copy(item: LeaseItem | None, reports: Sequence[NodeReport], view: PartnerView) -> bool:
    """True while a standby cluster is being built. A lease has timeline 0 until a holder has had data."""
    if item is None:
        servers = [report.server for report in reports]
        is_empty = all(isinstance(one, Server) and one.state is ServerState.ABSENT for one in servers)
        return is_empty and (view.pairing is None or view.pairing.state == "writer")  # or we were the writer
    if item.follows:
        return item.timeline == 0
    # The writer excuses only a copy that is running, so that one of the two reports a copy that is stuck.
    is_cloning = view.holder is not None and view.holder.job == "clone"
    return is_cloning and view.lease is not None and view.lease.timeline == 0


def _state(pairing: Pairing | None) -> str:
    if pairing is None:
        return "unattached"
    return pairing.state if pairing.is_attached else "detached"


def _mode(item: LeaseItem | None) -> Mode | Literal[""]:
    """Return the replication mode; in a standby cluster, the one that applies once it writes."""
    if item is None:
        return ""
    return item.pairing.mode if item.pairing and item.follows else item.mode


def _writer(cluster: str, own: Pairing | None) -> str:
    if own is None or not own.is_attached:
        return ""
    return own.partner if own.state == "standby" else cluster


def _witness(view: PartnerView) -> str:
    if not view.has_witness:
        return "none"
    return "reachable" if view.witness_silent_s <= SILENT_S else "unreachable"


def _streams(leader: NodeReport | None) -> bool | None:
    """Return whether the standby leader streams from the partner; None if that is unknown."""
    server = _leading_server(leader)
    return None if server is None else server.streaming and is_qualified(server.upstream)


def _lag_bytes(leader: NodeReport | None, primary: NodeReport | None) -> int | None:
    """Return the standby leader's lag. One of the two reports is from the other region, and up to 5 s old."""
    server = _leading_server(leader)
    end = primary.server.received_lsn if primary and isinstance(primary.server, Server) else 0
    if server is None or not end:
        return None
    return max(0, max(end, server.received_lsn) - server.replayed_lsn)


def _leading_server(report: NodeReport | None) -> Server | None:
    if report is None or not report.leads:
        return None
    return report.server if isinstance(report.server, Server) else None
