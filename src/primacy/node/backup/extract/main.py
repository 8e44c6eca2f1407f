"""`primacy-node extract STEP REQUEST`: runs one step of `primacy extract`."""

from __future__ import annotations

import contextlib
import json
import sys
from typing import Any

from primacy.node.backup import settings
from primacy.node.backup.extract import archive, dump, spelling
from primacy.node.backup.extract.diverged import steps
from primacy.node.backup.extract.request import Request


def answer(step: str, request: dict[str, Any]) -> dict[str, Any]:
    if step == "list":
        return archive.list_drops(settings.load(), **request)
    if step == "plan":
        own = settings.load()
        names = request["names"]
        plan = archive.plan(own, request["target"], names["database"], request.get("generation", 0))
        existing = spelling.existing(own, names["database"], names["tables"])
        return plan | {"doubts": spelling.doubts(own, plan, **names), "existing": existing}
    if step == "find-diverged":
        return steps.find(steps.own_directories(), **request)
    if step == "plan-diverged":
        return steps.plan(**request)
    if request.get("diverged"):
        return steps.dump_with_fork(Request(**request))
    return dump.run(Request(**request))


def main() -> dict[str, Any]:
    with contextlib.redirect_stdout(sys.stderr):
        return answer(sys.argv[1], json.loads(sys.argv[2]))
