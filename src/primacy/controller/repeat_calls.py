"""Repeats the recorded calls of other programs at once, in one process that may only read in AWS.

Returns `differences`: for each call, how its answer differs from the recorded one, or "".
"""

from __future__ import annotations

import contextlib
import importlib
import io
import os
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, diff, program
from primacy_base.hosts import answers
from primacy_base.receipts.calls import Call

if TYPE_CHECKING:
    from botocore.model import OperationModel

AT_ONCE = 8  # programs; each has threads of its own


def _refuse_change(model: OperationModel, params: Mapping[str, Any], **_: object) -> None:
    is_reading = model.name.startswith((*diff.READING, "Simulate")) or params.get("DryRun")
    if not is_reading and model.service_model.service_name not in diff.OF_CREDENTIALS:
        raise diff.WouldChange(model.name)


def _main_of(name: str) -> Callable[..., object]:
    module = importlib.import_module(f"primacy.controller.{name}")
    if hasattr(module, "__path__"):
        module = importlib.import_module(f"{module.__name__}.__main__")
    main: Callable[..., object] = module.main
    return main


def _difference(call: Call, main: Callable[..., object]) -> str:
    args = call["args"]
    step = {"step": args["step"]} if "step" in args else {}
    try:
        result = main(**args["request"] | step)
    except diff.WouldChange as refused:
        return f"it would call {refused}"
    except Exception as error:  # the part's own task will report it
        return f"it fails with {type(error).__name__}"
    finally:
        records = diff.take()
    return answers.difference(call["answer"], {"result": result, **records})


def main(calls: Sequence[Call]) -> dict[str, list[str]]:
    environment = {name: value for call in calls for name, value in call["environment"].items()}
    if any(not call["environment"].items() <= environment.items() for call in calls):
        return {"differences": ["the calls need different environments"] * len(calls)}
    os.environ.update(environment)

    aws.before_each_call(_refuse_change)
    mains = [_main_of(call["args"]["program"]) for call in calls]
    with contextlib.redirect_stderr(io.StringIO()) as printed, ThreadPoolExecutor(AT_ONCE) as pool:
        differences = list(pool.map(_difference, calls, mains))
    warning = "a program warns" if program.WARNING in printed.getvalue() else ""
    return {"differences": [text or warning for text in differences]}


if __name__ == "__main__":
    program.run(main)
