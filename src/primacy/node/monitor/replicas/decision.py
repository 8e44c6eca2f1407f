"""Decides how many replicas should run, and which. Pure.

The readers, that is the standbys and replicas that serve, should on average stay at the target. The number
rises in one step once the load has been too high for `scale_out_after_s`, and falls by one each time it has
been low for `scale_in_after_s`. An unknown load never stops a replica.

A generation without the clients runs all its replicas, because a switch brings the whole load at once.
"""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import replace

from primacy.node.monitor.replicas import lifecycle
from primacy.node.monitor.replicas.lifecycle import JOIN_S, QUIET_S, is_overdue, moved
from primacy.node.monitor.replicas.model import Load, Node, Plan, Policy, Replica, Seen

HEADROOM = 0.9  # of the target: what the remaining readers may have after a scale-in
GAP_S = 90.0  # after this long without a decision, nothing is known about the load in between
BEHIND_BYTES = 300 << 24  # 300 WAL segments, or some 3 minutes of replay
LONGEST_STOP_S = 20 * 3600  # the archive keeps WAL for at least a day

Replicas = dict[str, Replica]


def decide(plan: Plan, seen: Seen, policy: Policy) -> Plan:
    """Return the next plan."""
    if not seen.has_clients:
        seen = replace(seen, nodes=tuple(map(_as_with_clients, seen.nodes)))
    replicas = {
        node.name: lifecycle.follow(plan.replicas.get(node.name), node, seen, policy)
        for node in seen.nodes
        if node.is_replica
    }

    if not 0 <= seen.now - plan.at <= GAP_S:
        plan = replace(plan, above_since=None, below_since=None)
    for name, before in plan.replicas.items():
        after = replicas.get(name)
        is_joining = after is not None and after.state == "joining" and not after.extra
        if before.state == "stopped" and is_joining:
            plan = _set(plan, plan.wanted + 1, f"{name} was started in EC2")  # lowered like any other number

    plan, may_stop = _count(plan, replicas, seen, policy)
    _scale_out(replicas, plan, seen)
    if not seen.is_held:
        if may_stop:
            _scale_in(replicas, plan, seen)
        _catch_up(replicas, seen)
    return replace(plan, at=seen.now, replicas=replicas, count=seen.orders.count)


def _as_with_clients(node: Node) -> Node:
    """Without the clients, no node passes `/reader`. One that streams would."""
    if not node.load:
        return node
    return replace(node, load=replace(node.load, serves=node.streams and not node.drained))


def _count(plan: Plan, replicas: Replicas, seen: Seen, policy: Policy) -> tuple[Plan, bool]:
    """Update the number that should run. Also returns whether the load allows stopping any others."""
    now = seen.now
    most = min(policy.max, len(replicas))
    least = min(policy.min, most)
    # The sessions of a draining replica will move to the others.
    readers = [n for n in seen.nodes if n.serves or (n.is_replica and replicas[n.name].state == "draining")]
    loads = [node.load for node in readers if node.load]
    standbys = sum(not node.is_replica for node in readers)
    needed = max(_readers(loads, len(readers), policy, 1.0) - standbys, 0)
    plan = replace(plan, needed=needed, load=_describe(loads, policy))

    if seen.orders.count is not None:
        return _set(plan, min(seen.orders.count, most), f"set by {seen.orders.by}"), True
    if not seen.has_clients:
        return _set(plan, most, "ready for a switch between the generations"), False

    if plan.count is not None:
        plan = _set(plan, plan.wanted, "the last count that was set")
    if plan.wanted < least:
        plan = _set(plan, least, "the minimum")
    elif plan.wanted > most:
        plan = _set(plan, most, "the maximum")

    if min(needed, most) > plan.wanted:
        since = now if plan.above_since is None else plan.above_since
        if now - since >= policy.scale_out_after_s:
            return _set(plan, min(needed, most), f"scaled out at {plan.load}"), False
        return replace(plan, above_since=since, below_since=None), False

    is_known = len(loads) == len(readers)
    is_settled = not any(_counts(one, now) and one.state != "running" for one in _regular(replicas))
    enough = max(_readers(loads, len(readers), policy, HEADROOM) - standbys, least)
    may_scale_in = enough < plan.wanted and is_known and is_settled and not seen.is_held
    if not may_scale_in:
        return replace(plan, above_since=None, below_since=None), is_known

    since = now if plan.below_since is None else plan.below_since
    if now - since >= policy.scale_in_after_s:
        return _set(plan, plan.wanted - 1, f"scaled in at {plan.load}"), True
    return replace(plan, above_since=None, below_since=since), True


def _set(plan: Plan, wanted: int, why: str) -> Plan:
    return replace(plan, wanted=wanted, why=why, above_since=None, below_since=None)


