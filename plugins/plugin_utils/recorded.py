"""The action of the modules whose calls a receipt can hold."""

from __future__ import annotations

from functools import partial
from typing import Any

from ansible.plugins.action import normal
from ansible_collections.primacy.primacy.plugins.plugin_utils import parts
from ansible_collections.primacy.primacy.src.primacy_base.receipts.calls import CONTROLLER


class RecordedModule(normal.ActionModule):
    """Runs the module, and records its call."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        environment: dict[str, object] = {}
        self._compute_environment_string(environment)
        host = self._task.delegate_to or (task_vars or {})["inventory_hostname"]
        is_repeatable = host != CONTROLLER and self._task.become and self._task.become_user in (None, "root")

        make = partial(super().run, tmp, task_vars)
        return parts.recorded(self._task, host if is_repeatable else "", environment, make)
