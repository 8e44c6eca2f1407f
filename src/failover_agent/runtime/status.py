"""Build the output of `failoverctl status --json` from this node's view of the cluster."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import cast

from failover_agent.core.model import (
    LeaseItem,
    Member,
    NodeReport,
    PeerReport,
    Server,
    ServerState,
    Unknown,
    ZoneRoute,
)
from failover_agent.core.replication.delayed_standby import delayed_first
from failover_agent.core.replication.lsn import show
from failover_agent.core.replication.rejoin import RejoinMethod, choose_rejoin_method
from failover_agent.core.replication.slots import NOTHING_RETAINED, lost_by_promotion
from failover_agent.core.timings import RESTART_TTL_S
from failover_agent.core.upgrade.summary import summary
from failover_agent.errors import AgentError
from failover_agent.runtime.archive import has_clients
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.endpoints import PrimaryRouter
from failover_agent.runtime.observe import Observer
from failover_agent.runtime.regions.answers import partner_status
from primacy_base.common.cluster_status import (
    ArchiveStatus,
    ClusterStatus,
    EndpointStatus,
    LeaseStatus,
    MemberStatus,
    Problem,
    RouteStatus,
    SyncStatus,
)


def cluster_status(
    context: AgentContext,
    observer: Observer,
    router: PrimaryRouter,
    own_report: NodeReport,
    rule: str,
    problems: Iterable[AgentError],
) -> ClusterStatus:
    """Return the status. `rule` is the one that decided this node's last round."""
    peers = {**context.ports.peers.reports(), **context.replica_reports()}
    reports: dict[str, NodeReport | Unknown] = {context.me: own_report}
    for member in (*context.settings.others, *context.settings.replicas):
        answer = peers.get(member.name, Unknown("not asked yet"))
        reports[member.name] = answer.report if isinstance(answer, PeerReport) else answer

    epoch = max(report.epoch for report in _answered(reports))
    holders = [report.name for report in _answered(reports) if report.holds_lease]
    holder = holders[0] if len(holders) == 1 else ""
    members = context.settings.members()
    followed = _primary_server(reports)
    lost = _lost_slots(members, reports, holder)
    restoring = context.restores.request
    other = context.generations.other
    retired = observer.item.retired if observer.item else ()

    rows = [_member(m, reports[m.name], followed, lost.get(m.name, ())) for m in members]
    _add_heartbeat_loss(rows, reports.get(holder))

    return {
        "cluster": context.settings.cluster,
        "generation": context.settings.generation,
        "other_generation": other.number if other else None,
        "clients": has_clients(context),
        "epoch": epoch,
        "holder": holders[0] if len(holders) == 1 else observer.holder_name,
        "mode": observer.item.mode if observer.item else context.settings.mode,
        "paused": bool(observer.item and observer.item.paused),
        "paused_since": observer.item.paused if observer.item else "",
        "stack": observer.item.stack if observer.item else "",
        "sync": _sync(observer.item, reports),
        "system_identifier": _system_identifier(reports),
        "version": context.settings.version,
        "lease": _lease(context, observer.item),
        "members": rows,
        "endpoints": _endpoints(context, router, reports),
        "upgrade": summary(observer.item, _answered(reports)),
        "way_out": context.egress_watch.status(),
        "archive": _archive(reports, holder),
        "fencing": {
            "method": context.settings.fencing.method,
            "when_unanswered": context.settings.fencing.when_unanswered,
            "waits_for": [holder.name for holder in context.fencer.waits_for(context.keeper.held_lease())],
            "fenced": sorted(context.unfencer.fenced),
        },
        "restore": restoring.plain() if restoring else None,
        "retired": [{"node": old.name, "instance": old.instance_id} for old in retired],
        "rule": rule,
        "restart_ttl_s": RESTART_TTL_S,  # playbooks protect an agent without it by a pause (L8)
        "partner": partner_status(context, observer.item, own_report),
        "problems": [cast(Problem, error.fields()) for error in problems],
    }


def _answered(reports: dict[str, NodeReport | Unknown]) -> list[NodeReport]:
    return [report for report in reports.values() if isinstance(report, NodeReport)]


