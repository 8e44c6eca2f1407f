"""One run: chooses the nodes from the agent's status, checks them, and has their agents mark them."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Protocol

from failover_agent import plans
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.config import Config
from failover_agent.core.replication.lsn import show
from failover_agent.errors import AgentError, VerifyRefused
from primacy.node.verify import findings, indexes
from primacy.node.verify.comparison import MOST_DIFFERENCES, Progress
from primacy.node.verify.nodes import Nodes, Standby
from primacy.node.verify.reading import Reading
from primacy.node.verify.report import Node, Report
from primacy.node.verify.server import Server, Unreadable
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus

FOLLOWING = ("streaming", "delayed")


class Agent(Protocol):
    """This node's agent; `ControlClient` implements it."""

    def cluster(self) -> ClusterStatus: ...

    def order(self, kind: str, **fields: object) -> dict[str, Any]: ...


@dataclass(frozen=True, slots=True)
class Request:
    nodes: tuple[str, ...] = ()  # empty: all standbys
    quick: bool = False
    indexes: bool = False
    bytes_per_s: float = 50 << 20  # on each node; 0: no limit
    timeout_s: float = 120.0  # for a lock, and without progress for replay or a checkpoint
    rewound: bool = False  # this node was, so it is the first suspect


def plan_of(config: Config) -> PostgresPlan:
    """Return a plan that also reaches the read replicas. Raises AgentError."""
    plan = replace(plans.postgres_plan(config), members={m.name: m.address for m in config.members})
    settings.write_passfile(plan)  # a first primary has not needed one yet
    return plan


def verify(plan: PostgresPlan, agent: Agent, request: Request, progress: Progress) -> Report:
    """Raises AgentError if the run cannot begin."""
    status = agent.cluster()
    members = {member["name"]: member for member in status["members"]}
    primary = _primary(status, plan)
    _refuse(request, plan, members, primary)
    names = [name for name in members if name != primary and name in (request.nodes or members)]
    report = Report(Node(primary), [Node(name) for name in names], request.quick)
    for node in report.standbys:
        node.why = _why_not_following(members[node.name], status["holder"], primary)
        is_parked = members[node.name].get("replica") and members[node.name]["state"] == "silent"
        node.required = not is_parked or node.name in request.nodes
    for node in report.nodes():
        if node.name in members:
            node.earlier_mark = members[node.name].get("differs") or ""
    reading = Reading(plan, report, request.bytes_per_s, progress)
    try:
        compared = _read(plan, agent, reading, status, request.timeout_s)
        _require_same_primary(agent, status, primary)
    except Unreadable as error:
        report.primary.why = error.why
        for node in report.standbys:
            node.why = node.why or f"the comparison with {primary} has failed"
    else:
        doubted = [name for name, m in members.items() if m.get("differs")] + [plan.node] * request.rewound
        _conclude(report, compared, reading.damaged, doubted)
        _record(agent, report, members)
    reading.keep_report()
    if request.indexes:
        report.indexes = indexes.check(plan, request.bytes_per_s, progress)
    return report


def _primary(status: ClusterStatus, plan: PostgresPlan) -> str:
    """Return the primary. That of a standby cluster is the partner's node that its leader follows."""
    for member in status["members"]:
        if member["name"] == status["holder"] and member["role"] == "primary":
            return str(member["name"])
        if member.get("leader") and member["state"] == "streaming" and member["upstream"] in plan.partners:
            return str(member["upstream"])
    raise VerifyRefused.about(
        "primary to compare with",
        value=f"{plan.node} sees none",
        expected="a running primary, or a standby leader that streams from one",
        hint="Run the command again when `primacy status` shows one.",
    )


def _refuse(request: Request, plan: PostgresPlan, members: Mapping[str, MemberStatus], primary: str) -> None:
    standbys = [name for name in members if name != primary]
    for name in request.nodes:
        if name not in standbys:
            raise VerifyRefused.about(
                f"node {name!r}",
                value="the primary" if name == primary else "not a member",
                expected=f"one of the standbys ({', '.join(standbys) or 'there is none'})",
                hint="Name a standby, or leave out --node.",
            )
    if request.indexes and primary != plan.node:
        hint = f"Run the command on {primary}. `primacy verify` chooses the primary by default."
        if primary not in members:
            hint = "This is a standby cluster. Leave out --indexes here, and use it on the partner's primary."
        raise VerifyRefused.about(
            f"--indexes on {plan.node}",
            value="a standby, whose replay amcheck would hold back",
            expected="the primary",
            hint=hint,
        )


