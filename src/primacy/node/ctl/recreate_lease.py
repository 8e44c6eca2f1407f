"""`failoverctl recreate-lease`: writes a deleted lease again, from what the nodes say about their data (L6).

It takes two writes. The first lease is paused and has no last holder, so no node claims it, but all start as
standbys and report where their WAL ends. The second names the most advanced node as the last holder.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path

import click

from failover_agent import config as configuration
from failover_agent.core.failover.promotion import HISTORY, Promotion, TimelineStart, from_records, to_record
from failover_agent.core.lease.lease_writes import may_claim_after, schema_version, with_stack
from failover_agent.core.model import Absent, LeaseItem, Pairing, Unknown, Version, WriteAccepted
from failover_agent.core.regions.terms import following, parity_of
from failover_agent.ports import LeaseStore
from primacy.node.ctl.control import control_client, lease_store
from primacy.node.ctl.output import confirm, node_command, respond, yes_option
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus, PartnerStatus
from primacy_base.common.errors import Failure
from primacy_base.hosts.healthy import poll_while_advancing

EPOCH_MARGIN = 1000  # an agent forgets the epoch when it restarts, and a missing node may know a later one
START_S = 300.0  # without progress
UNFINISHED = "recreate-lease"  # as the first lease's `agent`
AGAIN = "Check `primacy status`, and run this again."


@click.command("recreate-lease")
@click.option(
    "--without", multiple=True, metavar="NODE", help="NODE is off for good, or abandoned; repeatable."
)
@click.option("--term", type=click.IntRange(min=1), help="In a pair: the term in the partner's status.")
@yes_option
@node_command
def recreate_lease(path: Path, without: tuple[str, ...], term: int | None, yes: bool, as_json: bool) -> None:
    """Write the lease again after it was deleted from DynamoDB. Run it on any node but a replica.

    All agents must run. The node with the most WAL becomes the primary, so no commit is lost. Failover is
    paused until `resume`. It never overwrites a lease of the agents. If it is interrupted, run it again.
    """
    from failover_agent.adapters.linux.systemd import unit_states

    config, store, control = configuration.load(path), lease_store(path), control_client(path)
    if config.me.replica:
        why = f"{config.node} is a replica, which cannot tell whether Pacemaker controls failover"
        raise _refused(why, f"Run this on {' or '.join(m.name for m in config.members if not m.replica)}.")
    if (item := _unfinished(store)) is None:
        status = control.cluster()
        item = unclaimable(status, config.partition, config.timing().ttl_s, without, _recorded(store))
        item = item.but(clients=config.other_generation is None)  # T1
        if config.partner_name:
            item = paired(item, config.cluster, config.partner_name, term, status.get("partner"))
        if "active" in unit_states(("pacemaker.service",)).values():
            item = with_stack(item, "pacemaker")
        if not yes:
            confirm(f"Write a new lease for {config.cluster}, in mode {item.mode}?", "recreating the lease")
        restore_promotions(store, status, without)
        _write(store, item, Absent())
    attempts = poll_while_advancing(control.cluster, None, START_S, every_s=1.0)
    item = finish(store, item, control.cluster, without, attempts)
    result = {"epoch": item.epoch, "timeline": item.timeline, "mode": item.mode, "node": item.released_by}
    respond(as_json, result, f"the lease is written, in epoch {item.epoch}\n{_next_step(item)}")


def unclaimable(
    status: ClusterStatus,
    partition: str,
    ttl_s: float,
    without: Collection[str],
    recorded: Mapping[int, int] = {},
) -> LeaseItem:
    """Build the first lease from `failoverctl status` and each recorded epoch's timeline. Raises Failure."""
    nodes = _nodes(status)
    if unknown := set(without) - set(nodes):
        raise _refused(f"{', '.join(sorted(unknown))} is no node of this cluster", "Correct --without.")
    if running := [name for name, node in nodes.items() if node["role"] == "primary"]:
        raise _refused(
            f"{running[0]} still runs as a primary", "Run this again when its agent has stopped it."
        )
    if silent := [name for name, node in nodes.items() if "data" not in node and name not in without]:
        raise _refused(
            f"the data of {', '.join(silent)} is unknown, and may be the newest",
            "Start each instance and its agent. If one is lost for good, make sure that it is off, and name"
            " it with --without.",
        )
    if not (having := _with_data(status, without)):
        raise _refused("no node has data", "See `primacy explain lost-data`.")
    systems = {node["name"]: node["data"]["system_identifier"] for node in having}
    if len(set(systems.values())) > 1:
        hint = "Stop each node whose data is not this cluster's, and name it with --without."
        raise _refused(f"the system identifiers differ: {systems}", hint)
    mode, paused = status["mode"], time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    sealed = [node["data"]["sealed_epoch"] for node in having]
    used = {epoch: promotion.began.timeline for epoch, (_, promotion) in _promoted(status, ()).items()}
    return LeaseItem(
        partition,
        systems.popitem()[1],
        holder=None,
        epoch=max(status["epoch"], *sealed, *used, *recorded) + EPOCH_MARGIN,
        token=uuid.uuid4().hex,
        ttl_s=ttl_s,
        timeline=max(node["timeline"] or 1 for node in having),
        reserved_timeline=max((*used.values(), *recorded.values()), default=0),
        lsn=0,
        schema_version=schema_version(mode, paused),
        agent=UNFINISHED,
        mode=mode,
        paused=paused,
    )


