"""The region drill's fault, which the primary causes: a switchover to the partner, and back."""

from __future__ import annotations

import time
from collections.abc import Callable

from failover_agent.errors import DrillFailed
from primacy.node.drill.items import Drill
from primacy.node.drill.node import STALLED_S, Node
from primacy.node.drill.plan import unhealthy
from primacy_base.common.cluster_status import ClusterStatus, pair_state
from primacy_base.common.programs import Stall
from primacy_base.common.progress import poll

LEG_S = 300.0  # without progress, for the former writer to follow and to be accepted as the target
AGAIN_S = 2.0


def there_and_back(node: Node, drill: Drill) -> None:
    """Switch over, wait until this cluster follows, and switch back. Raises DrillFailed."""
    plan = drill.plan
    here, partner = node.config.cluster, plan.successor.partition(".")[0]
    if refusal := _switch(node, partner, drill):
        raise DrillFailed(f"the switchover to {partner} failed: {refusal}", hint=DrillFailed.remedy)
    _wait(node, lambda: _not_following(node.status()), f"{partner} stays the writer")
    time.sleep(plan.hold_s)  # the observer writes there meanwhile
    _wait(node, lambda: _switch(node, here, drill), f"the switchover back from {partner} failed")


def _switch(node: Node, to: str, drill: Drill) -> str:
    """Return why the switchover failed; empty if `to` is the writer. The command ends when it stalls."""
    limit = Stall(STALLED_S, (node.lock_expiry,))
    consent = ["--yes"]
    if drill.loses_slots:
        consent.append("--lose-logical-slots")
    if drill.loses_unlogged:
        consent.append("--lose-unlogged-rows")
    answer = node.ctl("region", "switchover", "--to", to, "--reason", drill.reason, *consent, timeout_s=limit)
    return str(answer.get("message", ""))


def _not_following(status: ClusterStatus | None) -> str:
    if status is None:
        return "the agent does not answer"
    state = pair_state(status)
    return "; ".join(unhealthy(status)) if state == "standby" else f"this cluster's state is {state}"


def _wait(node: Node, wrong: Callable[[], str], consequence: str) -> None:
    for _ in poll(node.progress_sign(), stalled_s=LEG_S, every_s=AGAIN_S):
        if not (why := wrong()):
            return
    raise DrillFailed(f"{consequence}: {why}; see `primacy status`", hint=DrillFailed.remedy)
