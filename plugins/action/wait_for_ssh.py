"""Ansible's `wait_for_connection`, for a host that does not answer at once.

That action begins by closing the SSH connection, even if it works.
"""

from __future__ import annotations

import signal
from typing import Any, NoReturn

from ansible.errors import AnsibleError
from ansible.plugins.action import wait_for_connection

ANSWER_S = 5  # a connection to or through a terminated instance may hang


class _NoAnswer(BaseException):
    """The time is up. Ansible's SSH plugin would retry after an Exception."""


def _give_up(*_: object) -> NoReturn:
    raise _NoAnswer


class ActionModule(wait_for_connection.ActionModule):
    """Ansible's entry point for this plugin."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        if not self._task.check_mode and self._answers():
            return {"changed": False}
        return dict(super().run(tmp, task_vars))

    def _answers(self) -> bool:
        previous = signal.signal(signal.SIGALRM, _give_up)
        signal.alarm(ANSWER_S)
        try:
            return bool(self._low_level_execute_command("true")["rc"] == 0)
        except (AnsibleError, OSError, _NoAnswer):  # the wait reports an error that lasts
            return False
        finally:
            signal.alarm(0)
            signal.signal(signal.SIGALRM, previous)
