"""Evaluates a host's derived variables, and repeats its receipts' calls there or, for localhost, in AWS.

It changes nothing and never fails. Whatever goes wrong makes parts run, whose tasks then report it.
"""

from __future__ import annotations

import json
import time
from typing import Any

from ansible.errors import AnsibleError
from ansible_collections.primacy.primacy.plugins.action import controller, read_variables, wait_for_ssh
from ansible_collections.primacy.primacy.plugins.plugin_utils.parts import STATE
from ansible_collections.primacy.primacy.src.primacy_base.receipts.calls import CONTROLLER, Call

CLOCKS_APART_S = 3.0  # less than roles/preflight/tasks/clocks.yml refuses
STALLED_S = 120.0


class Unanswered(Exception):
    """The calls could not be repeated."""


class ActionModule(wait_for_ssh.ActionModule):
    """Ansible's entry point for this plugin."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:  # noqa: ARG002
        run, known = STATE.run, task_vars or {}
        assert run is not None, "otherwise the play has no hosts"
        host = known["inventory_hostname"]
        variables = run.variables.get(host) or run.completed(
            host, lambda name: read_variables.digest_of(name, known, self._templar)
        )

        calls = run.to_repeat(host, variables)
        differences = {}
        try:
            if calls:
                differences = dict(zip(calls, self._repeat(host, list(calls.values()), known), strict=True))
        except (Unanswered, AnsibleError) as error:
            STATE.write(silent=f"{host} did not answer the probe: {error}")
        STATE.write(host=host, variables=variables, differences=differences)
        return {"changed": False}

    def _repeat(self, host: str, calls: list[Call], known: dict[str, Any]) -> list[str]:
        if host == CONTROLLER:
            answer = controller.run_program("repeat_calls", {"calls": calls}, {}, STALLED_S)
            if answer.get("failed"):
                raise Unanswered(answer["msg"])
            return list(answer["result"]["differences"])

        if problem := self.problem_of_ssh():
            raise Unanswered(problem)
        asked_at_s = time.time()
        answer = self._execute_module(
            "primacy.primacy.repeat_calls", {"calls": json.dumps(calls)}, task_vars=known
        )
        if "differences" not in answer:
            raise Unanswered(answer.get("msg"))
        if not asked_at_s - CLOCKS_APART_S <= answer["time_s"] <= time.time() + CLOCKS_APART_S:
            raise Unanswered("its clock differs from the controller's")
        return list(answer["differences"])
