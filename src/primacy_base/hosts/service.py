"""Takes a node out of service, puts it back, and pauses failover, for every command and playbook.

A planned stop is `switch_over`, `take_out`, perhaps `stop`, and afterwards `put_back`. Each step can be
repeated. The controller sends this module along, so it needs only `failoverctl` of the node's release.
"""

from __future__ import annotations

import contextlib
import json
import math
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

from ..common import programs
from ..common.cluster_status import ClusterStatus, MemberStatus
from ..common.errors import Failure
from ..common.switchover_loss import SwitchoverLoss
from ..common.wait import now, poll, wait_until
from . import healthy
from .system import (
    PACEMAKER,
    POSTGRES,
    STALLED_S,
    TIMEOUT_S,
    agent_status,
    is_active,
    must,
    operator_variables,
    run,
    systemctl,
)

Json = dict[str, Any]

AGENT = "failover-agent.service"
RESUME_UNIT = "primacy-resume"
LEAVING = Path("/etc/primacy/drained-to-leave")  # `primacy apply` ends such a drain, and no other
MOST_IN_SYNC = 2  # the agent's limit for the sync set
POLL_S = 1.0
REFUSED_S = 120.0  # agents refuse commands for a while after a restart or a failover
SETTLE_S = 300.0  # without progress
SYNC_S = 30.0  # a lagging standby does not hold up a run
SLOTS_S = 75.0  # a standby synchronizes its slots at least every 30 s
MAINTENANCE_S = 30.0  # for Pacemaker to follow a pause
HEALTH_CHECKS_S = 15.0  # of the readers' load balancer
LONGEST_REASON = 200

SEE_STATUS = "See `primacy status`, and repeat the command."
SLOTS_LOST, ROWS_LOST = "LogicalSlotsLost", "UnloggedRowsLost"
CONSENT_HINTS = {
    SLOTS_LOST: (
        "From PostgreSQL 17 on, see `primacy explain LogicalSlotsAtRisk`. To accept that their consumers must"
        " resynchronize, add --lose-logical-slots, or -e update_lose_logical_slots=true for a playbook."
    ),
    ROWS_LOST: (
        "`ALTER TABLE … SET LOGGED` keeps a table. To accept the loss once, add --lose-unlogged-rows, or"
        " -e update_lose_unlogged_rows=true for a playbook; for `primacy maintain`, run `primacy switchover`"
        " first. To accept it always, set `primacy_lose_unlogged_rows: true`, and run `primacy apply`."
    ),
}


def foresee(loses_slots: bool) -> Json:
    """Return the `SwitchoverLoss` of a switchover. Failover slots that must be kept get time to be ready."""
    for _ in poll(0 if loses_slots else SLOTS_S, 5 * POLL_S):
        checked = _ask("switchover", "--dry-run")
        loss = SwitchoverLoss.of(checked if "standbys" in checked else _status())  # if the dry run fails
        if loss.slots or not loss.synchronizing:
            break
    return asdict(loss)


def check_losses(node: str, loses_slots: bool, loses_unlogged: bool) -> Json:
    """Name what a switchover from `node` would lose, or refuse that."""
    status = agent_status()
    if not status or status["holder"] != node:
        return {"lines": []}

    loss = SwitchoverLoss(**foresee(loses_slots))
    require_consent(loss, loses_slots, loses_unlogged, "Nothing was installed or restarted")
    return {"lines": loss.lines()}


def require_consent(loss: SwitchoverLoss, loses_slots: bool, loses_unlogged: bool, consequence: str) -> None:
    """Raise Failure if the switchover lacks consent. The agent would refuse it too, but only at its turn."""
    if loss.slots_at_risk and not loses_slots:
        slots = ", ".join(loss.slots_at_risk)
        message = f"the switchover would lose the logical replication slots {slots}. {consequence}."
        raise Failure(SLOTS_LOST, message, CONSENT_HINTS[SLOTS_LOST])
    if (emptied := loss.unlogged_loss()) and not loses_unlogged:
        raise Failure(ROWS_LOST, f"the switchover {emptied}. {consequence}.", CONSENT_HINTS[ROWS_LOST])


