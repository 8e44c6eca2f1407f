"""Decides whether the cluster would survive a drill, and which host plays which part. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from failover_agent.core.failover.fencing import Fencing
from failover_agent.core.failover.unlogged_loss import without_consent
from failover_agent.errors import DrillRefused, LogicalSlotsLost
from primacy.node.monitor import pair
from primacy.node.monitor.pair import Json
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.hosts.healthy import problems

KINDS = ("switchover", "power-loss", "cut-off", "nat", "agent", "region")
FAILURES = ("power-loss", "cut-off", "agent")  # the primary does not hand over
SCHEDULE = "the schedule"  # the author of an unattended drill
SHORTEST_HOLD_S = 30
NAT_HOLD_S = 45  # three failed probes, then the repair
REGION_HOLD_S = 10  # the partner stays the writer for so long after this cluster follows it


@dataclass(frozen=True, slots=True)
class Plan:
    kind: str
    victim: str  # the primary, or a NAT instance
    observer: str  # the standby that writes and reports
    primary: str
    successor: str  # CLUSTER.NODE in a region drill
    epoch: int
    mode: str
    hold_s: int  # the fault expires after this time
    notices: list[str] = field(default_factory=list)
    lost_slots: list[str] = field(default_factory=list)  # the logical slots that will not reach the successor
    unlogged_loss: str = ""  # what it does to unlogged rows, unless the inventory accepts that


def unhealthy(status: ClusterStatus) -> Iterator[str]:
    """Yield each reason why the cluster is not ready for a failure."""
    yield from problems(status, None, routed=True)
    yield from (problem["message"] for problem in status.get("problems", ()))
    if status["paused"]:
        yield "automatic failover is paused"
    if (sync := status["sync"]) and not (sync["members"] and sync["in_place"]):
        yield "no synchronous standby is in place"


def plan(kind: str, status: ClusterStatus, dry_run: Json, fencing: Fencing, ttl_s: float) -> Plan:
    """Return the plan, given the output of `status` and `switchover --dry-run`. Raises DrillRefused."""
    if (partner := status.get("partner")) and pair.is_standby_cluster(status):
        value = f"{status['cluster']} is a standby cluster"
        raise refused(kind, value, "the cluster that writes", f"Run the drill in {partner['cluster']}.")
    if not status.get("clients", True):
        value = f"generation {status['generation']} does not have the clients"
        raise refused(kind, value, "the generation that serves", "Run the drill in the other generation.")
    if wrong := list(unhealthy(status)):
        hint = "Run `primacy resume`." if status["paused"] else "See `primacy status`."
        raise refused(kind, "; ".join(wrong), "a healthy cluster", hint)
    if kind == "region":
        return _with_losses(_of_region(status, dry_run), dry_run)
    if not dry_run.get("possible"):
        why = [f"{s['name']}: {s['why_not']}" for s in dry_run.get("standbys", ()) if s["why_not"]]
        value = "; ".join(why) or dry_run.get("why_not") or dry_run.get("message") or "no standby"
        raise refused(kind, value, "a standby that can take over", "See `primacy switchover --dry-run`.")
    if kind in FAILURES:
        _check_failure(kind, status, dry_run, fencing)
    primary, successor = status["holder"], dry_run["target"]
    standbys = [member["name"] for member in _counting(status) if member["name"] != primary]
    observer = max(standbys, key=lambda name: (name != successor, name))  # the least likely to be promoted
    victim = _nat(status) if kind == "nat" else primary
    hold_s = {"switchover": 0, "nat": NAT_HOLD_S}.get(kind, max(SHORTEST_HOLD_S, round(3 * ttl_s)))
    planned = Plan(kind, victim, observer, primary, successor, status["epoch"], status["mode"], hold_s)
    planned.notices.extend(_notices(planned, dry_run, fencing))
    return _with_losses(planned, dry_run)


def _with_losses(planned: Plan, dry_run: Json) -> Plan:
    kind = planned.kind
    return replace(planned, lost_slots=lost_slots(kind, dry_run), unlogged_loss=unlogged_loss(kind, dry_run))


def lost_slots(kind: str, dry_run: Json) -> list[str]:
    """Return the logical slots that a drill may lose. A switchover waits for those that synchronize."""
    if kind == "nat":
        return []
    if kind == "switchover":
        return list(SwitchoverLoss.of(dry_run).slots)

    lacking = SwitchoverLoss.of({**dry_run, "target": ""}).slots_at_risk  # any standby may be elected
    return sorted({*lacking, *dry_run.get("failover_slots", ())}) if kind == "region" else lacking


def check_slots(kind: str, slots: Sequence[str]) -> None:
    """Raise LogicalSlotsLost if a drill without consent would lose these slots."""
    if slots:
        raise LogicalSlotsLost.about(
            f"{kind} drill",
            value=f"it would lose the logical slots {', '.join(slots)}",
            expected="consent",
            hint="Nothing was changed. To accept that their consumers must resynchronize, run `primacy drill`"
            " with --lose-logical-slots.",
        )


def unlogged_loss(kind: str, dry_run: Json) -> str:
    """Return what a drill does to unlogged rows, if that needs consent."""
    return (
        SwitchoverLoss.of_unlogged(dry_run).unlogged_loss()
        if kind != "nat" and not dry_run.get("may_lose_unlogged_rows")
        else ""
    )


def check_consent(kind: str, loss: str) -> None:
    """Raise UnloggedRowsLost if a drill without consent has such a `loss`."""
    if loss:
        raise without_consent(f"{kind} drill", loss)


def check_unattended(planned: Plan) -> None:
    """Raise AgentError if the drill would destroy something, which needs an operator's yes."""
    check_consent(planned.kind, planned.unlogged_loss)
    check_slots(planned.kind, planned.lost_slots)