def _readers(loads: list[Load], present: int, policy: Policy, share: float) -> int:
    """Return the readers that carry the load at a share of the targets; one keeps it off the primary.

    A present reader whose load is unknown is taken to have the others' mean.
    """
    if loads:
        share *= len(loads) / present

    tracked = (
        (sum(load.cpu_percent for load in loads), policy.cpu_percent),
        (sum(load.sessions for load in loads), policy.sessions),
    )
    return max([1, *(math.ceil(total / (target * share)) for total, target in tracked if target)])


def _describe(loads: list[Load], policy: Policy) -> str:
    if not loads:
        return "no known reader"
    parts = []
    if policy.cpu_percent:
        mean = sum(load.cpu_percent for load in loads) / len(loads)
        parts.append(f"{mean:.0f}% CPU (target {policy.cpu_percent}%)")
    if policy.sessions:
        mean = sum(load.sessions for load in loads) / len(loads)
        parts.append(f"{mean:.0f} sessions (target {policy.sessions})")

    readers = f"each of {len(loads)} readers" if len(loads) > 1 else "1 reader"
    return f"{' and '.join(parts)} on {readers}"


def _counts(replica: Replica, now: float) -> bool:
    """True if the replica serves, or is expected to soon."""
    return replica.state in ("starting", "joining", "running") and not is_overdue(replica, now)


def _regular(replicas: Replicas) -> list[Replica]:
    return [replica for replica in replicas.values() if not replica.extra]


def _may_start(name: str, replica: Replica, seen: Seen) -> bool:
    return replica.state == "stopped" and seen.now >= replica.until and name not in seen.orders.skipped


def _zones(replicas: Replicas, seen: Seen) -> Counter[str]:
    """Count the readers of each zone, including those that are on their way."""

    def is_reader(node: Node) -> bool:
        return _counts(replicas[node.name], seen.now) if node.is_replica else node.serves

    return Counter(node.az for node in seen.nodes if is_reader(node))


def _scale_out(replicas: Replicas, plan: Plan, seen: Seen) -> None:
    """Prefer replicas that are up already, then zones in which no start has failed, then emptier zones."""
    now = seen.now
    nodes = [node for node in seen.nodes if node.is_replica]
    failed = {n.az for n in nodes if replicas[n.name].failed_to_start}

    def is_spare(node: Node) -> bool:
        one = replicas[node.name]
        is_leaving = one.state == "draining" or (one.state == "stopping" and bool(node.refusal))
        return (one.extra and _counts(one, now)) or is_leaving or _may_start(node.name, one, seen)

    def rank(node: Node) -> tuple[object, ...]:
        is_stopped = replicas[node.name].state == "stopped"
        return is_stopped, is_stopped and node.az in failed, _zones(replicas, seen)[node.az], node.name

    # Only one round of substitutes: what keeps two replicas from serving would keep all of them.
    overdue = sum(one.state == "joining" and is_overdue(one, now) for one in _regular(replicas))
    expected = sum(_counts(one, now) for one in _regular(replicas))
    missing = min(plan.wanted, 2 * plan.wanted - overdue) - expected
    for _ in range(missing):
        node = min(filter(is_spare, nodes), key=rank, default=None)
        if node is None:
            return
        one = replace(replicas[node.name], extra=False, why=plan.why)
        if not _counts(one, now):
            one = moved(one, "starting" if one.state == "stopped" else "joining", plan.why, now, JOIN_S)
        replicas[node.name] = one


def _scale_in(replicas: Replicas, plan: Plan, seen: Seen) -> None:
    """Drain what serves beyond the wanted number: extra replicas first, then those of the fullest zone."""

    def rank(node: Node) -> tuple[object, ...]:
        sessions = node.load.open_sessions if node.load else 0
        return replicas[node.name].extra, _zones(replicas, seen)[node.az], -sessions, node.name

    running = [node for node in seen.nodes if node.is_replica and replicas[node.name].state == "running"]
    while len(running) > plan.wanted:
        node = max(running, key=rank)
        running.remove(node)
        one = replicas[node.name]
        why = "it is not needed" if one.extra else plan.why
        one = moved(one, "draining", why, seen.now, QUIET_S)
        replicas[node.name] = replace(one, lsn=seen.lsn, timeline=seen.timeline)

    if seen.orders.count is not None and len(running) == plan.wanted:
        for name, one in replicas.items():
            if one.state == "joining" and not one.extra:
                replicas[name] = moved(one, "draining", plan.why, seen.now, QUIET_S)


def _catch_up(replicas: Replicas, seen: Seen) -> None:
    """Start one stopped replica at a time that would take too long to serve, or has failed to start."""
    if any(one.extra and one.state in ("starting", "joining", "running") for one in replicas.values()):
        return

    for name, one in sorted(replicas.items(), key=lambda item: item[1].since):
        is_behind = one.timeline != seen.timeline or seen.lsn - one.lsn > BEHIND_BYTES
        is_due = is_behind or one.failed_to_start or seen.now - one.since > LONGEST_STOP_S
        if is_due and _may_start(name, one, seen):
            replicas[name] = replace(moved(one, "starting", "it catches up", seen.now, JOIN_S), extra=True)
            return
