"""`python -m failover_agent.upgrade`: what playbooks and units run on a node around an upgrade."""

from __future__ import annotations

import argparse
import json
import signal
import sys
from collections.abc import Callable, Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any

from failover_agent import config, plans
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade import preparation
from failover_agent.errors import AgentError, UpgradeFailed
from primacy.node import databases
from primacy.node.backup import major_upgrade
from primacy.node.upgrade import extensions, target
from primacy.node.upgrade.check import Check
from primacy.node.upgrade.finish import Finish

Report = dict[str, Any]  # has "ok", which decides the exit status


def check(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Try on this node all that can be tried without downtime. Changes no data or setting."""
    return Check(plan, target.load(plan)).run()


def prepare(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Create the new data directory, if this node is the primary."""
    wanted = target.load(plan)
    if databases.is_primary(plan):
        return {"ok": True, "changed": preparation.prepare(plan, wanted)}
    preparation.discard(plan)  # from an attempt during which it was the primary
    return {"ok": True, "changed": False}


def finish(plan: PostgresPlan, args: argparse.Namespace) -> Report:
    """Analyze, update extensions, reindex and back up. On a standby, wait until the primary has."""
    wanted = target.load(plan)
    if plan.version != wanted.to_version:
        raise UpgradeFailed.about(
            f"PostgreSQL on {plan.node}",
            value=f"version {plan.version}",
            expected=f"version {wanted.to_version}",
            hint="Run `primacy upgrade`.",
        )
    work = Finish(plan, wanted, major_upgrade.finish)
    return work.report() if args.check else work.run()


def update_extensions(plan: PostgresPlan, args: argparse.Namespace) -> Report:
    """Update the outdated extensions of every database."""
    step = extensions.outdated if args.check else extensions.update
    outdated = step(plan, args.pinned)
    return {"ok": not any(one.error for one in outdated), "extensions": [asdict(one) for one in outdated]}


COMMANDS: dict[str, Callable[[PostgresPlan, argparse.Namespace], Report]] = {
    "check": check,
    "prepare": prepare,
    "finish": finish,
    "extensions": update_extensions,
}


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m failover_agent.upgrade")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, function in COMMANDS.items():
        command = commands.add_parser(name, help=function.__doc__, description=function.__doc__)
        command.add_argument("--config", type=Path, default=config.DEFAULT_PATH, help="the agent's settings")
        command.add_argument("--json", action="store_true", help="print the result as JSON")
        if name in ("finish", "extensions"):
            command.add_argument("--check", action="store_true", help="only report what is left to do")
        if name == "extensions":
            command.add_argument("--pinned", type=json.loads, default=(), help="JSON: those to leave alone")
    return parser


def main() -> None:
    args = _parser().parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):  # unwind, so that the scratch server is removed
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    try:
        plan = plans.postgres_plan(config.load(args.config))
        report = COMMANDS[args.command](plan, args)
    except AgentError as error:
        print(error, file=sys.stderr)
        report = {"ok": False, "findings": [{"severity": "error", "hint": error.hint, **error.fields()}]}
        if not args.json:
            sys.exit(1)

    print(json.dumps(report) if args.json else "\n".join(_lines(report)))
    sys.exit(0 if report["ok"] else 1)


def _lines(report: Report) -> Iterator[str]:
    for finding in report.get("findings", ()):
        yield f"{finding['severity'].upper()}: {finding['message']}\nHINT: {finding['hint']}"
    for one in report.get("extensions", ()):
        failure = f" failed: {one['error']}" if one["error"] else ""
        yield f"{one['name']} in {one['database']}: {one['installed']} to {one['available']}{failure}"
    if report.get("expected_downtime_s"):
        yield f"Writes are expected to stop for about {report['expected_downtime_s']} s."
    if report.get("pending"):
        yield f"Pending: {', '.join(report['pending'])}. {report['error']}".strip()
    if report["ok"]:
        yield "OK"


if __name__ == "__main__":
    main()
