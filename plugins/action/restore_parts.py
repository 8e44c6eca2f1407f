"""Gives a host the facts and groups that the parts which were left out would have given it.

Returns their `messages`.
"""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.primacy.primacy.plugins.plugin_utils.parts import STATE


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        assert STATE.last_run is not None, "otherwise the play has no hosts"
        left = STATE.last_run.left[(task_vars or {})["inventory_hostname"]]
        facts = dict(left.facts)
        gathered = facts.pop("ansible_facts", {})
        self.register_host_variables(facts)

        for group in left.groups:
            task = self._task.copy()
            task.args = {"key": group}
            self._shared_loader_obj.action_loader.get(
                "ansible.builtin.group_by",
                task=task,
                connection=self._connection,
                play_context=self._play_context,
                loader=self._loader,
                templar=self._templar,
                shared_loader_obj=self._shared_loader_obj,
            ).run(task_vars=task_vars)

        prefixed = {f"ansible_{name.removeprefix('ansible_')}": value for name, value in gathered.items()}
        return {"changed": False, "messages": left.messages, "ansible_facts": prefixed}
