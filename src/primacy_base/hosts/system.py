"""Runs the host's own programs: systemctl, nft, failoverctl and others."""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from ..common import programs, progress
from ..common.cluster_status import ClusterStatus
from ..common.errors import Failure
from ..common.programs import Finished

TIMEOUT_S = 600.0
STALLED_S = 6 * 3600.0  # without progress, for a checkpoint, a recovery or an installation
STATUS_S = 60.0
OPERATOR = ("PRIMACY_OPERATOR", "SUDO_USER")  # failoverctl records who gave an order
POSTGRES = "primacy-postgresql.service"
PACEMAKER = ("corosync.service", "corosync-qdevice.service", "pacemaker.service")  # in the order of starting
_AWAITED_TITLE = re.compile(rb"postgres: (\S+: )?(checkpointer|startup)\b")


def run(*argv: str, stdin: str = "") -> Finished:
    """Run a program. Raises TookTooLong; systemctl gets the time that PostgreSQL needs to stop or start."""
    timeout_s: float | programs.Stall = TIMEOUT_S
    if argv[0] == "systemctl":
        is_about_server = any("postgresql" in word for word in argv)
        timeout_s = while_server_works() if is_about_server else programs.Stall(STALLED_S)
    return programs.run(argv, stdin=stdin, env=operator_variables(), timeout_s=timeout_s)


def operator_variables() -> dict[str, str]:
    return {name: os.environ[name] for name in OPERATOR if name in os.environ}


def while_server_works() -> programs.Stall:
    """Return the limit for a program that waits for PostgreSQL's checkpoint or recovery."""
    return programs.Stall(STALLED_S, [progress.Activity(_checkpointer_and_startup)])


def _checkpointer_and_startup() -> list[int]:
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if _AWAITED_TITLE.match((process / "cmdline").read_bytes()):
                found.append(int(process.name))
    return found


def must(
    error: str, hint: str, *argv: str, ok: tuple[int, ...] = (0,), run: Callable[..., Finished] = run
) -> str:
    """Run a program and return its output. Raises the Failure `error` with the end of that output."""
    return checked(error, hint, " ".join(argv) if len(argv) <= 4 else argv[0], run(*argv), ok)


def checked(error: str, hint: str, command: str, done: Finished, ok: tuple[int, ...] = (0,)) -> str:
    """Return the output of a finished program, or raise as `must` does."""
    if done.status not in ok:
        output = " | ".join(filter(None, (*done.out.splitlines()[-12:], *done.err.splitlines()[-8:])))
        raise Failure(error, f"`{command}` exited with {done.status}: {output}.", hint)
    return done.out


def systemctl(verb: str, *units: str, wait: bool = True) -> None:
    if units:
        hint = f"see `journalctl -u {units[0]}` on this host, then repeat the command."
        must("ServiceFailed", hint, "systemctl", verb, *([] if wait else ["--no-block"]), "--", *units)


def is_active(unit: str) -> bool:
    return run("systemctl", "--quiet", "is-active", unit).ok


def at_boot(unit: str) -> str:
    return run("systemctl", "is-enabled", unit).out.strip()


def unit_problems(*units: str) -> list[str]:
    """Name the units that do not run, or do not start at boot."""
    problems = []
    for unit in units:
        if not (state := run("systemctl", "is-active", unit)).ok:
            problems.append(f"{unit} is {state.out.strip()}")
        if at_boot(unit) != "enabled":
            problems.append(f"{unit} does not start at boot")
    return problems


def reported(changes: Sequence[str]) -> dict[str, Any]:
    """Return a program's answer. `primacy plan` shows the changes, each `OBJECT: ATTRIBUTE: OLD -> NEW`."""
    return {"changed": bool(changes), "msg": "\n".join(changes)}


def unchanged(*, is_due: bool) -> dict[str, Any]:
    """Return the answer of a dry call. `is_due` marks work or a refusal that no plan lists as a change."""
    return {"changed": False, "is_due": True} if is_due else {"changed": False}


def nft(commands: str, timeout_s: float = TIMEOUT_S) -> Finished:
    """Apply nftables commands atomically."""
    return programs.run(("/usr/sbin/nft", "-f", "-"), stdin=commands + "\n", timeout_s=timeout_s)


def agent_status(timeout_s: float = STATUS_S) -> ClusterStatus | None:
    """Return `failoverctl status`, which every release has, or None if the agent does not answer."""
    try:
        done = programs.run(("failoverctl", "status", "--json"), timeout_s=timeout_s)
    except programs.TookTooLong:
        return None
    status: ClusterStatus | None = json.loads(done.out) if done.ok else None
    return status
