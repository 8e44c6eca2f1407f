"""The steps of a replacement that run on database nodes."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence

from failover_agent.core.replication.sync_choice import MOST_MEMBERS
from primacy.cli.cluster import lasting, switchover
from primacy.cli.cluster.choose import status_on
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress
from primacy.cli.hosts.replacement.refusals import may_be_promoted
from primacy.cli.hosts.survey import Settings, Survey
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.wait import poll
from primacy_base.hosts import healthy

ORDER_S = 120.0  # agents refuse commands for a while after a restart or a failover
SETTLE_S = 180.0
STOP_S = 3000.0  # systemd ends a stop that hangs; an SSH tunnel lasts an hour
POLL_S = 2.0
HEALTH_CHECKS_S = 15.0  # of the readers' load balancer
SEE_STATUS = "See `primacy status`, and repeat the command."


def switch_over(cluster: Cluster, survey: Survey, *, keeps_slots: bool, loses_unlogged: bool) -> None:
    """Move the primary to a standby, and wait until that serves."""
    old = survey.primary
    informant = cluster.node(survey.informant)
    progress(f"Switching over from {old}")
    argv = switchover.command(
        f"primacy replace {old}", keeps_slots=keeps_slots, loses_unlogged=loses_unlogged
    )
    for left_s in poll(ORDER_S, POLL_S):
        done = lasting.run(cluster, informant, argv, ORDER_S)
        switchover.lost_slots(done)
        if done.ok or status_on(cluster, informant)["holder"] != old:
            break
        if left_s <= 0:
            raise Failure("RemoteCommandFailed", f"the switchover failed: {done.stderr.strip()}", SEE_STATUS)

    # The caller checks the outcome. The old primary need not rejoin, but if it does, it can drain.
    healthy.wait(lambda _: _status(cluster, informant.name), [old], True, SETTLE_S)


def stop(cluster: Cluster, survey: Survey, node: str) -> None:
    """Stop a node in such a way that no commit and no new reader waits for it."""
    progress(f"Stopping {node}")
    if node != survey.primary:
        drained = cluster.run(node, ["failoverctl", "drain", "--force"], ORDER_S)
        if not drained.ok and drained.status != 2:  # old releases have no such command
            raise Failure(
                "RemoteCommandFailed", f"{node} did not drain: {drained.stderr.strip()}", SEE_STATUS
            )
        if survey.settings.has("balancer"):
            time.sleep(HEALTH_CHECKS_S)

    for unit in (*_supervisors(survey.settings, node), "primacy-postgresql"):
        _run(cluster, node, ["systemctl", "stop", unit], STOP_S)


def start(cluster: Cluster, settings: Settings, node: str) -> None:
    """Undo `stop`."""
    _run(cluster, node, ["systemctl", "start", *_supervisors(settings, node)], ORDER_S)
    _order(cluster, node, "undrain")


def _supervisors(settings: Settings, node: str) -> list[str]:
    """Return the units that would start PostgreSQL again, or fence the node, in the order to stop them."""
    if not settings.has("pacemaker") or node.startswith("read"):
        return ["failover-agent"]
    # It stops with Corosync, but does not start with it.
    third_vote = ["corosync-qdevice"] if int(settings.get("primacy_node_count")) == 2 else []
    return ["pacemaker", *third_vote, "corosync", "failover-agent"]


def retire(cluster: Cluster, survey: Survey, node: str, instance_id: str) -> None:
    """Record in the lease that this instance may never be the node again (L9)."""
    progress(f"Barring {instance_id} from the cluster")
    _order(cluster, survey.informant, "retire", node, f"--instance={instance_id}")


def await_joined(cluster: Cluster, survey: Survey, node: str) -> str:
    """Wait until a node is in the sync set, and return `part_of` it.

    It may still be cloning: in a standby cluster that its partner refuses, site.yml does not wait for that.
    """
    informant = survey.informant or node
    for _ in healthy.poll_while_advancing(lambda _: _status(cluster, informant), [node], SETTLE_S, POLL_S):
        status = _status(cluster, informant)
        if status and (part := part_of(status, node)):
            return part
    message = (
        f"the new {node} does not stream or is not in the sync set after {SETTLE_S:g} s without progress"
    )
    raise Failure("ClusterNotWhole", message, SEE_STATUS)


def part_of(status: ClusterStatus, node: str) -> str:
    """Return what the node does, once it does all that it should; otherwise an empty string."""
    members = {member["name"]: member for member in status["members"]}
    if node in members and members[node].get("replica"):  # the autoscaler may have stopped it again
        return "is a read replica"
    if any(healthy.problems(status, [node], routed=False)):
        return ""
    if node == status["holder"]:
        return "streams as the standby leader" if members[node].get("leader") else "is the primary"

    sync = status["sync"]
    if sync and node in sync["members"]:
        return "streams and is in the sync set"
    if not sync or not may_be_promoted(members[node]):
        return "streams"
    if len(sync["members"]) >= MOST_MEMBERS:
        return "streams; the sync set is full without it"

    zone = members[status["holder"]]["az"]
    if members[node]["az"] == zone and any(members[name]["az"] != zone for name in sync["members"]):
        return "streams; the sync set leaves it out while it shares the primary's zone"
    return ""


def _status(cluster: Cluster, node: str) -> ClusterStatus | None:
    with contextlib.suppress(Failure):
        return status_on(cluster, cluster.node(node))
    return None


def _order(cluster: Cluster, node: str, *words: str) -> None:
    """Repeat an idempotent command of failoverctl until it is accepted."""
    for _ in poll(ORDER_S / 4, POLL_S):
        done = cluster.run(node, ["failoverctl", *words], ORDER_S)
        if done.ok:
            return
        if done.status == 2:
            hint = "Stop the dead instance or avoid its zone, run `primacy apply`, and repeat the command."
            raise Failure("RemoteCommandFailed", f"the agent of {node} is too old to {words[0]} a node", hint)
    message = f"failoverctl {words[0]} failed on {node}: {done.stderr.strip()}"
    raise Failure("RemoteCommandFailed", message, SEE_STATUS)


def _run(cluster: Cluster, node: str, argv: Sequence[str], timeout_s: float) -> None:
    done = cluster.run(node, argv, timeout_s)
    if not done.ok:
        raise Failure(
            "RemoteCommandFailed", f"`{' '.join(argv)}` failed on {node}: {done.error_line}", SEE_STATUS
        )
