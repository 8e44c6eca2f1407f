"""`status` of a physical migration: its phase, the nodes' progress, and the source's servers."""

from __future__ import annotations

from failover_agent.core.model import Unknown
from failover_agent.core.regions.source import Handover, SourceServer
from failover_agent.errors import SourcePromoted
from primacy.node.migrate.physical.move import Move, answering
from primacy.node.migrate.physical.survey import Json
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.hosts.healthy import HEALTHY, is_parked

_FINISHING = {
    "code": "Busy",
    "message": "`finish` is not complete, so the source may still have access",
    "hint": "Unless it runs, run `primacy migrate finish --yes`.",
}


def status(move: Move) -> Json:
    cluster = move.control.cluster()
    partner: Json = dict(cluster.get("partner") or {})
    servers = move.servers()
    nodes = [
        {"name": m["name"], "state": m["state"], "work": m.get("work"), "no_room": m.get("no_room", "")}
        for m in cluster["members"]
        if not is_parked(m)
    ]
    is_target = partner.get("state") in ("writer", "detached")
    primaries = [one.name for one in answering(servers) if one.is_primary]
    phase = _phase(partner, move.handover(), nodes)
    problem = _FINISHING if phase == "finishing" else _problem(cluster)
    return {
        "physical": True,
        "phase": phase,
        "clients_on": "target" if is_target else "source" if primaries else "neither",
        "streaming": bool(partner.get("streaming")),
        "lag_bytes": partner.get("lag_bytes"),
        "nodes": nodes,
        "servers": [{"host": move.addresses[name].host, **_server(one)} for name, one in servers.items()],
        "problem": _second_writer(primaries) if is_target and primaries else problem,
    }


def _phase(partner: Json, handover: Handover | None, nodes: list[Json]) -> str:
    if partner.get("state") == "detached":
        return "finishing"  # once it is finished, no node knows of a migration
    if handover and handover.state == "aborted":
        return "aborted"
    is_open = handover is not None and handover.state in ("switching", "handed")
    if handover and is_open and handover.term > partner.get("term", 0):
        return "switching"
    is_whole = all(node["state"] in HEALTHY for node in nodes)
    return "replicating" if is_whole or partner.get("state") == "writer" else "copying"


def _server(one: SourceServer | Unknown) -> Json:
    if isinstance(one, Unknown):
        return {"state": "unreachable", "why": one.why}
    if one.is_primary:
        return {"state": "primary"}
    return {"state": "standby of this cluster" if one.follows_us else "standby"}


def _second_writer(primaries: list[str]) -> Json:
    message = f"{primaries[0]} is a primary, although this cluster is the writer"
    return {"code": SourcePromoted.__name__, "message": message, "hint": SourcePromoted.remedy}


def _problem(cluster: ClusterStatus) -> Json | None:
    found = next(iter(cluster["problems"]), None)
    return {"code": found["error"], "message": found["message"], "hint": found["remedy"]} if found else None
