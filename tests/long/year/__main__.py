"""`./run test year`: one year, which the same command continues after a failure or an interruption."""

from __future__ import annotations

import argparse
import math
import os
import sys
import time

from rehearsal.errors import RehearsalError
from rehearsal.frozen import REGIONS
from rehearsal.lab import Lab

from .life import live, recover_from_freeze
from .operations import order
from .team import Team

UNFINISHED = 3


def main() -> int:
    parser = argparse.ArgumentParser("./run test year", description=__doc__)
    parser.add_argument(
        "--seed", type=int, default=1, help="chooses the order of the operations (default: 1)"
    )
    parser.add_argument("--pair", action="store_true", help="with a standby cluster in a second region")
    parser.add_argument(
        "--minutes", type=float, default=math.inf, help="then freeze the lab between operations"
    )
    parser.add_argument("--dry-run", action="store_true", help="only list the operations")
    args = parser.parse_args()
    if args.dry_run:
        print(*(operation.name for operation in order(args.seed, args.pair)), sep="\n")
        return 0
    lab = Lab(os.environ.get("EC2_LAB", "year"))
    saved = f"{lab.name}-{args.seed}{'-pair' * args.pair}"
    try:
        if saved in REGIONS.names() and not lab.is_up():
            lab.call("up", "--from", saved, timeout_s=900)
            REGIONS.delete(saved)
            recover_from_freeze(Team(lab.name, args.seed, args.pair))
        team = live(lab.name, args.seed, args.pair, time.time() + args.minutes * 60)
    except (AssertionError, RehearsalError, KeyboardInterrupt) as error:
        print(f"{type(error).__name__}: {error}", file=sys.stderr)
        print(f"HINT: the same command continues. EC2_LAB={lab.name} ./run clean gives up.", file=sys.stderr)
        return 1
    if team is None:
        lab.call("freeze", saved, timeout_s=900)
        print("The time is up, and the lab is frozen. The same command continues.")
        return UNFINISHED
    lab.down()
    print(*team.notes.findings, f"Seed {args.seed}: {len(team.notes.findings)} findings.", sep="\n")
    return int(bool(team.notes.findings))


if __name__ == "__main__":
    sys.exit(main())