def _lost_slots(
    members: list[Member], reports: dict[str, NodeReport | Unknown], holder: str
) -> dict[str, Iterable[str]]:
    """Return, for each standby that has answered, the logical slots that its promotion would lose."""
    retained = {}
    for member in members:
        report = reports[member.name]
        if not member.replica and isinstance(report, NodeReport):
            retained[member.name] = report.kept

    primary = retained.get(holder, NOTHING_RETAINED)
    return {name: lost_by_promotion(primary, its) for name, its in retained.items() if name != holder}


def _lease(context: AgentContext, item: LeaseItem | None) -> LeaseStatus | None:
    """Describe the lease item as last read or written and, if this node holds it, how it is renewed."""
    if item is None:
        return None
    return {
        "agent": item.agent,
        "schema_version": item.schema_version,
        "postgres_version": item.upgrade.to_version if item.upgrade and not item.is_upgrading else 0,
        "system_identifier": item.system_identifier,
        "turn": item.turn,
        "timeline": item.timeline,
        "lsn": show(item.lsn),
        "may_claim": list(item.may_claim),
        "ttl_s": item.ttl_s,
        "carried_by": list(context.keeper.extended_by()),
        "renewed_through": context.renewed_through(),
    }


def _sync(item: LeaseItem | None, reports: dict[str, NodeReport | Unknown]) -> SyncStatus | None:
    """Describe the sync set; None in async mode. `in_place` is None if the holder has not reported it."""
    if item is None or item.mode == "async":
        return None
    reported = [report.sync for report in _answered(reports) if report.sync is not None]
    progress = reported[0] if len(reported) == 1 else None
    return {
        "members": list(item.sync.members),
        "k": item.sync.k,
        "version": item.sync.version,
        "may_claim": list(item.may_claim),
        "in_place": progress.in_place if progress else None,
        "waiting_for": progress.waiting_for if progress else "",
        "commits_hang_for": list(progress.away) if progress else [],
        "sessions_waiting": progress.waiting if progress else None,
        "longest_wait_s": round(progress.longest_wait_s, 1) if progress else None,
    }


def _archive(reports: dict[str, NodeReport | Unknown], holder: str) -> ArchiveStatus | None:
    """Return the primary's archiver status, or None if it does not archive or has not reported."""
    primary = reports.get(holder)
    archiving = primary.archiving if isinstance(primary, NodeReport) else None
    if archiving is None:
        return None
    return {
        "last_wal": archiving.last_wal,
        "last_wal_age_s": archiving.last_wal_age_s,
        "waits_s": archiving.waits_s,
        "failing": archiving.failing,
    }


def _primary_server(reports: dict[str, NodeReport | Unknown]) -> Server | None:
    """Return the server that the standbys follow: the lease holder's, as primary or standby leader."""
    servers = []
    for report in _answered(reports):
        server = report.server
        if not report.holds_lease or not isinstance(server, Server):
            continue
        if server.state is ServerState.PRIMARY or report.leads:
            servers.append(server)
    return max(servers, key=lambda server: server.received_lsn, default=None)


def _system_identifier(reports: dict[str, NodeReport | Unknown]) -> str:
    servers = [report.server for report in _answered(reports)]
    return next((s.system_identifier for s in servers if isinstance(s, Server) and s.system_identifier), "")


def _member(
    member: Member, report: NodeReport | Unknown, primary: Server | None, lost_slots: Iterable[str]
) -> MemberStatus:
    """Describe a member as far as its agent, and then its server, have answered."""
    row: MemberStatus = {
        "name": member.name,
        "az": member.az,
        "role": "unknown",
        "state": "silent",
        "lag_bytes": None,
        "replay_lag_bytes": None,
        "timeline": None,
        "version": "",
        "lost_logical_slots": list(lost_slots),
    }
    if member.replica:
        row["replica"] = True
    if isinstance(report, Unknown):
        row["why"] = report.why
        return row

    _add_agent(row, report)
    if isinstance(report.server, Unknown):
        row["state"] = report.doing or "no answer from PostgreSQL"
        row["why"] = report.server.why
    else:
        _add_server(row, report, report.server, primary)

    shows_progress = row["state"] == report.doing
    row["job"] = report.job if shows_progress and report.job else ""
    return row


def _add_heartbeat_loss(rows: list[MemberStatus], holder: NodeReport | Unknown | None) -> None:
    shares = dict(holder.heartbeats_lost) if isinstance(holder, NodeReport) else {}
    for row in rows:
        if row["name"] in shares:
            row["heartbeat_loss"] = shares[row["name"]]


