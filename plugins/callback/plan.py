"""Records for `primacy plan` what a run in check mode would change, as one JSON object per line."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: plan
type: aggregate
short_description: Records the changes of a run for `primacy plan`
description:
  - Appends to the file in C(PRIMACY_PLAN_FILE). It records names, never a file's contents or a value.
"""
SETTING = re.compile(r"^[-+]([\w.]+) *=", re.MULTILINE)


class CallbackModule(CallbackBase):
    """Ansible's entry point for this plugin."""

    CALLBACK_VERSION, CALLBACK_TYPE, CALLBACK_NAME = 2.0, "aggregate", "primacy.primacy.plan"
    CALLBACK_NEEDS_ENABLED = True

    def v2_runner_on_ok(self, result: Any) -> None:
        found = result.result
        if facts := {k: v for k, v in found.get("ansible_facts", {}).items() if k.startswith("plan_")}:
            _record("facts", result, values=facts)
        elif found.get("changed") or str(found.get("stdout")).startswith("due:"):  # the agent's restart
            _record("change", result, objects=_objects(found), settings=_settings(found))
        elif result.task.action.endswith("debug"):
            _record("note", result, text=found.get("msg", ""))

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            _record("failure", result, text=[*_items(result.result, "failed"), result.result][0].get("msg"))

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result, result.task.ignore_unreachable)

    def v2_playbook_on_stats(self, _stats: Any) -> None:
        _write({"kind": "end"})


def _items(found: dict[str, Any], state: str) -> list[dict[str, Any]]:
    return [one for one in found.get("results") or () if isinstance(one, dict) and one.get(state)]


def _objects(found: dict[str, Any]) -> list[str]:
    """Return the paths of `file_set`, the changes of a controller program, or a loop's changed items."""
    answer = found.get("result")
    listed = found.get("changed_paths") or (answer.get("changed") if isinstance(answer, dict) else answer)
    items = [one.get("item") for one in _items(found, "changed")]
    labels = [item.get("name") if isinstance(item, dict) else item for item in items]
    names = listed if isinstance(listed, list) else labels
    return [name for name in names if isinstance(name, str) and name]


def _settings(found: dict[str, Any]) -> list[str]:
    """Return the names in the lines of postgresql.conf that differ."""
    diffs = [one.get("prepared", "") for one in found.get("diff") or () if isinstance(one, dict)]
    ours = [diff for diff in diffs if diff.partition("\n")[0].rstrip().endswith("/postgresql.conf")]
    return sorted({name.lower() for diff in ours for name in SETTING.findall(diff)})


def _record(kind: str, result: Any, **fields: object) -> None:
    role, _, task = result.task.get_name().rpartition(" : ")
    _write({"kind": kind, "host": result.host.name, "role": role.rpartition(".")[2], "task": task, **fields})


def _write(record: dict[str, object]) -> None:
    with Path(os.environ["PRIMACY_PLAN_FILE"]).open("a") as file:
        print(json.dumps(record, default=str), file=file)