def restore_promotions(store: LeaseStore, status: ClusterStatus, without: Collection[str]) -> None:
    """Record the promotions that were lost with the table, or their nodes count as abandoned (N2).

    A promotion is known to be the cluster's if its node has since followed a later timeline, or if nothing
    shows a later promotion. Raises Failure.
    """
    promoted, recorded = _promoted(status, without), _recorded(store)
    last_timeline = max((node["timeline"] or 0 for node in _with_data(status, without)), default=0)
    for epoch, (node, promotion) in promoted.items():
        timeline = promotion.began.timeline
        is_latest = epoch == max({*promoted, *recorded}) and timeline >= last_timeline
        has_followed = (node["timeline"] or 0) > timeline
        if epoch not in recorded and (is_latest or has_followed):
            note = to_record(promotion)
            if isinstance(answer := store.put_record(f"{HISTORY}{epoch}", note), Unknown):
                raise _refused(answer.why, AGAIN)


def finish(
    store: LeaseStore,
    first: LeaseItem,
    read_status: Callable[[], ClusterStatus],
    without: Collection[str],
    attempts: Iterable[object],
) -> LeaseItem:
    """Name the node with the most WAL, unless a node's data is missing. Raises Failure."""
    for _ in attempts:
        status = read_status()
        restore_promotions(store, status, without)  # of a node that has returned since the first write
        nodes = [node for name, node in _nodes(status).items() if name not in without]
        if not (waits := [node["name"] for node in nodes if not _is_measured(node)]):
            break
    else:
        hint = _hint_for_unmeasured(nodes)
        raise _refused(f"the lease is written, but {', '.join(waits)} did not start as a standby", hint)
    having = _with_data(status, without)
    best = max(having, key=lambda n: (n["timeline"], n["data"]["received_lsn"], not n["data"]["nofailover"]))
    item = first.but(token=uuid.uuid4().hex, timeline=best["timeline"], lsn=best["data"]["received_lsn"])
    if len(having) == len(_nodes(status)):
        may_claim = may_claim_after(item.mode, best["name"])
        item = item.but(released_by=best["name"], may_claim=may_claim, agent="")
    _write(store, item, Version(first.epoch, first.token))
    return item


