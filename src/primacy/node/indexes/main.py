"""The check as the agent runs it: `PLAN STATE_AFTER`. Its progress and its result go to standard error."""

from __future__ import annotations

import json
import sys
from dataclasses import fields
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import AgentError
from primacy.node.indexes import check

NAMES_SHOWN = 50


def _report(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def main() -> None:
    plain, state_after = json.loads(sys.argv[1]), sys.argv[2]
    paths = {one.name: Path(plain[one.name]) for one in fields(PostgresPlan) if one.type == "Path"}
    try:
        outcome = check.run(PostgresPlan(**plain | paths), state_after, _report)
    except AgentError as error:
        sys.exit(error.args[0])

    names = " ".join(outcome.rebuilt[:NAMES_SHOWN])
    _report(f"{len(outcome.verified)} verified, {len(outcome.rebuilt)} rebuilt {names}".strip())


if __name__ == "__main__":
    main()
