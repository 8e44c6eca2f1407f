"""Run the controller's AWS and certificate modules in a fork of Ansible instead of a new interpreter.

This saves over a second of CPU time per module for starting Python, compiling and loading boto3. An `async`
module continues in its fork, and leaves its result where ansible.builtin.async_status expects it. Ansible
uses this plugin for every module without an action plugin; other calls take the normal path.
"""

from __future__ import annotations

import importlib.util
import json
import os
import secrets
import signal
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from ansible.module_utils import basic
from ansible.module_utils.common.json import Direction, get_module_encoder
from ansible.plugins import action

from ansible_speedups.forks import forked
from ansible_speedups.stand_in import ansibles_own

OURS = ("amazon.aws.", "community.aws.", "community.crypto.")
PROFILE = "legacy"  # how modules without a profile of their own read and write JSON


Normal = ansibles_own(action, "normal").ActionModule


class ActionModule(Normal):  # type: ignore[misc]  # ansible-core has no types
    """The plugin class that Ansible loads."""

    def _execute_module(self, *words: Any, wrap_async: bool = False, **more: Any) -> Any:
        """Skip Ansible's async wrapper, and its file copies, if the module can run in a fork."""
        name = str(self._task.action)
        self._goes_on = bool(wrap_async) and self._is_plain(name, more.get("task_vars") or {})
        result = super()._execute_module(*words, wrap_async=wrap_async and not self._goes_on, **more)
        return result | {"changed": True} if self._goes_on else result

    def _configure_module(self, module_name: str, module_args: Any, task_vars: Any) -> Any:
        """Record the call instead of building the module, if it can run in a fork."""
        self._call: tuple[str, bytes] | None = None
        if not self._goes_on and (self._task.async_val or not self._is_plain(module_name, task_vars)):
            return super()._configure_module(module_name, module_args, task_vars)
        encoder = get_module_encoder(PROFILE, Direction.CONTROLLER_TO_MODULE)
        self._call = module_name, json.dumps({"ANSIBLE_MODULE_ARGS": module_args}, cls=encoder).encode()
        return _Built(), module_name

    def _low_level_execute_command(self, cmd: str, *words: Any, **more: Any) -> Any:
        """Run the recorded call in a fork, or else the command as usual."""
        if getattr(self, "_call", None) is None:
            return super()._low_level_execute_command(cmd, *words, **more)
        (name, arguments), self._call = self._call, None
        run = partial(forked, partial(_run, name, arguments), self._loader.get_basedir())
        if self._goes_on:
            folder = Path(self.get_shell_option("async_dir", default="~/.ansible_async")).expanduser()
            status, out, err = 0, json.dumps(_begun(partial(run, self._task.async_val), folder)), ""
        else:
            status, out, err = run()
        return {"rc": status, "stdout": out, "stdout_lines": out.splitlines(), "stderr": err}

    def _is_plain(self, name: str, task_vars: Any) -> bool:
        """True if the module runs locally, with this interpreter, user and environment.

        Linux only: on macOS a fork may not query the system's proxies, which boto3 does.
        """
        task, connection = self._task, self._connection
        return (
            name.startswith(OURS)
            and sys.platform == "linux"
            and connection.transport == "local"
            and connection.become is None
            and not task.delegate_to
            and not any(task.environment or ())
            and self._is_pipelining_enabled("new")
            and self._templar.template(task_vars.get("ansible_python_interpreter")) == sys.executable
        )


class _Built:
    """A stub with the attributes that Ansible reads from a built module."""

    module_style, shebang, serialization_profile = "new", f"#!{sys.executable}", PROFILE
    b_module_data = b""
    # Only newer versions of ansible-core read the rest.
    has_async = has_become = has_environment = False
    process_result = None

    def get_command_args(self, _remote_path: str | None) -> None:
        return None


def _begun(run: Callable[[], tuple[int, str, str]], folder: Path) -> dict[str, object]:
    """Start the module in a fork that outlives this task, and return what Ansible's async wrapper would."""
    job = f"j{secrets.randbelow(10**12)}"
    file = folder / job
    told: dict[str, object] = {"ansible_job_id": job, "started": True, "finished": False}
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    file.write_text(json.dumps(told))
    child = os.fork()
    if child == 0:
        try:
            os.setsid()
            if os.fork() == 0:
                nowhere = os.open(os.devnull, os.O_RDWR)
                for standard in range(3):
                    os.dup2(nowhere, standard)
                half = file.with_suffix(".half")
                half.write_text(json.dumps(_result(*run())))
                half.replace(file)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    return told | {"results_file": str(file)}


def _result(status: int, out: str, err: str) -> dict[str, object]:
    """Parse the module's result."""
    try:
        answer: dict[str, object] = json.loads(out[out.index("{") :])
    except ValueError:
        late = status == -signal.SIGALRM
        said = "the module exceeded its `async` time limit" if late else "the module exited without a result"
        return {"failed": True, "msg": said, "rc": status, "stdout": out, "stderr": err}
    return answer | ({"stderr": err} if err else {})


def _run(name: str, arguments: bytes) -> None:
    """Run the module in this fork."""
    basic._ANSIBLE_ARGS, basic._ANSIBLE_PROFILE = arguments, PROFILE
    collection, _, module = name.rpartition(".")
    importlib.import_module(f"ansible_collections.{collection}.plugins.modules.{module}").main()
