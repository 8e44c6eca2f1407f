"""The controller's steps of a drill. It may die after any of them: the nodes finish or abandon the drill."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.cluster.remote import NODE_PROGRAM, Json, answer_of, release_missing
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.console.text import progress
from primacy_base.common.wait import call_with_retry

PROGRAM = (NODE_PROGRAM, "drill")
COMMAND_S = 150.0  # `check` runs doctor
FOLLOW_S = 45.0
SILENT_S = 240.0  # longer than the lock lasts
LATER = "The nodes finish the drill without this command. `primacy drill --list` shows its result."


def reports(cluster: Cluster) -> Json:
    return answer_of(cluster.on_any_node([*PROGRAM, "list"]), "drills")


def check(cluster: Cluster, kind: str) -> Json:
    """Return the plan. Raises Failure if the drill is refused, or a host that it needs is unreachable."""
    _require_program(cluster)
    plan = _call(cluster, cluster.nodes[0].name, "check", kind)
    _run_on(cluster, [plan["victim"]], ["true"])
    return plan


def begin(
    cluster: Cluster, plan: Mapping[str, Any], by: str, *, loses_slots: bool, loses_unlogged: bool
) -> str:
    """Take the lock, start every node's part, and return the drill's ID."""
    confirmed = [f"--confirmed={notice}" for notice in plan["notices"]]
    if loses_slots:
        confirmed.append("--lose-logical-slots")
    if loses_unlogged:
        confirmed.append("--lose-unlogged-rows")
    observer = plan["observer"]
    drill_id = str(_call(cluster, observer, "begin", plan["kind"], f"--by={by}", *confirmed)["id"])
    _call(cluster, observer, "join", drill_id)  # first, because it ends a drill that others do not join
    others = [node for node in cluster.nodes if node.name != observer]
    for _, outcome in cluster.on_each(others, lambda node: _call(cluster, node.name, "join", drill_id)):
        if isinstance(outcome, Failure):
            raise outcome.with_hint("The drill ends within three minutes, without a fault.")
    return drill_id


def follow(cluster: Cluster, plan: Mapping[str, Any], drill_id: str) -> Json:
    """Print the drill's progress, and return its report."""
    printed, nat_is_due = 0, plan["kind"] == "nat"

    def read() -> Json:
        return _call(cluster, plan["observer"], "follow", drill_id, f"--seen={printed}", timeout_s=FOLLOW_S)

    while True:
        try:  # the fault may have broken this connection too
            state = call_with_retry(read, lambda error: isinstance(error, Failure), SILENT_S, every_s=2)
        except Failure as failure:
            raise failure.with_hint(LATER) from failure
        for line in state["log"][printed:]:
            progress(f"{time.strftime('%X')}  {line}")
        printed = max(printed, len(state["log"]))
        if state["step"] == "ended":
            return dict(state["report"])
        if nat_is_due and state["step"] == "writing":
            nat_is_due = False
            _break_nat(cluster, plan, drill_id)


def _break_nat(cluster: Cluster, plan: Mapping[str, Any], drill_id: str) -> None:
    if not (script := _call(cluster, plan["observer"], "nat-fault", drill_id).get("script")):
        return  # the report says why
    unit = ["systemd-run", "--quiet", "--collect", f"--unit=failover-drill-{drill_id}"]
    try:
        done = cluster.run(plan["victim"], [*unit, "sh", "-c", script])
    except Unreachable:
        return  # it may have started; if not, the drill fails because no route changes
    if not done.ok:
        why = f"{plan['victim']} could not start the fault: {done.stderr.strip()}"
        _call(cluster, plan["observer"], "nat-fault", drill_id, f"--failed={why}")


def _require_program(cluster: Cluster) -> None:
    """Every node takes part, so each must answer and have this release."""
    for done in _run_on(cluster, [node.name for node in cluster.nodes], ["test", "-x", NODE_PROGRAM]):
        if not done.ok:
            raise release_missing(done.host)


def _run_on(cluster: Cluster, names: list[str], argv: list[str]) -> list[Result]:
    results = []
    for _, outcome in cluster.on_each(map(cluster.host, names), lambda host: cluster.run(host, argv)):
        if isinstance(outcome, Failure):
            raise outcome.with_hint("A drill needs this host. Nothing was changed.")
        results.append(outcome)
    return results


def _call(cluster: Cluster, node: str, *args: str, timeout_s: float = COMMAND_S) -> Json:
    return answer_of(cluster.run(node, [*PROGRAM, *args], timeout_s), "drills")
