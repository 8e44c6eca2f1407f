"""Runs a program of src/primacy/controller, with Ansible's own Python and the task's environment.

    program     the module's name within primacy.controller
    request     the arguments of its `main`
    step        added to the request, for a program that has steps
    timeout_s   the time limit, by default two hours

Returns the program's `result`, with the `changed` and `diff` that it has; or fails with its error as `msg`.
Its warnings are shown. Check mode skips the task, unless it has `check_mode: false`.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from ansible.module_utils.common.json import get_encoder
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

SOURCE = Path(__file__).resolve().parents[2] / "src"
TIMEOUT_S = 7200
WARNING = "[WARNING]: "  # as primacy.controller.program.warn writes it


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
        try:
            process = subprocess.run(
                [sys.executable, "-m", f"primacy.controller.{program}"],
                input=json.dumps(request, cls=get_encoder("tagless")),  # as the filter to_json
                cwd=SOURCE,
                env=os.environ | {name: str(value) for name, value in environment.items()},
                capture_output=True,
                text=True,
                errors="replace",
                timeout=timeout_s,
            )
        except subprocess.TimeoutExpired:
            return _failed(program, f"it took longer than {timeout_s:g} s")
        error = _without_warnings(process.stderr)
        if process.returncode == 0:
            result = json.loads(process.stdout)
            fields = result if isinstance(result, dict) else {}
            return {"changed": bool(fields.get("changed")), "result": result, "diff": fields.get("diff", [])}
        if process.returncode == 1 and error and "Traceback (most recent call last)" not in error:
            return {"failed": True, "msg": error}
        reason = error.rpartition("\n")[2] or f"exit status {process.returncode}"
        return _failed(program, reason) | {"stderr": error}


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
    hint = "remove the cause, and run this playbook again."
    return {"failed": True, "msg": f"ControllerProgramFailed: {program}: {reason}. HINT: {hint}"}
