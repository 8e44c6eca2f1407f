"""Run several programs in one process, because loading boto3 costs more than most programs' own work.

Each of `stages` maps the names of programs to their requests; an empty request leaves its program out. The
programs of a stage run concurrently, and the next stage begins once all have succeeded.
Returns each program's result under its name, and all their changes under `changed`.
"""

from __future__ import annotations

import importlib
from collections.abc import Mapping, Sequence
from typing import Any

from primacy.controller import program, threads


def main(stages: Sequence[Mapping[str, Mapping[str, Any]]], dry: bool) -> dict[str, Any]:
    results: dict[str, Any] = {}
    for stage in stages:
        calls = {
            name: (importlib.import_module(f"primacy.controller.{name}").main, request)
            for name, request in stage.items()
            if request
        }
        answers = threads.each(lambda call: call[0](**call[1], dry=dry), calls.values())
        results.update(zip(calls, answers, strict=True))

    changed: list[str] = []
    for name, result in results.items():
        own = result["changed"]
        changed += own if isinstance(own, list) else [name] * own
    return {"changed": changed, **results}


if __name__ == "__main__":
    program.run(main)
