"""`primacy-node migrate-physical`: what a physical migration runs on a node, as root."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from failover_agent import config, json_values, paths
from failover_agent.plans import postgres_plan
from primacy.node.arguments import Parser, not_understood
from primacy.node.control_client import ControlClient
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import (
    check,
    description,
    ending,
    indexes,
    progress,
    roles,
    survey,
    switch,
)
from primacy.node.migrate.physical.move import Move
from primacy.node.migrate.physical.survey import Json


def _check(settings: config.Config, *, prepares: bool) -> Json:
    """Check the source that standard input names. If it `prepares`, also create the roles and the slot."""
    request = json_values.decode_text(survey.Request, sys.stdin.read())
    status = ControlClient(settings.run_dir / paths.CONTROL_SOCKET.name).cluster()
    with survey.opened(request) as source:
        found = survey.take(source)
        findings = check.check(check.Case(settings, request, source, found, status["system_identifier"]))
        answer: Json = {"findings": [finding.fields() for finding in findings]}
        if not prepares:
            answer["behavior"] = description.behavior(
                found, settings.postgres.config_file.with_name("sizing.conf")
            )
        if errors := sum(finding.severity == "error" for finding in findings):
            message = f"the checks found {errors} error(s)"
            failed = MigrationFailed("CheckFailed", message, "Follow each hint.")
            failed.answer = answer
            raise failed

        if prepares:
            answer["created_roles"] = roles.prepare(request, source, found)
            indexes.mark_source(postgres_plan(settings), source, found)
        if prepares and settings.source:
            ending.resume(Move(settings))
        described = description.describe(request, source, found)
        return answer | {"databases": list(found.databases), "source": described}


def _compare(settings: config.Config) -> Json:
    with survey.opened(json_values.decode_text(survey.Request, sys.stdin.read())) as source:
        return indexes.compare(postgres_plan(settings), source, survey.take(source))


def _answer(args: argparse.Namespace) -> Json:
    settings = config.load(args.config)
    if args.step in ("check", "prepare"):
        return _check(settings, prepares=args.step == "prepare")
    if args.step == "compare":
        return _compare(settings)
    if args.step == "disconnect":  # the settings no longer name the source
        return ending.disconnect(settings, args.network)

    move = Move(settings)
    steps = {
        "status": lambda: progress.status(move),
        "open": lambda: switch.open_databases(move),
        "verify": lambda: indexes.verify(move.plan),
        "begin": lambda: switch.begin(move, is_dry_run=args.dry_run),
        "complete": lambda: switch.complete(move, args.token, args.timeout_s),
        "back": lambda: switch.back(move, loses_unlogged=args.lose_unlogged_rows),
        "finish": lambda: ending.finish(move, is_dry_run=args.dry_run),
        "abort": lambda: ending.abort(move, is_dry_run=args.dry_run),
    }
    return steps[args.step]()


def main() -> Json:
    parser = Parser()
    parser.add_argument("--config", type=Path, default=config.DEFAULT_PATH, help="the agent's settings")
    steps = (
        "check",
        "prepare",
        "compare",
        "status",
        "open",
        "verify",
        "begin",
        "complete",
        "back",
        "finish",
        "disconnect",
        "abort",
    )
    parser.add_argument("step", choices=steps)
    parser.add_argument("--lose-unlogged-rows", action="store_true", help="back: accept that")
    parser.add_argument("--dry-run", action="store_true", help="begin, finish, abort: only check")
    parser.add_argument("--network", action="append", default=[], help="disconnect: a server of the source")
    parser.add_argument("--token", default="", help="complete: as `begin` returned it")
    parser.add_argument("--timeout-s", type=float, default=300.0, help="complete: the wait for the fence")

    try:
        return _answer(parser.parse_args())
    except json_values.NotUnderstood:  # its text may quote a password
        raise not_understood("the request is not understood") from None