def _add_agent(row: MemberStatus, report: NodeReport) -> None:
    row["version"] = report.version
    row["certificates_expire_at"] = dict(report.certificates)
    row["alarms"] = sorted(report.health.alarms)
    row["health"] = dataclasses.asdict(report.health)
    row["drained"] = report.drained
    row["differs"] = report.differs
    if work := report.work:
        row["work"] = {
            "name": work.name,
            "step": work.step,
            "elapsed_s": round(work.elapsed_s, 1),
            "percent": work.percent,
            "left_bytes": work.left_bytes,
        }
    if report.leads:
        row["leader"] = True
    if report.no_room:
        row["no_room"] = report.no_room
        row["needs_bytes"] = report.needs_bytes


def _add_server(row: MemberStatus, report: NodeReport, server: Server, primary: Server | None) -> None:
    row["role"] = server.state.value
    row["state"] = state_of(report, server, primary)
    row["lag_bytes"] = _lag_bytes(server, server.received_lsn, primary)
    row["replay_lag_bytes"] = _lag_bytes(server, server.replayed_lsn, primary)
    row["timeline"] = server.timeline or None
    row["upstream"] = server.upstream
    if server.stalled_s:
        row["stalled_s"] = server.stalled_s
    row["reads_open"] = report.reads_open
    row["staleness_s"] = report.staleness_s
    row["unreceived_s"] = report.unreceived_s
    row["too_stale"] = report.too_stale
    row["replay_delay_min"] = report.replay_delay_min
    row["data"] = {
        "system_identifier": server.system_identifier,
        "received_lsn": server.received_lsn,
        "nofailover": report.nofailover,
        "sealed_epoch": report.sealed[0],
        "promotion": report.promotion,
    }


def _lag_bytes(server: Server, lsn: int, primary: Server | None) -> int | None:
    """Return how far the server's position `lsn` is behind the primary; None if either is unknown."""
    if server.state is ServerState.PRIMARY:
        return 0
    if server.state is not ServerState.STANDBY or primary is None or not lsn:
        return None
    return max(0, primary.received_lsn - lsn)


def state_of(report: NodeReport, server: Server, primary: Server | None) -> str:
    if report.serving:
        return "running"
    if server.state is ServerState.STANDBY and server.streaming:
        return "streaming"
    if report.doing:
        return report.doing
    if delayed_first(report.replay_delay_min, server):
        has_diverged = (
            primary and choose_rejoin_method(server, server.received_lsn, primary) is RejoinMethod.REWIND
        )
        return "not streaming" if has_diverged else "delayed"

    waits = {ServerState.PRIMARY: "not serving", ServerState.STANDBY: "not streaming"}
    return waits.get(server.state, server.state.value)


def _endpoints(
    context: AgentContext, router: PrimaryRouter, reports: dict[str, NodeReport | Unknown]
) -> list[EndpointStatus]:
    """List the endpoints: the primary's routes as seen from here, the others as the holder reports."""
    peers = _answered(reports)
    names = {r.interface_id: r.name for r in peers if r.interface_id}
    holder = max((r for r in peers if r.holds_lease), key=lambda r: r.epoch, default=None)
    zones_by_vip = {one.vip: one.zones for one in holder.routes} if holder is not None else {}
    azs = {zone.table_id: zone.az for zones in zones_by_vip.values() for zone in zones}

    rows: list[EndpointStatus] = []
    for endpoint in context.settings.endpoints:
        zones = zones_by_vip.get(endpoint.vip, ())
        if endpoint.leads_to == "primary":
            seen = router.seen.get(endpoint.vip, Unknown("not read yet"))
            tables = {} if isinstance(seen, Unknown) else dict(sorted(seen.items()))
            zones = tuple(ZoneRoute(t, azs.get(t, ""), names.get(i, i), "") for t, i in tables.items())

        targets = {zone.node for zone in zones}
        rows.append(
            {
                "name": endpoint.name,
                "vip": endpoint.vip,
                "port": endpoint.port,
                "leads_to": endpoint.leads_to,
                "nodes": list(endpoint.nodes),
                "target": targets.pop() if len(targets) == 1 else "",
                "tables": {zone.table_id: zone.node for zone in zones},
                "zones": [_route(zone) for zone in zones],
            }
        )
    return rows


def _route(zone: ZoneRoute) -> RouteStatus:
    return {"table_id": zone.table_id, "az": zone.az, "node": zone.node, "because": zone.because}
