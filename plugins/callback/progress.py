"""Prints Ansible's default output, and between its lines the events that `primacy` reports as progress."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from ansible.plugins.callback import default
from ansible_collections.primacy.primacy.src.primacy.common.playbook_events import MARK

DOCUMENTATION = """
name: progress
type: stdout
short_description: The default output, with events for the command `primacy`
description:
  - Each event is one line, a JSON object after a mark. C(primacy) keeps the other lines in a log.
extends_documentation_fragment: [default_callback, result_format_callback]
"""
STDERR_LINES = 8


class CallbackModule(default.CallbackModule):
    """Ansible's entry point for this plugin."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "primacy.primacy.progress"

    def v2_playbook_on_play_start(self, play: Any) -> None:
        super().v2_playbook_on_play_start(play)
        self._emit("play", name=play.get_name().strip())

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        super().v2_playbook_on_task_start(task, is_conditional)
        self._emit("task", name=_name_of(task))

    def v2_playbook_on_handler_task_start(self, task: Any) -> None:
        super().v2_playbook_on_handler_task_start(task)
        self._emit("task", name=_name_of(task))

    def v2_runner_on_ok(self, result: Any) -> None:
        # First, because the default callback removes fields from the result.
        module = result.task.action.rpartition(".")[2]
        found = result.result
        messages = (
            [line for one in _items(found) for line in _lines(one.get("msg"))] if module == "debug" else []
        )
        self._emit("ok", is_change=bool(found.get("changed")), messages=messages)
        if module == "playbook_lock" and found.get("keeper"):
            self._emit("lock", keeper=found["keeper"])
        super().v2_runner_on_ok(result)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            self._emit_failure(result, is_unreachable=False)
        super().v2_runner_on_failed(result, ignore_errors)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        if not result.task.ignore_unreachable:
            self._emit_failure(result, is_unreachable=True)
        super().v2_runner_on_unreachable(result)

    def v2_playbook_on_stats(self, stats: Any) -> None:
        super().v2_playbook_on_stats(stats)
        self._emit("end", rescued={host: stats.summarize(host)["rescued"] for host in stats.processed})

    def _emit_failure(self, result: Any, *, is_unreachable: bool) -> None:
        failed = [one for one in _items(result.result) if one.get("failed") or one.get("unreachable")]
        text = _reason(failed[0] if failed else result.result)
        task = _name_of(result.task)
        self._emit("failure", host=result.host.name, task=task, text=text, is_unreachable=is_unreachable)

    def _emit(self, kind: str, **fields: object) -> None:
        self._display.display(MARK + json.dumps({"kind": kind, **fields}), screen_only=True)


def _name_of(task: Any) -> str:
    """Return the task's name without its role's."""
    return str(task.get_name().rpartition(" : ")[2].strip())


def _items(result: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the results of a loop's items that ran, or else the result itself."""
    items = [one for one in result.get("results") or () if isinstance(one, Mapping)]
    return [one for one in items if not one.get("skipped")] if items else [result]


def _lines(message: object) -> Iterator[str]:
    if isinstance(message, list):
        for one in message:
            yield from _lines(one)
    elif isinstance(message, Mapping):
        for key, value in message.items():
            yield from (f"{key}: {line}" for line in _lines(value))
    elif message is not None:
        yield from str(message).strip().splitlines()


def _reason(result: Mapping[str, Any]) -> str:
    """Return a failed task's message, and the end of what its program printed."""
    message = list(_lines(result.get("msg") or result.get("censored")))
    streams = (result.get(name) for name in ("stderr", "module_stderr", "stdout", "module_stdout"))
    printed = list(_lines(next(filter(None, streams), None)))[-STDERR_LINES:]
    return "\n".join([*message, *(line for line in printed if line not in "\n".join(message))])
