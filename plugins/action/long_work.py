"""Runs a program on a node so that it outlives the connection and this run, and shows its progress.

    name, argv, user, stdin, joins      the fields of `primacy_base.common.jobs.Job`

Returns `rc`, `stdout`, the JSON `answer` in that, and the last lines of the `log`. A failure has the name of
its `error`, and its `message`. The task has no time limit, and check mode skips it.
"""

from __future__ import annotations

import json
import shlex
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure
from ansible.module_utils.common.json import get_encoder
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.src.primacy_base.common import jobs

PROGRAM = 'export PATH="$PATH:/opt/failover-agent/current/venv/bin"; exec primacy-node work'
NOT_FOUND = 127
KILLED = 128  # and more


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    _supports_check_mode = True
    _VALID_ARGS = frozenset(("name", "argv", "user", "stdin", "joins"))

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        if self._task.check_mode:
            return {"changed": False, "skipped": True, "msg": "The program does not run in check mode."}
        self._host = (task_vars or {})["inventory_hostname"]
        args = json.loads(json.dumps(self._task.args, cls=get_encoder("tagless")))
        job = jobs.Job(**args | {"argv": [str(word) for word in args["argv"]]})

        outcome = jobs.run(job, self._call, lost=AnsibleConnectionFailure, show=self._show)
        result = {
            "rc": outcome.status,
            "stdout": outcome.output,
            "answer": outcome.answer,
            "log": outcome.log,
        }
        if error := outcome.error:
            result |= {"error": error["error"], "message": error["message"], "msg": self._text(error)}
        return result | {"changed": True, "failed": bool(error)}

    def _call(self, request: str) -> dict[str, Any]:
        """Run no module, because that would write the request to the host's journal."""
        command = f"{self._compute_environment_string()} sh -c {shlex.quote(PROGRAM)}"
        done = self._low_level_execute_command(command.strip(), in_data=request.encode())
        if done["rc"] == NOT_FOUND:
            message = "it runs an earlier release, which has no primacy-node"
            error = {"error": "ReleaseMissing", "message": message, "remedy": "Run `primacy apply`."}
            raise AnsibleActionFail(self._text(error))

        try:
            answer: dict[str, Any] = json.loads("".join(done["stdout_lines"][-1:]))  # after any greeting
        except ValueError:
            why = done["stderr"].strip() or f"exit status {done['rc']}"
            if done["rc"] > KILLED:  # together with its login
                raise AnsibleConnectionFailure(why) from None
            answer = {"error": "RemoteCommandFailed", "message": why, "remedy": "Run `primacy apply`."}
        if "error" in answer:
            raise AnsibleActionFail(self._text(answer))
        return answer

    def _show(self, lines: list[str]) -> None:
        """Print after every call, because `primacy` ends a playbook that stays silent."""
        shown = [] if self._task.no_log else lines
        for line in shown or [f"awaiting {self._task.args['name']}"]:
            Display().display(f"{self._host}: {line}")

    def _text(self, error: dict[str, Any]) -> str:
        hint = f" HINT: {error['remedy']}" if error["remedy"] else ""
        return f"{error['error']}: on {self._host}: {error['message']}{hint}"
