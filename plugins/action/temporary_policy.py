"""Gives the IAM role `role` the inline policy `name` until this run ends, however it ends.

It also needs `region` and the JSON `document`. The process src/primacy/controller/policy_keeper.py does it.
"""

from __future__ import annotations

import os
from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.primacy.primacy.src.primacy_base.common import processes
from ansible_collections.primacy.primacy.src.primacy_base.common.playbook_events import emit

GRANTED = "granted"  # as the keeper prints it


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin. It runs in a worker, a child of ansible-playbook."""

    _requires_connection = False
    _VALID_ARGS = frozenset(("region", "role", "name", "document"))

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        request = {name: str(self._task.args[name]) for name in self._VALID_ARGS}
        request["process"] = processes.name(os.getppid())
        keeper = processes.start_keeper("policy_keeper", request)
        emit("policy", keeper=processes.name(keeper.pid))
        lines = list(keeper.stdout or ()) or ["ControllerProgramFailed: policy_keeper printed nothing."]
        answer = lines[-1].strip()
        return {"changed": True} if answer == GRANTED else {"failed": True, "msg": answer}
