"""Runs the host's own programs: systemctl, nft, failoverctl and others."""

from __future__ import annotations

import json
import os
from collections.abc import Callable

from ..common import programs
from ..common.cluster_status import ClusterStatus
from ..common.errors import Failure
from ..common.programs import Finished

TIMEOUT_S = 600.0
LONGEST_S = 6 * 3600.0  # for a checkpoint, a recovery or an installation
STATUS_S = 60.0
OPERATOR = ("PRIMACY_OPERATOR", "SUDO_USER")  # failoverctl records who gave an order


def run(*argv: str, stdin: str = "") -> Finished:
    """Run a program. Raises TookTooLong; systemctl gets the time that PostgreSQL needs to stop or start."""
    timeout_s = LONGEST_S if argv[0] == "systemctl" else TIMEOUT_S
    env = {name: os.environ[name] for name in OPERATOR if name in os.environ}
    return programs.run(argv, stdin=stdin, env=env, timeout_s=timeout_s)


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


def is_active(unit: str) -> bool:
    return run("systemctl", "--quiet", "is-active", unit).ok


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
