"""Records for `primacy plan` what a run in check mode would change, as one JSON object per line."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from ansible.module_utils.secrets import mask_secrets
from ansible.plugins.callback import CallbackBase
from ansible_collections.primacy.primacy.src.primacy_base.plan import results
from ansible_collections.primacy.primacy.src.primacy_base.plan.differences import Difference
from ansible_collections.primacy.primacy.src.primacy_base.plan.masking import MASK, Masking
from ansible_collections.primacy.primacy.src.primacy_base.plan.secrecy import Censor

DOCUMENTATION = """
name: plan
type: aggregate
short_description: Records the changes of a run for `primacy plan`
description:
  - Writes the file in C(PRIMACY_PLAN_FILE) when the run ends. It records no secret, and no file's contents.
"""
RECORDED_FACTS = ("plan_cluster", "plan_restart_settings")
SERVER_SETTINGS = ("/postgresql.conf", "/sizing.conf")
Record = dict[str, Any]


class CallbackModule(CallbackBase):
    """Ansible's entry point for this plugin. The secrets are known only at the end, so it writes then.

    The controller's facts are read as variables, because results may be masked.
    """

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "primacy.primacy.plan"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        self._records: list[Record] = []
        self._hosts: dict[str, Any] = {}
        self._of_failed_item: dict[str, object] = {}  # by host: why the first item of its running loop failed
        self._variable_manager: Any = None

    def v2_playbook_on_play_start(self, play: Any) -> None:
        self._variable_manager = play.get_variable_manager()

    def v2_runner_on_ok(self, result: Any) -> None:
        self._hosts[result.host.name] = result.host
        self._of_failed_item.pop(result.host.name, None)
        if result.task.action.endswith(("assert", "set_fact")):
            return

        found = Masking(mask_secrets).readable(result.result)
        for one in results.drift(found):
            self._record("drift", result, found=one)
        if result.is_changed() or results.is_change(found):
            self._record_change(result, found)
        elif result.task.action.endswith("debug"):
            for item in _items(found) or [found]:
                self._record_notes(result, item.get("msg", ""))

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        text = self._of_failed_item.pop(result.host.name, None) or _message(result)
        if not ignore_errors:
            self._record("failure", result, text=text)

    def v2_runner_item_on_failed(self, result: Any) -> None:
        """A loop's result does not say which of its items failed."""
        self._of_failed_item.setdefault(result.host.name, _message(result))

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result, result.task.ignore_unreachable)

    def v2_playbook_on_stats(self, _stats: Any) -> None:
        variables = {
            name: self._variable_manager.get_vars(host=host, include_hostvars=False)
            for name, host in self._hosts.items()
        }
        finishing = _Finishing(variables)
        records = [*map(finishing.record, self._records), finishing.facts(), {"kind": "end"}]
        lines = (f"{json.dumps(record, default=str)}\n" for record in records)
        Path(os.environ["PRIMACY_PLAN_FILE"]).write_text("".join(lines))

    def _record_change(self, result: Any, found: Mapping[str, Any]) -> None:
        module = result.task.action.rpartition(".")[2]
        objects, differences = [], []
        for one in filter(results.is_change, _items(found) or [found]):
            label = self._label(one)
            objects += results.names(one) or ([label] if label else [])
            differences += results.differences(module, result.task.args, one, label)
        of_task = {"register": result.task.register, "effect": result.task.vars.get("plan__effect")}
        self._record("change", result, objects=objects, differences=differences, **of_task)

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


class _Finishing:
    """Completes the records with the facts of playbooks/internal/plan.yml, and hides their secrets."""

    def __init__(self, variables: Mapping[str, Mapping[str, Any]]) -> None:
        self._variables = variables
        described = (one for one in variables.values() if "plan_cluster" in one)
        self._facts = next(described, variables.get("localhost", {}))  # --limit may exclude localhost
        spelling = Masking(mask_secrets).spelling
        self._restart_settings = {
            spelling(name): name for name in self._facts.get("plan_restart_settings", ())
        }
        secrets = self._facts.get("plan_secrets", ())
        spellings = [*secrets, *map(spelling, secrets), MASK]
        self._censor = Censor(spellings, self._facts.get("plan_typed_settings", ()))

    def facts(self) -> Record:
        return {
            "kind": "facts",
            "values": {name: self._facts[name] for name in RECORDED_FACTS if name in self._facts},
        }

    def record(self, record: Record) -> Record:
        if record["kind"] == "change":
            return self._change(record)
        if record["kind"] == "drift":
            return record | {"found": self._drift(record["found"])}
        return record | {"text": self._censor.text(str(record["text"] or ""))}

    def _change(self, record: Record) -> Record:
        """`causes` are the objects as they are, from which the effects follow. They are never printed."""
        found = record["differences"] or [Difference(path) for path in self._secret_paths(record)]
        differences = [self._as_running(one, record["host"]) if _is_setting(one) else one for one in found]
        objects = record["objects"] or list(dict.fromkeys(one.object for one in differences))
        return {key: record[key] for key in ("kind", "host", "role", "task", "effect")} | {
            "causes": objects,
            "objects": [self._censor.text(name) for name in objects],
            "settings": sorted(self._setting_name(one.attribute) for one in differences if _is_setting(one)),
            "differences": [self._shown(one) for one in differences],
        }

    def _secret_paths(self, record: Record) -> list[str]:
        """Ansible shows no callback the result of a task with no_log, but it does register it."""
        names = [record["register"]] if isinstance(record["register"], str) else record["register"] or ()
        registered = (self._variables[record["host"]].get(name, {}) for name in names)
        return [path for result in registered for path in result.get("changed_paths", ())]

    def _as_running(self, setting: Difference, host: str) -> Difference:
        """sizing.conf overrides the defaults in postgresql.conf, so it has the old value."""
        sized = self._facts.get("plan_sized_settings", {}).get(host, {})
        return replace(setting, old=sized.get(setting.attribute, setting.old))

    def _setting_name(self, name: str) -> str:
        """The name of a setting that needs a restart is PostgreSQL's, and no secret."""
        return self._restart_settings.get(name) or self._censor.text(name)

    def _shown(self, one: Difference) -> dict[str, str | None]:
        shown = self._censor.difference(one)
        attribute = self._setting_name(one.attribute) if _is_setting(one) else shown.attribute
        return {"object": shown.object, "attribute": attribute, "old": shown.old, "new": shown.new}

    def _drift(self, found: Mapping[str, Any]) -> dict[str, str | None]:
        one = Difference(
            found["object"], found["attribute"], found["value"], None, bool(found.get("is_setting"))
        )
        shown = self._censor.difference(one)
        remedy = self._censor.text(found["remedy"])
        return {"object": shown.object, "attribute": shown.attribute, "value": shown.old, "remedy": remedy}


def _message(result: Any) -> object:
    return Masking(mask_secrets).readable(result.result).get("msg")


def _items(found: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return [one for one in found.get("results") or () if isinstance(one, Mapping)]


def _is_setting(one: Difference) -> bool:
    return one.is_from_file and one.object.endswith(SERVER_SETTINGS)
