"""Records for `primacy plan` what a run in check mode would change, as one JSON object per line."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible_collections.primacy.primacy.src.primacy.cli.plan import results
from ansible_collections.primacy.primacy.src.primacy.cli.plan.differences import Difference
from ansible_collections.primacy.primacy.src.primacy.cli.plan.secrecy import Censor

DOCUMENTATION = """
name: plan
type: aggregate
short_description: Records the changes of a run for `primacy plan`
description:
  - Writes the file in C(PRIMACY_PLAN_FILE) when the run ends. It records no secret, and no file's contents.
"""
FACTS = "plan_"  # the prefix of the facts that are recorded
PRIVATE_FACTS = "plan__"  # these only serve this plugin
SERVER_SETTINGS = ("/postgresql.conf", "/sizing.conf")


class CallbackModule(CallbackBase):
    """Ansible's entry point for this plugin. The secrets are known only at the end, so it writes then."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "primacy.primacy.plan"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        self._records: list[dict[str, Any]] = []
        self._private: dict[str, Any] = {}

    def v2_runner_on_ok(self, result: Any) -> None:
        found = result.result
        self._take_facts(result, found.get("ansible_facts", {}))
        for one in results.drift(found):
            self._record("drift", result, found=one)
        if results.is_change(found):
            self._record_change(result)
        elif result.task.action.endswith("debug"):
            for one in _items(found) or [found]:
                self._record_notes(result, one.get("msg", ""))

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            failed = [one for one in _items(result.result) if one.get("failed")]
            self._record("failure", result, text=[*failed, result.result][0].get("msg"))

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result, result.task.ignore_unreachable)

    def v2_playbook_on_stats(self, _stats: Any) -> None:
        censor = Censor(self._private.get("plan__secrets", ()), self._private.get("plan__typed_settings", ()))
        records = [*(self._finished(record, censor) for record in self._records), {"kind": "end"}]
        lines = (f"{json.dumps(record, default=str)}\n" for record in records)
        Path(os.environ["PRIMACY_PLAN_FILE"]).write_text("".join(lines))

    def _take_facts(self, result: Any, facts: Mapping[str, Any]) -> None:
        ours = {name: value for name, value in facts.items() if name.startswith(FACTS)}
        self._private |= {name: value for name, value in ours.items() if name.startswith(PRIVATE_FACTS)}
        if public := {name: value for name, value in ours.items() if name not in self._private}:
            self._record("facts", result, values=public)

    def _record_change(self, result: Any) -> None:
        module = result.task.action.rpartition(".")[2]
        objects, differences = [], []
        for one in filter(results.is_change, _items(result.result) or [result.result]):
            label = self._label(one)
            objects += results.names(one) or ([label] if label else [])
            differences += results.differences(module, result.task.args, one, label)
        register = result.task.register
        self._record("change", result, objects=objects, differences=differences, register=register)

    def _label(self, item: Mapping[str, Any]) -> str:
        label = None if "censored" in item else self._get_item_label(item)
        label = label.get("name") if isinstance(label, Mapping) else label
        return label if isinstance(label, str) else ""

    def _record_notes(self, result: Any, message: object) -> None:
        for text in message if isinstance(message, list) else [message]:
            if "HINT: " in str(text):
                self._record("note", result, text=str(text).strip())

    def _record(self, kind: str, result: Any, **fields: object) -> None:
        role, _, task = result.task.get_name().rpartition(" : ")
        place = {"host": result.host.name, "role": role.rpartition(".")[2], "task": task}
        self._records.append({"kind": kind, **place, **fields})

    def _finished(self, record: dict[str, Any], censor: Censor) -> dict[str, Any]:
        if record["kind"] == "change":
            return self._finished_change(record, censor)
        if record["kind"] == "drift":
            return record | {"found": _shown_drift(record["found"], censor)}
        if record.get("text"):
            return record | {"text": censor.text(str(record["text"]))}
        return record

    def _finished_change(self, record: dict[str, Any], censor: Censor) -> dict[str, Any]:
        """`causes` are the objects as they are, from which the effects follow. They are never printed."""
        host = record["host"]
        # Ansible shows no callback the result of a task with no_log, but it does register it.
        registered = self._private.get("plan__changed_paths", {}).get(host, {})
        names = [record["register"]] if isinstance(record["register"], str) else record["register"] or ()
        secret_paths = [path for name in names for path in registered.get(name, ())]
        differences = record["differences"] or [Difference(path) for path in secret_paths]

        settings = [one.attribute for one in differences if _is_setting(one)]
        sized = self._private.get("plan__sized_settings", {}).get(host, {})
        differences = [_as_running(one, sized) for one in differences]
        objects = record["objects"] or list(dict.fromkeys(one.object for one in differences))
        return {key: record[key] for key in ("kind", "host", "role", "task")} | {
            "causes": objects,
            "objects": [censor.text(name) for name in objects],
            "settings": sorted(settings),
            "differences": [_fields(censor.difference(one)) for one in differences],
        }


def _items(found: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return [one for one in found.get("results") or () if isinstance(one, Mapping)]


def _is_setting(one: Difference) -> bool:
    return one.is_from_file and one.object.endswith(SERVER_SETTINGS)


def _as_running(one: Difference, sized: Mapping[str, str]) -> Difference:
    """sizing.conf overrides the defaults in postgresql.conf, so it has the old value."""
    is_overridden = _is_setting(one) and one.attribute in sized
    return replace(one, old=sized[one.attribute]) if is_overridden else one


def _fields(one: Difference) -> dict[str, str | None]:
    return {"object": one.object, "attribute": one.attribute, "old": one.old, "new": one.new}


def _shown_drift(found: Mapping[str, Any], censor: Censor) -> dict[str, str | None]:
    is_setting = bool(found.get("is_setting"))
    shown = censor.difference(
        Difference(found["object"], found["attribute"], found["value"], None, is_setting)
    )
    remedy = censor.text(found["remedy"])
    return {"object": shown.object, "attribute": shown.attribute, "value": shown.old, "remedy": remedy}
