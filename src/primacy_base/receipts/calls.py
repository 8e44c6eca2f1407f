"""Turns a call that a task has made into one that only reads, and can be repeated."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from ..hosts import answers

CONTROLLER = "localhost"
# The programs that change nothing. Any other one is repeated only if its task passes `dry`.
READERS = {
    "controller": frozenset(
        ("iam_issuers", "images", "preflight", "preflight.timings", "read_cluster", "survey")
    ),
    "host_program": frozenset(
        """
        agent_restart_due check_prometheus check_storage find_locales find_share_dir harmful_settings
        has_migration locked_out_roles log_in login_digests outdated_collations read_mode read_node
        read_pgbouncer read_pgpool read_versions repository_files require_forwarding require_healthy
        require_node_program verify_agent verify_clients verify_exporters verify_iam_login verify_pooler
        verify_prometheus wait_healthy
        """.split()  # noqa: SIM905
    ),
}
WAITS = frozenset(("log_in", "require_healthy", "wait_healthy"))  # a repeat makes one attempt
# What later tasks read of a result. A file_set that changes nothing has nothing to tell.
ANSWERS = {"controller": "result", "host_program": "result", "declared_objects": "waiting"}
# The rest of a result that tells of no change.
UNCHANGED: dict[str, dict[str, Any]] = {
    "controller": {"diff": []},
    "declared_objects": {"made": [], "diff": [], "drift": []},
    "file_set": {"changed_paths": [], "started": [], "diff": []},
    "host_program": {},
}


class Call(TypedDict):
    task: str
    action: str
    args: dict[str, Any]
    environment: dict[str, str]
    answer: dict[str, Any]


class NotRepeatable(Exception):
    """The call may have changed something, or a repeat would not prove it needless. Its text says why."""


def is_covered(action: str, args: Mapping[str, Any]) -> bool:
    """True for a call that need not be repeated.

    Every run stores what an earlier one has left in the secrets directory, when it fetches them. The gate's
    rules follow from the release and agent.yml, which the same part compares.
    """
    if action == "controller":
        return (args["program"], args.get("step")) == ("secret_store", "store")
    return action == "host_program" and args["name"] == "gate_rules"


def repeatable(
    task: str, action: str, args: Mapping[str, Any], environment: Mapping[str, Any], result: Mapping[str, Any]
) -> Call:
    """Raises NotRepeatable."""
    if field := answers.alarm(result):
        raise NotRepeatable(f"it answers `{field}`")

    kept = {ANSWERS[action]: result.get(ANSWERS[action])} if action in ANSWERS else {}
    return Call(
        task=task,
        action=action,
        args=_reading(action, answers.plain(args)),
        environment={name: str(value) for name, value in environment.items()},
        answer=answers.plain(kept),
    )


def _reading(action: str, args: dict[str, Any]) -> dict[str, Any]:
    """The modules file_set and declared_objects are repeated in check mode."""
    if action not in READERS:
        return args

    name_key, arguments_key = ("program", "request") if action == "controller" else ("name", "arguments")
    name, arguments = args[name_key], args.get(arguments_key, {})
    if "dry" in arguments:
        return args | {arguments_key: arguments | {"dry": True}}
    if name not in READERS[action]:
        raise NotRepeatable(f"{name} has no dry run")
    return args | {arguments_key: arguments | {"timeout_s": 0}} if name in WAITS else args
