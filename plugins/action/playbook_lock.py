"""Takes or releases the playbook lock, through the process src/primacy/controller/lock_keeper.py.

`state: held` needs `region`, `table` and `cluster`, and takes `generation`, `is_optional` and `deletes_lock`.
It returns the keeper's `state` and the run's `playbook`. `state: released` needs nothing else. Neither is a
change.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible import constants, context
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.src.primacy_base.common import processes
from ansible_collections.primacy.primacy.src.primacy_base.common.playbook_events import emit
from ansible_collections.primacy.primacy.src.primacy_base.common.wait import wait_until

RELEASE_S = 10
POLL_S = 0.02


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin. It runs in a worker, a child of ansible-playbook."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        if self._task.args["state"] == "released":
            keeper = _previous()["keeper"]
            _record().unlink(missing_ok=True)
            _release(keeper)
            return {"changed": False}
        return hold(self._task.args, os.getppid())


def hold(args: Mapping[str, Any], run_pid: int) -> dict[str, Any]:
    """Take the lock for an ansible-playbook process, once. Returns a task's result."""
    previous = _previous()
    if processes.is_running(previous["keeper"]) or previous["state"] == "unavailable":
        return {"changed": False, "state": previous["state"], "playbook": _playbook()}
    found = _take(args, run_pid)
    state, message = found["state"], found["message"]
    if state == "unavailable" and args.get("is_optional"):
        message += " This run continues without it. HINT: make sure that no other playbook is running."
    elif state == "unavailable":
        hint = "if you are sure that no other playbook is running, add -e check_lock_is_optional=true."
        return {"failed": True, "msg": f"{message} Nothing was changed. HINT: {hint}"}
    elif state in ("taken", "refused"):
        return {"failed": True, "msg": message}
    if message:
        Display().warning(message)
    _record().write_text(json.dumps(found))
    emit("lock", keeper=found["keeper"])
    return {"changed": False, "state": state, "playbook": _playbook()}


def _record() -> Path:
    """This directory belongs to one run, whereas a fact could come from the cache of another."""
    return Path(constants.DEFAULT_LOCAL_TMP, "primacy-lock.json")


def _previous() -> dict[str, str]:
    return json.loads(_record().read_text()) if _record().is_file() else {"state": "", "keeper": ""}


def _playbook() -> str:
    return " ".join(Path(playbook).name for playbook in context.CLIARGS["args"])


def _take(args: Mapping[str, Any], run_pid: int) -> dict[str, str]:
    request = {
        **{name: str(args[name]) for name in ("region", "table", "cluster")},
        "playbook": _playbook(),
        "process": processes.name(run_pid),
        "deletes_lock": bool(args.get("deletes_lock")),
        "generation": int(args.get("generation", 1)),
    }
    keeper = processes.start_keeper("lock_keeper", request)
    lines = list(keeper.stdout or ()) or ["it printed nothing"]
    if not lines[-1].startswith("{"):
        message = f"LockUnavailable: the program that takes the playbook lock failed: {lines[-1].strip()}."
        return {"state": "unavailable", "message": message, "keeper": ""}
    found = json.loads(lines[-1])
    return {**found, "keeper": processes.name(keeper.pid) if found["state"] == "held" else ""}


def _release(keeper: str) -> None:
    """Wait for the keeper, because a CI job's container may end together with the run."""
    if processes.is_running(keeper):
        with contextlib.suppress(ProcessLookupError):
            os.kill(processes.pid_of(keeper), signal.SIGTERM)
    wait_until(lambda: not processes.is_running(keeper), RELEASE_S, POLL_S)