def refused(kind: str, value: str, expected: str, hint: str) -> DrillRefused:
    return DrillRefused.about(
        f"{kind} drill", value=value, expected=expected, hint=f"{hint} Nothing was changed."
    )


def _counting(status: ClusterStatus) -> list[MemberStatus]:
    """Return the members that take part. A replica may be powered off at any time."""
    return [member for member in status["members"] if not member.get("replica")]


def _of_region(status: ClusterStatus, dry_run: Json) -> Plan:
    partner, primary = status.get("partner"), status["holder"]
    if not partner or partner["state"] != "writer":
        value = f"the cluster is {partner['state']}" if partner else "the cluster has no partner"
        raise refused("region", value, "the writer of a pair", "See docs/concepts/regions.md.")
    if not (partner["reachable"] and partner["streaming"] and partner["holder"]):
        value = f"{partner['cluster']} is not streaming"
        raise refused("region", value, "a standby cluster that can take over", "See `primacy status`.")
    observer = max((member["name"] for member in _counting(status)), key=lambda name: (name != primary, name))
    slots = ", ".join(lost_slots("region", dry_run))
    notices = [
        f"{partner['cluster']} in {partner['region']} becomes the writer, and then hands back.",
        "Sessions on the primary end twice. Clients that know only this region cannot write in between.",
        *([f"It LOSES the logical replication slots {slots}."] if slots else []),
        *_emptied(dry_run),
        "With backups, each cluster starts a full backup when it becomes the writer.",
    ]
    epoch, mode = status["epoch"], status["mode"]
    return Plan("region", primary, observer, primary, partner["holder"], epoch, mode, REGION_HOLD_S, notices)


def _emptied(dry_run: Json) -> Iterator[str]:
    if loss := SwitchoverLoss.of_unlogged(dry_run).unlogged_loss():
        yield f"It {loss}. Their rows are LOST."


def _check_failure(kind: str, status: ClusterStatus, dry_run: Json, fencing: Fencing) -> None:
    instead = "run `primacy drill switchover`."
    if fencing.method != "none" and fencing.undo != "automatic":
        value = f"fencing by {fencing.method} would keep {status['holder']} out until someone unfences it"
        hint = f"Set primacy_fencing to method stop-instance with undo automatic, or {instead}"
        raise refused(kind, value, "a cluster that recovers without an operator", hint)
    if kind == "agent" and status["stack"] == "pacemaker":
        value = "Pacemaker chooses the primary"
        raise refused(kind, value, "the agents to choose it", "Run `primacy drill cut-off` instead.")
    streaming = [member for member in _counting(status) if member["state"] == "streaming"]
    sync = status["sync"]
    if status["mode"] == "strict" and sync and len(streaming) <= sync["k"]:
        value = f"in strict mode, {dry_run['target']} could not commit until {status['holder']} is back"
        raise refused(kind, value, "enough standbys for the new primary", f"Add a node, or {instead}")


def _nat(status: ClusterStatus) -> str:
    """Return the NAT instance of the primary's zone. Raises DrillRefused unless another can replace it."""
    egress = status["way_out"]
    if egress["kind"] != "nat-instances":
        raise refused("nat", "the cluster has no NAT instances", "two or more", "Choose another drill.")
    victim = next((zone["leads_to"] for zone in egress["zones"] if status["holder"] in zone["nodes"]), "")
    if not victim or not any(zone["open"] and zone["leads_to"] != victim for zone in egress["zones"]):
        value = f"no node is known to reach EC2 without {victim or 'the NAT instance of the primary'}"
        raise refused("nat", value, "a second NAT instance in use", "See `primacy status`.")
    return str(victim)


def _notices(planned: Plan, dry_run: Json, fencing: Fencing) -> Iterator[str]:
    victim, hold_s = planned.victim, planned.hold_s
    yield {
        "switchover": f"{victim} hands over to {planned.successor}.",
        "power-loss": f"{victim} drops off the network and reboots at once, without flushing its disks.",
        "cut-off": f"{victim} drops all network traffic for {hold_s} s.",
        "agent": f"The agent of {victim} is stopped for {hold_s} s.",
        "nat": f"{victim} forwards nothing for {hold_s} s.",
    }[planned.kind]
    if planned.kind == "nat":
        yield "Database clients should notice nothing. Outbound connections from its zones break repeatedly."
        return
    yield "Sessions on the primary end, open transactions roll back, and writes fail until it is replaced."
    yield f"{victim} returns as a standby, and stays one."
    for standby in dry_run["standbys"]:
        if standby["lost_logical_slots"] and (
            planned.kind in FAILURES or standby["name"] == planned.successor
        ):
            slots = ", ".join(standby["lost_logical_slots"])
            yield f"Promoting {standby['name']} LOSES the logical replication slots {slots}."
    yield from _emptied(dry_run)
    if planned.kind in FAILURES and planned.mode == "async":
        yield "The mode is async: your applications' commits that no standby has received yet will be LOST."
    if planned.kind in FAILURES and fencing.method != "none":
        yield f"Fencing stops and starts {victim}'s instance. Writes wait for EC2, possibly for minutes."