def _why_not_following(member: MemberStatus, holder: str, primary: str) -> str:
    """Only a node that follows the primary is sure to have its history."""
    if member["state"] == "silent":
        return "it is powered off or unreachable" if member.get("replica") else "its agent is unreachable"
    if member["state"] not in FOLLOWING:
        return f"its state is `{member['state']}`"
    return "" if member["upstream"] in (holder, primary) else f"it follows {member['upstream']}"


def _read(
    plan: PostgresPlan, agent: Agent, reading: Reading, status: ClusterStatus, timeout_s: float
) -> list[Standby]:
    """Return the standbys that could be connected to, with their results. Raises Unreadable."""
    report = reading.report
    rows = {node.name: node for node in report.standbys if not node.why}
    me = next(member for member in status["members"] if member["name"] == plan.node)
    # This node's catalogs are needed even if it is not to be compared.
    local = [] if _why_not_following(me, status["holder"], report.primary.name) else [plan.node]

    def checkpoint(name: str) -> bool:
        if name not in plan.members:
            return False

        agent.order("verify", name=name, step="checkpoint")
        return True

    def checkpoint_age_s(name: str) -> float:
        with contextlib.suppress(AgentError):
            for member in agent.cluster()["members"]:
                work = member.get("work")
                if member["name"] == name and work and work["name"] == "checkpoint":
                    return work["elapsed_s"]
        return 0

    with contextlib.ExitStack() as stack:
        standbys = []
        for name in dict.fromkeys((*rows, *local)):
            try:
                standbys.append(Standby(stack.enter_context(contextlib.closing(Server(plan, name)))))
            except Unreadable as error:
                rows.get(name, Node(name)).why = error.why
        targets = [standby for standby in standbys if standby.name in rows]
        if targets or not report.quick:
            primary = stack.enter_context(contextlib.closing(Server(plan, report.primary.name)))
            reading.run(Nodes(primary, standbys, checkpoint, timeout_s, checkpoint_age_s), targets)
    return targets


def _require_same_primary(agent: Agent, before: ClusterStatus, primary: str) -> None:
    try:
        epoch = agent.cluster()["epoch"]
    except AgentError as error:
        raise Unreadable(primary, f"it may have been replaced: {error.args[0]}") from error
    if epoch != before["epoch"]:
        raise Unreadable(primary, "the lease has changed hands meanwhile")


def _conclude(
    report: Report,
    compared: list[Standby],
    damaged: Mapping[str, list[findings.Difference]],
    doubted: list[str],
) -> None:
    """A lost standby's differences do not count: its data may have been replaced since."""
    found = {one.name: one.differences for one in compared if not one.is_lost}
    complete = [
        one.name
        for one in compared
        if one.is_current and not one.why and len(one.differences) < MOST_DIFFERENCES
    ]
    blamed = findings.blame(report.primary.name, found, complete=complete, doubted=doubted)
    rows = {node.name: node for node in report.standbys}
    for one in compared:
        node = rows[one.name]
        node.why = one.why or (f"it has data that {report.primary.name} lacks" if one.differences else "")
        node.state = "not verified" if node.why else "equal"
        if not one.is_lost and not report.quick:
            node.up_to = show(one.flushed)
    report.primary.state = "not verified" if report.primary.why else "equal"
    for node in report.nodes():
        node.differences = damaged.get(node.name, []) + blamed.get(node.name, [])
        if node.differences:
            node.state = "differs"
            node.why = findings.summary(node.differences)


def _record(agent: Agent, report: Report, members: Mapping[str, MemberStatus]) -> None:
    """Mark the nodes that differ. No run clears a mark: nodes are also equal once the damage has spread."""
    for node in report.nodes():
        if node.state != "differs":
            continue
        try:
            if node.name not in members:
                node.not_recorded = "it belongs to the partner; run the command there"
            else:
                agent.order("verify", name=node.name, step="mark", why=node.why)
        except AgentError as error:
            node.not_recorded = error.args[0]
