"""The controller's steps of a drill. It may die after any of them: the nodes finish or abandon the drill."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from typing import Any

from primacy.cli.connection import Cluster, Result
from primacy.cli.errors import Failure, Unreachable

Json = dict[str, Any]

PROGRAM = ("/opt/failover-agent/current/venv/bin/python", "-I", "-m", "failover_agent.drill")
COMMAND_S = 150.0  # `check` runs doctor
FOLLOW_S = 45.0
SILENT_S = 240.0  # longer than the lock lasts
LATER = "The nodes finish the drill without this command. `primacy drill --list` shows its result."


def reports(cluster: Cluster) -> Json:
    return _answer(cluster.on_any_node([*PROGRAM, "list"]))


def check(cluster: Cluster, kind: str) -> Json:
    """Return the plan. Raises Failure if the drill is refused, or a host that it needs is unreachable."""
    _require_reachable(cluster, [node.name for node in cluster.nodes])
    plan = _ask(cluster, cluster.nodes[0].name, "check", kind)
    _require_reachable(cluster, [plan["victim"]])
    return plan


def begin(cluster: Cluster, plan: Mapping[str, Any], by: str) -> str:
    """Take the lock, start every node's part, and return the drill's ID."""
    confirmed = [f"--confirmed={notice}" for notice in plan["notices"]]
    observer = plan["observer"]
    drill_id = str(_ask(cluster, observer, "begin", plan["kind"], f"--by={by}", *confirmed)["id"])
    _ask(cluster, observer, "join", drill_id)  # first, because it ends a drill that others do not join
    others = [node for node in cluster.nodes if node.name != observer]
    for _, outcome in cluster.on_each(others, lambda node: _ask(cluster, node.name, "join", drill_id)):
        if isinstance(outcome, Failure):
            raise Failure(outcome.message, hint="The drill ends within three minutes, without a fault.")
    return drill_id


def follow(cluster: Cluster, plan: Mapping[str, Any], drill_id: str, say: Callable[[str], None]) -> Json:
    """Pass on the drill's progress, and return its report."""
    seen, heard_at, nat_is_due = 0, time.monotonic(), plan["kind"] == "nat"
    while True:
        try:
            found = _ask(cluster, plan["observer"], "follow", drill_id, f"--seen={seen}", timeout_s=FOLLOW_S)
        except Failure as failure:
            if time.monotonic() - heard_at > SILENT_S:
                raise Failure(failure.message, hint=LATER) from failure
            time.sleep(2)  # the fault may have broken this connection too
            continue
        for line in found["log"][seen:]:
            say(line)
        seen, heard_at = max(seen, len(found["log"])), time.monotonic()
        if found["step"] == "ended":
            return dict(found["report"])
        if nat_is_due and found["step"] == "writing":
            nat_is_due = False
            _break_nat(cluster, plan, drill_id)


def _break_nat(cluster: Cluster, plan: Mapping[str, Any], drill_id: str) -> None:
    if not (script := _ask(cluster, plan["observer"], "nat-fault", drill_id).get("script")):
        return  # the report says why
    unit = ["systemd-run", "--quiet", "--collect", f"--unit=failover-drill-{drill_id}"]
    try:
        done = cluster.run(plan["victim"], [*unit, "sh", "-c", script])
    except Unreachable:
        return  # it may have started; if not, the drill fails because no route changes
    if not done.ok:
        why = f"{plan['victim']} could not start the fault: {done.stderr.strip()}"
        _ask(cluster, plan["observer"], "nat-fault", drill_id, f"--failed={why}")


def _require_reachable(cluster: Cluster, names: list[str]) -> None:
    for _, outcome in cluster.on_each(map(cluster.host, names), lambda host: cluster.run(host, ["true"])):
        if isinstance(outcome, Failure):
            raise Failure(outcome.message, hint="A drill needs this host. Nothing was changed.")


def _ask(cluster: Cluster, node: str, *words: str, timeout_s: float = COMMAND_S) -> Json:
    return _answer(cluster.run(node, [*PROGRAM, *words], timeout_s))


def _answer(done: Result) -> Json:
    try:
        answer = dict(json.loads(done.stdout))
    except ValueError:
        why = (done.stderr.strip().splitlines() or [f"exit status {done.status}"])[-1]
        hint = "If its agent is older than this command, run playbooks/site.yml."
        raise Failure(f"{done.host} cannot run drills: {why}", hint=hint) from None
    if not done.ok:
        raise Failure(answer["message"], hint=answer["remedy"])
    return answer