def switch_over(
    node: str, reason: str, loses_slots: bool, loses_unlogged: bool, max_wait_s: float | None = None
) -> Json:
    """If `node` is the primary, hand over to a standby, and wait until that serves. Runs on any node."""
    before = _status()
    if before["holder"] != node:
        return {"changed": False, "lost_slots": []}

    options = ["--yes", f"--reason={reason[:LONGEST_REASON]}"]
    if not loses_slots:  # 0.4.0 refuses only with this
        options.append("--keep-slots")
    variables = {  # 0.4.0 has no such options
        "PRIMACY_LOSE_LOGICAL_SLOTS": str(loses_slots),
        "PRIMACY_LOSE_UNLOGGED_ROWS": str(loses_unlogged),
    }
    outcome = _repeat_switchover(node, options, variables, max_wait_s)

    # The old primary need not rejoin, but only then can it drain.
    status, _ = healthy.wait(agent_status, [node], False, SETTLE_S)
    if not status or not _has_serving_holder(status):
        raise Failure("PrimaryMissing", f"no standby has taken over from {node}.", SEE_STATUS)
    _refuse_the_primary(status, node)
    lost = outcome.get("lost_logical_slots", [])
    return {"changed": True, "lost_slots": lost, "sync_size": len(_in_sync(before))}


def _has_serving_holder(status: ClusterStatus) -> bool:
    """A standby leader has taken over even if it cannot stream, because its partner is down."""
    holder = _members(status).get(status["holder"])
    return bool(holder and holder.get("leader")) or not any(healthy.problems(status, [], routed=False))


def _repeat_switchover(
    node: str, options: list[str], variables: Mapping[str, str], max_wait_s: float | None
) -> Json:
    """A standby that has just restarted may not take over yet. If none ever may, the switchover says why."""
    began_at, within_s = now(), min(REFUSED_S, max_wait_s or REFUSED_S)
    outcome: Json = {}
    tried_epoch = None
    for left_s in poll(within_s, POLL_S):
        checked = _ask("switchover", "--dry-run")
        status = _status()
        if status["holder"] != node:  # one more would move the new primary
            return {}
        if outcome and status["epoch"] != tried_epoch:  # the handover has failed, and each costs an outage
            break
        may_begin = checked.get("possible") or checked.get("would_wait")  # for replay, while it serves
        if not may_begin and left_s > 0:
            continue

        tried_epoch = status["epoch"]
        words = ["switchover", *options]
        if max_wait_s is not None:  # for all attempts together
            words.append(f"--max-wait={max(math.ceil(began_at + max_wait_s - now()), 0)}")
        outcome = _ask(*words, variables=variables, timeout_s=programs.Stall(STALLED_S))
        error = outcome.get("error")
        if not error:
            return outcome
        if error in CONSENT_HINTS:
            raise Failure(error, outcome["message"], CONSENT_HINTS[error])
        if error == "WriterUnreachable" or now() - began_at >= within_s:
            break
    raise _refused(f"the switchover from {node}", outcome)


def take_out(
    node: str, has_balancer: bool, may_block_commits: bool = True, may_be_down: bool = False
) -> Json:
    """Drain this standby, so that no commit and no new reader waits for it.

    With two nodes in strict mode, only the readers can move, which needs `may_block_commits`. Without
    that, the node is leaving the cluster.
    """
    if may_block_commits:
        LEAVING.unlink(missing_ok=True)
    if may_be_down:
        is_drained = try_to_drain(may_block_commits)
        _await_health_checks(has_balancer and is_drained)
        return {"changed": is_drained}

    before = _status()
    _refuse_the_primary(before, node)
    was_drained = any(one["name"] == node and one.get("drained") for one in before["members"])
    if not may_block_commits and not was_drained:
        LEAVING.touch()
    try:
        _order(*_drain(may_block_commits))
        if not may_block_commits:
            _require_unneeded(node)
    except Failure:
        if not was_drained and "error" not in _ask("undrain"):  # a drain that times out continues
            LEAVING.unlink(missing_ok=True)
        raise

    _await_health_checks(has_balancer)
    return {"changed": True, "sync_size": len(_in_sync(before))}


def try_to_drain(may_block_commits: bool) -> bool:
    return "error" not in _ask(*_drain(may_block_commits))


