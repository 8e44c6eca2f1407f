"""`failoverctl explain`: explains a name, this node's current state, or a saved decision."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path

from rich.console import Console
from rich.markup import escape

from failover_agent.adapters.saved_decisions import load, plain_decision
from failover_agent.core.rules import decide
from failover_agent.errors import NameNotKnown, NoAgent
from failover_agent.version import own_version
from primacy.node.control_client import ControlClient
from primacy.node.ctl.output import print_json, stdout_console
from primacy.node.ctl.topics import Topic, about
from primacy_base.common.cluster_status import ClusterStatus, Problem
from primacy_base.common.units import quantity

NO_AGENT_HINT = (
    "Run `systemctl status failover-agent`, then `primacy doctor --node THIS_NODE`, which needs no agent."
    " `primacy explain NAME` also works without it."
)


def explain_name(name: str, as_json: bool, program: str = "") -> None:
    """Print the entries for `name`, for a user of `program` on the controller. Raises NameNotKnown."""
    found = about(name, program)
    if as_json:
        print_json({"explained": [asdict(topic) for topic in found]}, program)
        return
    console = stdout_console()
    console.program = program
    _show(found, console)


def explain_node(node: str, control: ControlClient, as_json: bool) -> None:
    """Print the entries for the agent's current rule, alarms and problems. Raises AgentError."""
    try:
        cluster = control.cluster()
    except NoAgent as error:
        raise NoAgent(
            str(error.args[0]),
            hint=NO_AGENT_HINT,
            object=error.object,
            value=error.value,
            expected=error.expected,
        ) from error
    problems = cluster.get("problems", [])
    rule = str(cluster.get("rule", ""))
    names = dict.fromkeys([rule, *_alarms(cluster, node), *(p["error"] for p in problems)])
    found = list(dict.fromkeys(topic for name in names if name for topic in _exact_topics(name)))
    if as_json:
        print_json({"rule": rule, "problems": problems, "explained": [asdict(topic) for topic in found]})
        return

    has_trouble = any(name != rule for name in names)
    if has_trouble:  # a rule that needs no action must not read as the verdict on the node
        found = [replace(one, remedy=one.remedy or None) if one.name == rule else one for one in found]
    console = stdout_console()
    console.print(f"{node}: {quantity(len(problems), 'problem') if problems else 'no problems'}\n")
    _show(found, console, problems)


def explain_snapshot(file: Path, as_json: bool) -> None:
    """Decide on a saved snapshot again, and compare with the saved decision. Raises SnapshotUnreadable."""
    saved = load(file)
    then, now = saved.decision, plain_decision(decide(saved.snapshot))
    same = (then.rule, then.actions) == (now.rule, now.actions)  # releases may word the reason differently
    node = saved.snapshot.me.name
    if as_json:
        earlier = {"release": saved.release, **asdict(then)}
        current = {"release": own_version(), **asdict(now)}
        print_json({"node": node, "at": saved.at, **current, "same": same, "saved": earlier})
        return
    when = f"{datetime.fromtimestamp(saved.at, UTC):%Y-%m-%d %H:%M:%S} UTC"
    lines = [f"Snapshot of {node} at {when}, saved by release {saved.release}", "", *now.lines(), ""]
    if same:
        lines.append(f"This release ({own_version()}) decides as the agent did.")
    else:
        lines += [
            f"This release ({own_version()}) decides differently. The agent decided:",
            "",
            *then.lines(),
        ]
    stdout_console(soft_wrap=True).print("\n".join(lines), markup=False, emoji=False)


def _alarms(cluster: ClusterStatus, node: str) -> list[str]:
    return [str(alarm) for m in cluster["members"] if m["name"] == node for alarm in m.get("alarms", ())]


def _exact_topics(name: str) -> list[Topic]:
    """Return the topics with exactly this name; none if it comes from an agent of another release."""
    try:
        return [topic for topic in about(name) if topic.name == name]
    except NameNotKnown:
        return []


def _show(topics: Iterable[Topic], console: Console, problems: Iterable[Problem] = ()) -> None:
    for topic in topics:
        console.print(f"[bold]{escape(topic.name)}[/] ({topic.kind})")
        current = [problem for problem in problems if problem["error"] == topic.name]
        for problem in current:
            console.print(f"[red]{escape(problem['message'])}[/]\n→ {escape(problem['remedy'])}")
        console.print(escape(topic.meaning))
        is_printed = topic.remedy and any(topic.remedy in problem["remedy"] for problem in current)
        if topic.remedy is not None and not is_printed:
            console.print(f"\nWhat to do: {escape(topic.remedy or 'Nothing.')}")
        console.print()
