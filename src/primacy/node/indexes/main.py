"""`primacy-node check-indexes PLAN STATE_AFTER`: the check as the agent runs it."""

from __future__ import annotations

import json
import sys
from dataclasses import fields
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node.indexes import check


def _report(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def main() -> dict[str, object]:
    plain, state_after = json.loads(sys.argv[1]), sys.argv[2]
    paths = {one.name: Path(plain[one.name]) for one in fields(PostgresPlan) if one.type == "Path"}
    outcome = check.run(PostgresPlan(**plain | paths), state_after, _report)
    return {"verified": len(outcome.verified), "rebuilt": list(outcome.rebuilt)}