def _drain(may_block_commits: bool) -> tuple[str, ...]:
    return ("drain", "--force") if may_block_commits else ("drain",)


def _require_unneeded(node: str) -> None:
    def has_left() -> bool:
        status = agent_status()
        return bool(status and status["holder"] not in ("", node) and node not in _in_sync(status))

    if not wait_until(has_left, REFUSED_S, POLL_S):
        raise Failure("ClusterNotWhole", f"{node} is still in the sync set, or no primary runs.", SEE_STATUS)


def _await_health_checks(is_needed: bool) -> None:
    if is_needed:
        time.sleep(HEALTH_CHECKS_S)


def stop(node: str, may_be_primary: bool = False) -> Json:
    """Stop PostgreSQL cleanly, after whatever would start it again or fence the node."""
    if not may_be_primary and (status := agent_status()):
        _refuse_the_primary(status, node)

    stack = [unit for unit in reversed(PACEMAKER) if _is_enabled(unit) or is_active(unit)]
    for unit in (*stack, AGENT, POSTGRES):
        systemctl("stop", unit)
    return {"changed": True}


def start() -> Json:
    """Undo `stop` and `take_out`, without waiting for PostgreSQL."""
    systemctl("start", *filter(_is_enabled, PACEMAKER), AGENT)
    return undrain()


def undrain() -> Json:
    return {"changed": bool(_order("undrain").get("changed"))}


def cancel_leave() -> Json:
    """End the drain of a node that was to leave the cluster, and stays after all."""
    if not LEAVING.exists():
        return {"changed": False}
    undrain()
    LEAVING.unlink()
    return {"changed": True}


def put_back(node: str, sync_size: int = 0, routed: bool = False) -> Json:
    """Let this node serve once it runs or streams. `sync_size` is from `switch_over` or `take_out`."""
    await_healthy(node, routed)
    undrain()

    def has_joined() -> bool:  # or the next drain could leave the primary without a synchronous standby
        status = agent_status()
        return bool(status and part_of(status, node) and len(_in_sync(status)) >= sync_size)

    wait_until(has_joined, SYNC_S, POLL_S)
    return {"changed": True}


def await_healthy(node: str, routed: bool = False) -> Json:
    """Wait until a node runs or streams, for as long as it advances. Runs on any node."""
    for _ in healthy.poll_while_advancing(agent_status, [node], SETTLE_S, POLL_S):
        _, problems = healthy.wait(agent_status, [node], routed, 0)
        if not problems:
            return {}
    raise Failure("ClusterNotWhole", f"{node} has not rejoined: {', '.join(problems)}.", SEE_STATUS)


def await_joined(node: str) -> Json:
    """Wait until a new node does its `part`, for as long as it advances. Runs on any node."""
    for _ in healthy.poll_while_advancing(agent_status, [node], SETTLE_S, POLL_S):
        status = agent_status()
        if status and (part := part_of(status, node)):
            return {"part": part}
    message = f"{node} does not stream or is not in the sync set after {SETTLE_S:g} s without progress."
    raise Failure("ClusterNotWhole", message, SEE_STATUS)


def part_of(status: ClusterStatus, node: str) -> str:
    """Return what the node does, once it does all that it should; otherwise an empty string."""
    members = _members(status)
    if node in members and members[node].get("replica"):  # the autoscaler may have stopped it again
        return "is a read replica"
    if any(healthy.problems(status, [node], routed=False)):
        return ""
    if node == status["holder"]:
        return "streams as the standby leader" if members[node].get("leader") else "is the primary"

    in_sync = _in_sync(status)
    if node in in_sync:
        return "streams and is in the sync set"
    if not status["sync"] or not _may_be_promoted(members[node]):
        return "streams"
    if len(in_sync) >= MOST_IN_SYNC:
        return "streams; the sync set is full without it"

    zone = members[status["holder"]]["az"]
    if members[node]["az"] == zone and any(members[name]["az"] != zone for name in in_sync):
        return "streams; the sync set leaves it out while it shares the primary's zone"
    return ""


def _may_be_promoted(member: MemberStatus) -> bool:
    is_excluded = "data" in member and member["data"]["nofailover"]
    return member["state"] == "streaming" and not member.get("replica") and not is_excluded


