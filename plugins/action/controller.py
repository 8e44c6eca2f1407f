"""Runs a program of src/primacy/controller, with Ansible's own Python and the task's environment.

    program     the module's name within primacy.controller
    request     the arguments of its `main`
    step        added to the request, for a program that has steps
    timeout_s   the limit for the time without progress, by default two hours

Returns the program's `result`, with the `changed` and `diff` that it has; or fails with its error as `msg`.
Its warnings are shown. Check mode skips the task, unless it has `check_mode: false`.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from ansible.module_utils.common.json import get_encoder
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.plugins.plugin_utils import parts
from ansible_collections.primacy.primacy.src.primacy_base.common.progress import Watch
from ansible_collections.primacy.primacy.src.primacy_base.receipts.calls import CONTROLLER

SOURCE = Path(__file__).resolve().parents[2] / "src"
TIMEOUT_S = 7200
WARNING = "[WARNING]: "  # as primacy.controller.program.warn writes it
PROGRESS = "[PROGRESS]: "  # and its `counted`


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    _requires_connection = False
    _VALID_ARGS = frozenset(("program", "request", "step", "timeout_s"))

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        if self._task.check_mode:
            return {"changed": False, "skipped": True, "msg": "The program does not run in check mode."}
        args = self._task.args
        program, timeout_s = args["program"], float(args.get("timeout_s", TIMEOUT_S))
        request = {**args["request"], **({"step": args["step"]} if "step" in args else {})}
        environment: dict[str, object] = {}
        self._compute_environment_string(environment)
        make = partial(run_program, program, request, environment, timeout_s)
        return parts.recorded(self._task, CONTROLLER, environment, make)


def run_program(
    program: str, request: Mapping[str, object], environment: Mapping[str, object], timeout_s: float
) -> dict[str, Any]:
    """Return the task's result."""
    env = os.environ | {name: str(value) for name, value in environment.items()}
    stdin = json.dumps(request, cls=get_encoder("tagless"))  # as the filter to_json
    process = _run(program, stdin, env, timeout_s)
    if process is None:
        return _failed(program, f"it made no progress for {timeout_s:g} s")
    error = _without_warnings(process.stderr)
    if process.returncode == 0:
        result = json.loads(process.stdout)
        fields = result if isinstance(result, dict) else {}
        return {"changed": bool(fields.get("changed")), "result": result, "diff": fields.get("diff", [])}
    if process.returncode == 1 and error and "Traceback (most recent call last)" not in error:
        return {"failed": True, "msg": error}
    reason = error.rpartition("\n")[2] or f"exit status {process.returncode}"
    is_from_aws = reason.startswith("botocore.")  # its traceback would add nothing
    return _failed(program, reason) | ({} if is_from_aws else {"stderr": error})


def _run(
    program: str, stdin: str, env: dict[str, str], stalled_s: float
) -> subprocess.CompletedProcess[str] | None:
    """Run a program for as long as it reports progress, and show that. None if it has stalled."""
    argv = [sys.executable, "-m", f"primacy.controller.{program}"]
    with tempfile.NamedTemporaryFile("a") as errors:

        def lines() -> list[str]:
            return Path(errors.name).read_text(errors="replace").splitlines()

        shown = 0
        watch = Watch(lambda: shown, stalled_s=stalled_s)
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            argv, stdin=pipe, stdout=pipe, stderr=errors, cwd=SOURCE, env=env, text=True
        )
        with ThreadPoolExecutor(1) as pool:
            talk = pool.submit(process.communicate, stdin)  # after a timeout, it would send no more input
            try:
                while watch.left_s() > 0:
                    with contextlib.suppress(TimeoutError):
                        out = talk.result(watch.sample_s)[0]
                        err = "\n".join(line for line in lines() if not line.startswith(PROGRESS))
                        return subprocess.CompletedProcess(argv, process.returncode, out, err)
                    reports = [line for line in lines() if line.startswith(PROGRESS)]
                    for report in reports[shown:]:
                        Display().display(report.removeprefix(PROGRESS))
                    shown = len(reports)
            finally:
                process.kill()
    return None


def _without_warnings(stderr: str) -> str:
    """Show the program's warnings, and return the rest of its standard error."""
    rest = []
    for line in stderr.splitlines():
        if line.startswith(WARNING):
            Display().warning(line.removeprefix(WARNING))
        else:
            rest.append(line)
    return "\n".join(rest).strip()


def _failed(program: str, reason: str) -> dict[str, Any]:
    hint = "remove the cause, and repeat the command."
    return {"failed": True, "msg": f"ControllerProgramFailed: {program}: {reason}. HINT: {hint}"}
