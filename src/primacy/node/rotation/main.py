"""Run by failover-rotation.timer on every node, and by `primacy rotate`. Only the lease holder acts."""

from __future__ import annotations

import argparse
import fcntl
import json
import sys
from collections.abc import Callable
from pathlib import Path

from failover_agent.adapters import archive
from primacy.node.rotation import settings as settings_file
from primacy.node.rotation.settings import RotationFailed, Settings
from primacy_base.common.logfmt import log


class NotPrimary(RotationFailed):
    """The agent does not confirm that this node is the serving primary."""


def serving_epoch(agent: str) -> object:
    """Return the lease's epoch. Raises NotPrimary, also during a handover or an in-place restore."""
    why, answer = archive.ask(agent, "/backup")
    if answer.get("term") and answer.get("clients") is False:
        raise NotPrimary("this is a standby cluster, which copies the passwords that its partner rotates")
    if why or not answer.get("serves"):
        raise NotPrimary(f"this node is not the serving primary: {why or 'it does not serve clients'}")
    if answer.get("clients") is False:
        why = "this node is not the serving primary: another generation has the clients, or is taking them"
        raise NotPrimary(why, "Without an option that names a generation, `rotate` addresses the right one.")
    return answer.get("epoch")


def is_standby_leader(agent: str) -> bool:
    answer = archive.ask(agent, "/backup")[1]
    return bool(answer.get("term") and answer.get("epoch") and answer.get("clients") is False)


def main(report: Callable[..., None] = log) -> None:
    """Repair the login roles and rotate the passwords that are due, if this node is the primary."""
    parser = argparse.ArgumentParser(prog="failover-rotation", description=main.__doc__)
    parser.add_argument(
        "--settings", type=Path, default=settings_file.PATH, help="the rotation's settings file"
    )
    parser.add_argument("--role", action="append", default=[], help="limit --now or --plan to this role")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--timer", action="store_true", help="succeed on a node that is not the primary")
    mode.add_argument("--now", action="store_true", help="also rotate the passwords that are not due")
    mode.add_argument("--plan", action="store_true", help="only print what --now would do, as JSON")
    args = parser.parse_args()
    try:
        sys.exit(_act(settings_file.load(args.settings), args, report))
    except RotationFailed as error:
        sys.exit(str(error))
    except OSError as error:
        sys.exit(str(RotationFailed(str(error))))


def _act(settings: Settings, args: argparse.Namespace, report: Callable[..., None]) -> int:
    if unknown := set(args.role) - {role.name for role in settings.roles}:
        raise RotationFailed(f"no role {', '.join(sorted(unknown))} has rotate_days")
    results = Path(settings.results)
    with results.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            epoch = serving_epoch(settings.agent)
        except NotPrimary:
            if args.timer and settings.partner_region and is_standby_leader(settings.agent):
                from primacy.node.rotation import partner

                partner.follow(settings, report)
                return 0
            results.unlink(missing_ok=True)
            if args.timer:
                return 0
            raise

        def require_primary() -> None:
            if serving_epoch(settings.agent) != epoch:
                raise NotPrimary(f"the lease of epoch {epoch} has ended")

        from primacy.node.rotation import run  # standbys need not import botocore and psycopg every minute

        chosen = [role for role in settings.roles if role.name in args.role or not args.role]
        if args.plan:
            print(json.dumps(list(run.plan(settings, chosen))))
            return 0
        return 0 if run.run(settings, chosen if args.now else (), require_primary, report) else 1


if __name__ == "__main__":
    main()