def retire(node: str, instance_id: str) -> Json:
    """Record in the lease that this instance may never be the node again (L9). Runs on any node."""
    _order("retire", node, f"--instance={instance_id}")
    return {"changed": True}


@contextlib.contextmanager
def paused() -> Iterator[None]:
    """Pause failover during the block. An operator's pause stays. Run `resume_later` on a standby first."""
    is_ours = not _status()["paused"]
    try:
        answer = _ask("pause")
        if "error" in answer:  # it may have taken effect
            raise _refused("the pause", answer)
        is_ours = answer["changed"]
        if is_active("pacemaker.service"):
            maintenance = ("crm_attribute", "--query", "--quiet", "--name", "maintenance-mode")
            wait_until(lambda: run(*maintenance).out.strip() == "true", MAINTENANCE_S)
        yield
    finally:
        if is_ours:
            _order("resume")


def resume_later() -> Json:
    """Set a timer that ends the coming pause if the primary's host is lost. An operator's pause gets none."""
    if _status()["paused"]:
        return {"changed": False}

    run("systemctl", "stop", f"{RESUME_UNIT}.timer", f"{RESUME_UNIT}.service")
    timer = ("--on-active=5min", "--timer-property=RemainAfterElapse=no", "--timer-property=AccuracySec=1s")
    retries = ("--property=Restart=on-failure", "--property=RestartSec=5s")
    unit = (f"--unit={RESUME_UNIT}", "--collect", *timer, *retries)
    must("ServiceFailed", "See `journalctl` on this node.", "systemd-run", *unit, "failoverctl", "resume")
    return {"changed": True}


def cancel_resume() -> Json:
    return {"changed": run("systemctl", "stop", f"{RESUME_UNIT}.timer").ok}


def _refuse_the_primary(status: ClusterStatus, node: str) -> None:
    if status["holder"] == node:
        message = f"{node} has become the primary, so it was not stopped."
        raise Failure("BecamePrimary", message, "Repeat the command; it switches over first.")


def _members(status: ClusterStatus) -> dict[str, MemberStatus]:
    return {member["name"]: member for member in status["members"]}


def _in_sync(status: ClusterStatus) -> list[str]:
    return status["sync"]["members"] if status["sync"] else []


def _is_enabled(unit: str) -> bool:
    return run("systemctl", "--quiet", "is-enabled", unit).ok


def _status() -> ClusterStatus:
    """An agent that does not answer is never taken for a standby's."""
    status = wait_until(agent_status, REFUSED_S, POLL_S)
    if not status:
        raise Failure("AgentRefused", f"{healthy.NO_ANSWER}.", SEE_STATUS)
    return status


def _order(*words: str) -> Json:
    """Repeat an idempotent command until it is accepted."""
    for _ in poll(REFUSED_S, POLL_S):
        answer = _ask(*words)
        if "error" not in answer:
            return answer
    raise _refused(f"the command `{words[0]}`", answer)


def _ask(
    *words: str, variables: Mapping[str, str] | None = None, timeout_s: float | programs.Stall = TIMEOUT_S
) -> Json:
    """Return the answer of `failoverctl`. A failure has the fields `error` and `message`."""
    env = {**operator_variables(), **(variables or {})}
    try:
        done = programs.run(("failoverctl", *words, "--json"), env=env, timeout_s=timeout_s)
        return dict(json.loads(done.out))
    except programs.TookTooLong as error:
        return {"error": "AgentRefused", "message": str(error)}
    except ValueError:
        return {"error": "AgentRefused", "message": done.error_line()}


def _refused(what: str, answer: Json) -> Failure:
    return Failure("AgentRefused", f"{what} failed: {answer['message']}", answer.get("remedy") or SEE_STATUS)


_STEPS: tuple[Callable[..., Json], ...] = (
    check_losses,
    switch_over,
    take_out,
    stop,
    put_back,
    cancel_leave,
    resume_later,
    cancel_resume,
)


def run_step(step: str, **arguments: Any) -> Json:
    """Run a step for a role."""
    return {function.__name__: function for function in _STEPS}[step](**arguments)
