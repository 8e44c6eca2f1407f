"""Checks for `wait_for`, which raise DeadEnd if waiting longer cannot help.

Whatever is unknown or may pass is no dead end. That includes a host that is off and an agent that is stopped
or frozen: tests cause these on purpose, and the product starts fenced instances and replicas itself.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from rehearsal.errors import BuildFailed, DeadEnd, LabGone
from rehearsal.lab import Lab
from rehearsal.waiting import Check

CRASHES = 5  # during one wait
# systemd's words. Kill points, the watchdog and a stop that times out have other results.
CRASHED = "failover-agent.service: Failed with result 'exit-code'"
FAILED = {"ActiveState=failed", "Result=exit-code"}  # and is not restarted
UNITS = ("failover-gate", "failover-agent")  # the second requires the first
# Prints a line for each unit, then the agent's journal since the Unix time $0.
LOOK = """
for unit; do echo $(systemctl show -p ActiveState -p Result "$unit"); done
journalctl -qu failover-agent -o cat --since="@$0"
"""
LOOK_S = 5.0
# failoverctl's words for a usage error and for an unknown node.
FINAL_REFUSALS = ("Usage: failoverctl", "no member has that name")


def agents(lab: Lab, needed: int, among: Callable[[str], bool], named: str) -> Check:
    """Return a check that `needed` of the hosts that `among` accepts exist, and can run their agents."""
    since = time.time()

    def check() -> None:
        try:
            hosts = [host for host in lab.hosts() if among(host["name"])]
        except LabGone:
            raise
        except BuildFailed:
            return
        if len(hosts) < needed:
            raise DeadEnd(
                f"it takes {needed} of {named}, and the lab has {len(hosts)}",
                hint=f"See ./run lab --lab {lab.name} hosts, which omits terminated hosts.",
            )
        running = (host["name"] for host in hosts if host["state"] == "running")
        lost = {node: why for node in running if (why := _why_lost(lab, node, since))}
        if len(hosts) - len(lost) < needed:
            journal = "journalctl -u failover-gate -u failover-agent"
            raise DeadEnd(
                "\n".join(f"on {node}, {why}" for node, why in lost.items()),
                hint=f"See ./run lab --lab {lab.name} exec {lab.named(min(lost))} -- {journal}",
            )

    return check


def _why_lost(lab: Lab, node: str, since: float) -> str:
    """Return why the agent of `node` will not run again; empty if it may."""
    try:
        said = lab.execute(node, "sh", "-c", LOOK, f"{since:.3f}", *UNITS, check=False, timeout_s=LOOK_S)
    except BuildFailed:
        return ""
    for unit, state in zip(UNITS, said.splitlines(), strict=False):
        if set(state.split()) == FAILED:
            return f"{unit}.service has failed, and systemd does not restart it"
    if (crashes := said.count(CRASHED)) < CRASHES:
        return ""
    last_words = said.rpartition(CRASHED)[0].splitlines()[-4:]
    return "\n  ".join((f"the agent has crashed {crashes} times during this wait:", *last_words))


def retry_after(refusal: BuildFailed) -> None:
    """Print a refusal of failoverctl, or raise DeadEnd if every retry would get the same one."""
    if any(words in refusal.args[0] for words in FINAL_REFUSALS):
        raise DeadEnd(refusal.args[0], hint="Correct the command; see failoverctl --help.") from refusal
    print(refusal)


def failure_of(process: subprocess.Popen[str]) -> Check:
    """Return a check that `process`, which is to bring the condition about, has not failed."""

    def check() -> None:
        if status := process.poll():
            output = process.communicate(timeout=30)[0]
            raise DeadEnd(
                f"the command exited with {status}: {output}", hint=f"Run it again: {process.args!r}"
            )

    return check


def end_of(command: Future[Any]) -> Check:
    """Return a check that `command`, during which the condition is to hold, is still running."""

    def check() -> None:
        if command.done():
            outcome = command.exception() or command.result()
            raise DeadEnd(f"the command has ended: {outcome}", hint="Run it by hand, and read its output.")

    return check
