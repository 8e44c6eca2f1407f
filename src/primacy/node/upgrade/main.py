"""`primacy-node upgrade`: what playbooks and units run on a node around an upgrade."""

from __future__ import annotations

import argparse
import contextlib
import json
import math
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from failover_agent import config, plans
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade import preparation
from failover_agent.errors import PostgresFailed, UpgradeFailed
from primacy.node import databases
from primacy.node.backup import major_upgrade
from primacy.node.upgrade import extensions, target
from primacy.node.upgrade.check import Check
from primacy.node.upgrade.finish import Finish
from primacy_base.common import programs
from primacy_base.common.errors import Failure
from primacy_base.common.wait import poll

Report = dict[str, Any]
FINISH_UNIT = "failover-upgrade-finish"
POLL_S = 5.0


class Refusals(Failure):
    """All that prevents an upgrade, with the check's report as the rest of the answer."""

    def __init__(self, refusals: Sequence[Mapping[str, str]], report: Report) -> None:
        message = "; ".join(refusal["message"] for refusal in refusals)
        super().__init__("UpgradeRefused", message, " ".join(refusal["hint"] for refusal in refusals))
        self.answer = report


def check(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Try on this node all that can be tried without downtime. Changes no data or setting."""
    report: Report = Check(plan, target.load(plan)).run()
    refusals = [finding for finding in report["findings"] if finding["severity"] == "error"]
    if refusals:
        raise Refusals(refusals, report)
    return report


def prepare(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Create the new data directory, if this node is the primary."""
    wanted = target.load(plan)
    if databases.is_primary(plan):
        return {"changed": preparation.prepare(plan, wanted)}
    preparation.discard(plan)  # from an attempt during which it was the primary
    return {"changed": False}


def finish(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Analyze, update extensions, reindex and back up. On a standby, wait until the primary has."""
    return _complete(_work_after_upgrade(plan).run())


def await_finish(plan: PostgresPlan, _: argparse.Namespace) -> Report:
    """Wait while the unit that runs `finish` is at work, and report its result."""
    work = _work_after_upgrade(plan)
    for _left in poll(math.inf, POLL_S):  # each step ends when it stalls
        if not _is_finishing():
            break
        with contextlib.suppress(PostgresFailed):
            if (report := work.report())["ok"]:
                return report
    return _complete(work.report())


def _is_finishing() -> bool:
    state = programs.run(("systemctl", "show", "-P", "SubState", FINISH_UNIT), timeout_s=60).out
    return state.startswith(("running", "start"))


def _complete(report: Report) -> Report:
    if pending := ", ".join(report["pending"]):
        message = f"a step after the upgrade failed. Pending: {pending}. {report['error']}"
        hint = f"It is retried; see `journalctl -u {FINISH_UNIT}` on this node. Then repeat the command."
        raise Failure("UpgradeUnfinished", message.strip(), hint)
    return report


def _work_after_upgrade(plan: PostgresPlan) -> Finish:
    wanted = target.load(plan)
    if plan.version != wanted.to_version:
        raise UpgradeFailed.about(
            f"PostgreSQL on {plan.node}",
            value=f"version {plan.version}",
            expected=f"version {wanted.to_version}",
            hint="Run `primacy upgrade`.",
        )
    return Finish(plan, wanted, major_upgrade.finish)


def update_extensions(plan: PostgresPlan, args: argparse.Namespace) -> Report:
    """Update the outdated extensions of every database."""
    step = extensions.outdated if args.check else extensions.update
    outdated = step(plan, args.pinned)
    if failed := [f"{one.name} in {one.database}: {one.error}" for one in outdated if one.error]:
        hint = "If an object depends on the extension, drop it, repeat the command, and create it again."
        raise Failure("ExtensionNotUpdated", "; ".join(failed), hint)
    return {"extensions": [asdict(one) for one in outdated]}


COMMANDS: dict[str, Callable[[PostgresPlan, argparse.Namespace], Report]] = {
    "check": check,
    "prepare": prepare,
    "finish": finish,
    "await-finish": await_finish,
    "extensions": update_extensions,
}


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    for name, function in COMMANDS.items():
        command = commands.add_parser(name, help=function.__doc__, description=function.__doc__)
        command.add_argument("--config", type=Path, default=config.DEFAULT_PATH, help="the agent's settings")
        if name == "extensions":
            command.add_argument("--check", action="store_true", help="only report what is left to do")
            command.add_argument("--pinned", type=json.loads, default=(), help="JSON: those to leave alone")
    return parser


def main() -> Report:
    args = _parser().parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):  # unwind, so that the scratch server is removed
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    plan = plans.postgres_plan(config.load(args.config))
    with contextlib.redirect_stdout(sys.stderr):
        return COMMANDS[args.command](plan, args)