def paired(
    item: LeaseItem, cluster: str, partner: str, term: int | None, seen: PartnerStatus | None = None
) -> LeaseItem:
    """Add the cluster's part in its pair, which follows from whose term it is (X1). Raises Failure.

    `seen` is `partner` of the status. Until it restarts, the agent remembers the deleted lease's pairing.
    """
    if term is None:
        hint = f"Add --term with the term from `primacy -i PARTNER_INVENTORY status`, that of {partner}."
        raise _refused(f"without its term, {cluster} would write whatever {partner} does", hint)
    if seen and seen["term"] > term:
        hint = f"Use --term {seen['term']}: {partner} has yet to learn of it."
        raise _refused(f"{cluster} was already in term {seen['term']}", hint)
    if seen and seen["mode"]:  # a standby cluster's lease is in async mode, and only remembers its own
        item = item.but(mode=seen["mode"])
    parity, writer = parity_of(cluster, partner), item.but(pairing=Pairing(partner, term, "writer"))
    return writer if term % 2 == parity else following(writer, term, parity)


def _nodes(status: ClusterStatus) -> dict[str, MemberStatus]:
    return {member["name"]: member for member in status["members"] if not member.get("replica")}


def _with_data(status: ClusterStatus, without: Collection[str]) -> list[MemberStatus]:
    nodes = (node for name, node in _nodes(status).items() if name not in without)
    return [node for node in nodes if "data" in node and node["data"]["system_identifier"]]


def _promoted(status: ClusterStatus, without: Collection[str]) -> dict[int, tuple[MemberStatus, Promotion]]:
    """Return the nodes that report a promotion of their own, with that promotion, by its epoch."""
    promoted = {}
    for node in _with_data(status, without):
        if reported := node["data"].get("promotion"):
            epoch, timeline, fork, digest = reported
            promoted[epoch] = node, Promotion(epoch, node["name"], TimelineStart(timeline, fork, digest))
    return promoted


def _recorded(store: LeaseStore) -> dict[int, int]:
    """Return the timeline of each epoch in the history of promotions. Raises Failure."""
    if isinstance(history := from_records(store.records(HISTORY)), Unknown):
        raise _refused(history.why, AGAIN)
    return {epoch: promotion.began.timeline for epoch, promotion in history.items()}


def _is_measured(node: MemberStatus) -> bool:
    """True if the node has no data, or says where its WAL ends. A stopped server does not."""
    return bool(node["role"] == "absent" or (node["role"] == "standby" and node["data"]["received_lsn"]))


def _hint_for_unmeasured(nodes: list[MemberStatus]) -> str:
    latest = max((node["timeline"] or 0 for node in nodes if _is_measured(node)), default=0)
    waiting = {node["name"]: node["timeline"] or latest for node in nodes if not _is_measured(node)}
    if ahead := [name for name, timeline in waiting.items() if timeline >= latest]:
        return (
            f"{', '.join(ahead)} may have the only copy of the last commits. Read the agent's journal there,"
            " and run this again. Before you leave such a node out, copy its data directory."
        )
    options = " ".join(f"--without {name}" for name in waiting)
    return f"{AGAIN} If the journal there says `abandoned`, add {options}, and accept the loss afterwards."


def _unfinished(store: LeaseStore) -> LeaseItem | None:
    """Return the first lease of an earlier run, or None if there is no lease. Raises AgentError."""
    found = store.read()
    if isinstance(found, Unknown):
        raise found.cause or _refused(found.why, AGAIN)
    if found is not None and (found.agent != UNFINISHED or found.last_holder):
        raise _refused("the cluster has a lease", "See `primacy status`.")
    return found


def _write(store: LeaseStore, item: LeaseItem, only_if: Absent | Version) -> None:
    outcome = store.write(item, only_if=only_if)
    if not isinstance(outcome, WriteAccepted):
        raise _refused(outcome.why if isinstance(outcome, Unknown) else "the lease changed meanwhile", AGAIN)


def _next_step(item: LeaseItem) -> str:
    step = f"{item.released_by} takes over. Then run `primacy resume`."
    if not item.released_by:
        step = (
            "No node is known to have every commit. Compare them with `primacy failover --to NODE`,"
            " promote the best with --accept-loss, and run `primacy resume`."
        )
    other = " If the other generation does not serve the clients, see `primacy take-clients --help`."
    return step if item.clients else step + other


def _refused(what: str, hint: str) -> Failure:
    return Failure("LeaseNotRecreated", f"{what}.", hint)
