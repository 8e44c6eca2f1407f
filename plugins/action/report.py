"""Passes `lines` to the command `primacy`, unmasked. `is_passed_on` is false in a run without it."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.primacy.primacy.src.primacy_base.common.playbook_events import emit


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        return {"changed": False, "is_passed_on": emit("summary", lines=list(self._task.args["lines"]))}
