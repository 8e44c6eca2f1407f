"""Watches the tasks of each part of site.yml: which variables they name, and whether they change anything."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible_collections.primacy.primacy.plugins.plugin_utils.parts import STATE
from ansible_collections.primacy.primacy.src.primacy_base.hosts.answers import plain
from ansible_collections.primacy.primacy.src.primacy_base.receipts import reads
from ansible_collections.primacy.primacy.src.primacy_base.receipts.run import Run

RECORDED = frozenset(("controller", "declared_objects", "file_set", "host_program"))
# Their results follow from the variables.
PURE = frozenset(
    (
        "assert",
        "debug",
        "group_by",
        "include_role",
        "include_tasks",
        "meta",
        "set_fact",
        "validate_argument_spec",
    )
)
# Every run takes the lock, the probe reaches the hosts, and `settle_host` stands in for the facts.
COVERED = frozenset(("playbook_lock", "setup", "wait_for_connection", "wait_for_ssh"))
OF_A_SKIPPED_TASK = ("when", "loop", "loop_control")
IDLE_KEYWORDS = ("name", "vars")  # a variable counts once something names it
IDLE_ARGUMENTS = ("argument_spec", "fail_msg")


class Watcher(CallbackBase):
    """The callback, which playbooks/callback_plugins has Ansible load."""

    def __init__(self) -> None:
        super().__init__()
        self._is_gate = False
        self._task: Any = None  # as it is written; None once its words are counted
        self._counts = {"results": 0, "calls": 0}

    @property
    def _run(self) -> Run | None:
        """The run, while a play of one of its parts is running."""
        return None if self._is_gate else STATE.run

    def v2_playbook_on_start(self, playbook: object) -> None:  # noqa: ARG002
        STATE.open_journal()

    def v2_playbook_on_play_start(self, play: Any) -> None:
        variables = play.get_vars()
        self._is_gate = "site__part" in variables
        if run := self._run:
            run.part.work.words |= reads.words_in(play.get_ds()["hosts"])
            run.part.work.define(variables)

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:  # noqa: ARG002
        self._task = task
        if STATE.run:
            STATE.read_journal()
        if not self._is_gate:
            STATE.fact_names.update(_fact_names(task))
        if run := self._run:
            attributes = task.dump_attrs()
            run.part.work.words |= reads.words_in([attributes[name] for name in OF_A_SKIPPED_TASK])
            run.part.work.define(task.get_vars())
            if _action(task) == "meta" and "refresh_inventory" in task.args.values():
                run.note_new_inventory()

    def v2_playbook_on_handler_task_start(self, task: Any) -> None:
        self._task = None
        STATE.fact_names.update(_fact_names(task))
        if run := self._run:
            run.spoil(f"{task.get_name()}: it is a handler")

    def v2_runner_on_skipped(self, result: Any) -> None:  # noqa: ARG002
        self._counts["results"] += 1

    def v2_runner_on_ok(self, result: Any) -> None:
        action, name = _action(result.task), result.task.get_name()
        self._counts["results"] += 1
        self._counts["calls"] += action not in PURE
        if action == "restore_parts" and STATE.last_run:
            del STATE.last_run.left[result.host.name]
        if not (run := self._run):
            return

        if self._task:
            run.part.work.words |= _words_of(self._task)
            self._task = None
        if result.is_changed():
            run.spoil(f"{name}: it has changed something")
        elif action not in RECORDED | PURE | COVERED:
            run.spoil(f"{name}: the module {action} cannot be repeated")
        elif result.warnings:
            run.spoil(f"{name}: it warns", may_have_changed=False)
        elif action == "debug":
            run.part.work.messages.setdefault(result.host.name, []).extend(_messages(result.result))

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:  # noqa: ARG002
        if run := self._run:
            run.spoil(f"{result.task.get_name()}: it has failed")

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result)

    def v2_playbook_on_stats(self, stats: object) -> None:  # noqa: ARG002
        if file := os.environ.get("PRIMACY_PARTS_FILE"):
            parts = STATE.last_run.parts if STATE.last_run else []
            report = {
                "ran": {part.name: part.reason for part in parts if part.reason},
                "left_out": [part.name for part in parts if part.reason == ""],
                "without_receipt": {part.name: part.flaw for part in parts if part.flaw},
            }
            Path(file).write_text(json.dumps(report | self._counts, indent=2))


def _action(task: Any) -> str:
    return str(task.action).rpartition(".")[2]


def _fact_names(task: Any) -> list[str]:
    of_action = {"set_fact": list(task.args), "setup": ["ansible_facts"]}
    return [*(task.register or ()), *of_action.get(_action(task), ())]


def _words_of(task: Any) -> set[str]:
    attributes = {name: value for name, value in task.dump_attrs().items() if name not in IDLE_KEYWORDS}
    arguments = {name: value for name, value in attributes.pop("args").items() if name not in IDLE_ARGUMENTS}
    return reads.words_in([attributes, arguments])


def _messages(result: Mapping[str, Any]) -> list[Any]:
    items = result.get("results", [result])
    return [plain(item["msg"]) for item in items if "msg" in item and not item.get("skipped")]
