"""Reads the JSON answers of `primacy-node` and `failoverctl`."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from primacy.cli.cluster.connection import Result
from primacy.cli.console.errors import Failure

Json = dict[str, Any]
PYTHON = ("/opt/failover-agent/current/venv/bin/python", "-I")
NODE_PROGRAM = "/opt/failover-agent/current/venv/bin/primacy-node"
NOT_FOUND = 127  # the exit status for a missing program


class Refused(Failure):
    """A program's answer that reports an error, with the fields of `AgentError`."""

    answer: Json

    def __init__(self, answer: Mapping[str, Any]) -> None:
        super().__init__(answer["error"], answer["message"], answer["remedy"])
        self.answer = dict(answer)


def not_installed(host: str) -> Failure:
    hint = "The cluster's build is unfinished. Run `primacy apply`, which continues it."
    return Failure("RemoteCommandFailed", f"{host} has no agent yet", hint)


def release_missing(host: str) -> Failure:
    message = f"{host} has an earlier release of Primacy, or none"
    return Failure("ReleaseMissing", message, "Run `primacy apply`, then repeat the command.")


def answer_of(done: Result, purpose: str) -> Json:
    """Return what a program printed. Raises Refused if that is an error, and Failure if it is no JSON."""
    try:
        answer = dict(json.loads(done.stdout))
    except ValueError:
        message = f"{done.host} cannot run {purpose}: {done.error_line}"
        hint = "If its agent is older than this command, run `primacy apply`."
        if done.status == NOT_FOUND or done.error_line.endswith("command not found"):  # as sudo says it
            missing = release_missing if NODE_PROGRAM in done.stderr else not_installed
            raise missing(done.host) from None
        raise Failure("RemoteCommandFailed", message, hint) from None
    if not done.ok:
        raise Refused(answer)
    return answer
