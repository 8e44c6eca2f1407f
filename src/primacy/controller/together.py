"""Run several programs in one process, because loading boto3 costs more than most programs' own work.

Each of `stages` maps the names of programs to their requests; an empty request leaves its program out. The
programs of a stage run concurrently, and the next stage begins once all have succeeded.
Returns each program's result under its name, and all their changes under `changed`. Or raises the failures of
all programs of a stage, with a note of what the others have changed.
"""

from __future__ import annotations

import importlib
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from primacy.controller import aws, program, threads
from primacy_base.common.errors import Failure

Result = dict[str, Any]


def _main_of(name: str) -> Any:
    return importlib.import_module(f"primacy.controller.{name}").main


def _outcome(name: str, main: Callable[..., Result], request: Mapping[str, Any]) -> Result | Exception:
    try:
        with aws.failing_as("ControllerProgramFailed", "remove the cause, and repeat the command.", name):
            return main(**request)
    except (Failure, ExceptionGroup) as error:
        return error


def _changes(results: Mapping[str, Result]) -> list[str]:
    changed: list[str] = []
    for name, result in results.items():
        own = result["changed"]
        changed += own if isinstance(own, list) else [name] * own
    return changed


def main(stages: Sequence[Mapping[str, Mapping[str, Any]]], dry: bool) -> Result:
    results: dict[str, Result] = {}
    for stage in stages:
        calls = {
            name: partial(_outcome, name, _main_of(name), {**request, "dry": dry})
            for name, request in stage.items()
            if request
        }
        failures: list[Exception] = []
        for name, outcome in zip(calls, threads.gather(*calls.values()), strict=True):
            if isinstance(outcome, Exception):
                failures += getattr(outcome, "exceptions", [outcome])
            else:
                results[name] = outcome

        if failures:
            error = ExceptionGroup("programs have failed", failures)
            if not dry and (changed := _changes(results)):
                error.add_note(f"This step has changed: {', '.join(changed)}.")
            raise error
    return {"changed": _changes(results), **results}


if __name__ == "__main__":
    program.run(main)
