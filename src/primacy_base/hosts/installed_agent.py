"""Reads a node's installed agent, for the role failover_agent. Changes nothing."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ..common import programs
from ..common.cluster_status import ClusterStatus
from ..common.errors import Failure
from .system import POSTGRES, STATUS_S, is_active, must, reported, run, unit_problems

AGENT, GATE = "failover-agent.service", "failover-gate.service"
STARTED_WITH = Path("/run/failover-agent/started-with")
FINGERPRINT = "/opt/failover-agent/fingerprint"
FAILED = ("HostProgramFailed", "fix that on this host, then repeat the command.")


def gate_rules(release: str, config: str) -> str:
    return must(*FAILED, f"{release}/bin/failoverctl", "--config", config, "gate-table").rstrip("\n")


def restart_due() -> dict[str, Any]:
    """Answer `changed` if the agent must restart to pick up its files."""
    if not is_active(AGENT):
        reason = "the agent is not running"
    elif not STARTED_WITH.exists():
        reason = "the agent recorded no fingerprint at startup"
    elif STARTED_WITH.read_text().strip() != must(*FAILED, FINGERPRINT).strip():
        reason = "the agent's release, settings or secrets have changed since it started"
    else:
        return reported([])
    return reported([f"unit {AGENT}: state: outdated -> restarted"]) | {"reason": reason}


def verify(node: str, release: str) -> None:
    """Raise Failure unless the gate is loaded, PostgreSQL depends on it, and the agent runs `release`."""
    problems = unit_problems(GATE, AGENT)
    if not run("sh", "-c", "nft list table inet failover_gate").ok:  # a shell reports a broken nft too
        problems.append("the gate's table is not loaded")
    if GATE not in run("systemctl", "show", "-P", "Requires", POSTGRES).out.split():
        problems.append("PostgreSQL could start without the gate")

    # The interpreter is a symlink out of the release, so the mapped files identify the release.
    pid = run("systemctl", "show", "-P", "MainPID", AGENT).out.strip()
    if "failover-agent" not in _of_process(pid, "cmdline"):
        problems.append("the agent is not running")
    if f"{release}/" not in _of_process(pid, "maps"):
        problems.append(f"the agent runs a release other than {release}")

    if problems:
        hint = "check `journalctl -u failover-agent` on that node."
        raise Failure("AgentNotAsAsked", f"on {node}: {'; '.join(problems)}.", hint)


def require_node_program(node: str, path: str, other_remedy: str) -> None:
    if not Path(path).exists():
        hint = (
            "run `primacy apply`, then repeat the command. An unfinished major upgrade, or one with a standby"
            f" held back, needs the release that began it. {other_remedy}"
        )
        message = f"{node} has an earlier release of Primacy. Nothing was changed."
        raise Failure("ReleaseMissing", message, hint.rstrip())


def require_healthy(
    node: str, timeout_s: float, nodes: Sequence[str] | None = None, routed: bool = False, brief: bool = False
) -> Any:
    """Wait for `nodes` or else all, and perhaps the route. Return the status that met the conditions.

    With `brief`, return only what stays the same while the cluster has the same primary.
    """
    conditions = ["--healthy"] if nodes is None else [f"--node={name}" for name in nodes]
    argv = ["failoverctl", "wait", "--json", "--timeout", str(timeout_s), *conditions]
    done = programs.run(argv + ["--routed"] * routed, timeout_s=float(timeout_s) + STATUS_S)
    if done.ok:
        status = json.loads(done.out)
        return _brief(status) if brief else status

    problem = json.loads(done.out or "{}").get("value") or done.err.strip() or f"exit status {done.status}"
    hint = "run `primacy status`, which says what is wrong with each node. Then repeat the command."
    raise Failure("ClusterNotWhole", f"the cluster is not healthy, as seen from {node}: {problem}.", hint)


def _brief(status: ClusterStatus) -> dict[str, Any]:
    partner = status.get("partner")
    return {
        "holder": status["holder"],
        "system_identifier": status["system_identifier"],
        "members": [{"name": name} for name in sorted(member["name"] for member in status["members"])],
        "partner": {"state": partner["state"]} if partner else None,
    }


def read_mode(is_standby: bool) -> str:
    """A standby cluster is asynchronous, and remembers the mode for its next term as the writer."""
    answer = json.loads(must(*FAILED, "failoverctl", "status" if is_standby else "config", "--json"))
    return str((answer["partner"] if is_standby else answer)["mode"])


def verify_iam_login() -> None:
    """Raise Failure unless the verifier of IAM logins answers, and has the issuers' keys."""
    hint = "see `journalctl -u failover-iam-login` on this host, then repeat the command."
    program = "/opt/failover-agent/current/venv/bin/primacy-node"
    must("ServiceFailed", hint, program, "iam-login", "--check", "60")


def _of_process(pid: str, name: str) -> str:
    try:
        return Path("/proc", pid or "0", name).read_text(errors="replace")
    except OSError:
        return ""
