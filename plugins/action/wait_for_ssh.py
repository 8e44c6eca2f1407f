"""Waits until a host runs a command. A silent one is named after seconds, unless it was just started.

It may be rebooting, which EC2 does not report, so the wait continues until `timeout`. With `gives_up`, and
in check mode, it fails instead. The other arguments are those of `wait_for_connection`.

With `is_probe`, it never waits for a boot. After two attempts it warns, and reports the host as unreachable.
It returns `answers` and, for a probe, whether the silent host `is_booting`. It also runs in check mode.
"""

from __future__ import annotations

import contextlib
import signal
import time
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NoReturn

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

FIRST_ATTEMPT_S = 5.0  # an open connection to or through a terminated instance may hang
PATIENCE_S = 20.0
BOOT_S = 600.0  # since the instance's last start
BOOT_WAIT_S = 300.0
TIMEOUT_S = 600.0
PAUSE_S = 1.0
TIMED_OUT = "timed out"
HINT = (
    "`primacy status` shows its state. If it is lost, run `primacy replace {host}`. Meanwhile, `primacy apply"
    " --only settings` and `--only roles` change the other hosts."
)


class _NoAnswer(BaseException):
    """The time is up. Ansible's SSH plugin would retry after an Exception."""


def _give_up(*_: object) -> NoReturn:
    raise _NoAnswer


def boot_wait_s(variables: Mapping[str, Any]) -> float | None:
    """Return how long to wait for an instance's boot, or None if the inventory does not say when it began."""
    if "ec2_launch_time" not in variables:
        return None
    launched_at = datetime.fromisoformat(str(variables["ec2_launch_time"])).timestamp()
    return min(max(launched_at + BOOT_S - time.time(), 0), BOOT_WAIT_S)


class ActionModule(ActionBase):
    """Ansible's entry point for this plugin."""

    # wait_for_connection accepts connect_timeout too, and leaves the matter to the connection's own timeout.
    _VALID_ARGS = frozenset(("is_probe", "gives_up", "timeout", "sleep", "delay", "connect_timeout"))

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        variables = task_vars or {}
        host = variables["inventory_hostname"]
        boot_s = boot_wait_s(variables)

        args = self._task.args
        if args.get("is_probe"):
            return self._probe(host, is_new=bool(boot_s))

        expected_s = BOOT_WAIT_S if boot_s is None else max(boot_s, self._patience_s())
        gives_up = args.get("gives_up") or self._task.check_mode
        time.sleep(float(args.get("delay", 0)))
        return self._wait(host, expected_s, expected_s if gives_up else float(args.get("timeout", TIMEOUT_S)))

    def _patience_s(self) -> float:
        """A user who has raised Ansible's timeout, as for a slow jump host, has asked for more."""
        with contextlib.suppress(KeyError):  # not every connection plugin has the option
            if (timeout_s := float(self._connection.get_option("timeout"))) > PATIENCE_S:
                return FIRST_ATTEMPT_S + 2 * PAUSE_S + timeout_s
        return PATIENCE_S

    def problem_of_ssh(self) -> str:
        """Return why the host ran no command in two attempts, or ""."""
        return self._attempt(FIRST_ATTEMPT_S) and self._attempt(self._patience_s() - FIRST_ATTEMPT_S)

    def _probe(self, host: str, *, is_new: bool) -> dict[str, Any]:
        problem = self.problem_of_ssh()
        if not problem:
            return {"changed": False, "answers": True, "is_booting": False}

        remark = " It was just started, and may be booting." if is_new else ""
        Display().warning(f"{host} does not answer SSH: {problem}.{remark}")
        return {"unreachable": True, "msg": problem, "answers": False, "is_booting": is_new}

    def _wait(self, host: str, expected_s: float, timeout_s: float) -> dict[str, Any]:
        began = time.monotonic()
        hint = f"HINT: {HINT.format(host=host)}"

        problem = self._retry(self._attempt(FIRST_ATTEMPT_S), began + min(expected_s, timeout_s))
        if problem and timeout_s > expected_s:
            waiting = f"It may be rebooting, so this run waits for up to {timeout_s:.0f} s."
            Display().warning(f"{host} does not answer SSH: {problem}. {waiting} {hint}")
            problem = self._retry(problem, began + timeout_s)

        if problem:
            message = f"HostUnreachable: {host} did not answer SSH for {timeout_s:.0f} s: {problem}."
            return {"failed": True, "msg": f"{message} {hint}"}
        return {"changed": False, "answers": True}

    def _retry(self, problem: str, deadline: float) -> str:
        """Return the problem that remains at the deadline, or "" as soon as the host answers."""
        pause_s = float(self._task.args.get("sleep", PAUSE_S))
        while problem and (left_s := deadline - time.monotonic()) > pause_s + PAUSE_S:
            time.sleep(pause_s)
            latest = self._attempt(left_s - pause_s)
            problem = problem if latest == TIMED_OUT else latest  # SSH's own error says more
        return problem

    def _attempt(self, timeout_s: float) -> str:
        """Return why the host did not run a command, or "". After a failure, the next one connects again."""
        previous = signal.signal(signal.SIGALRM, _give_up)
        signal.setitimer(signal.ITIMER_REAL, timeout_s)
        try:
            done = self._low_level_execute_command("true")
            problem = (done["stderr"].strip() or f"exit status {done['rc']}") if done["rc"] else ""
        except (AnsibleError, OSError) as error:
            problem = str(error)
        except _NoAnswer:
            problem = TIMED_OUT
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)
            signal.signal(signal.SIGALRM, previous)

        if problem:
            with contextlib.suppress(AnsibleError, OSError):
                self._connection.reset()
        return " ".join(problem.split()).rstrip(".")
