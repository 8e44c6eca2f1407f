"""Calls the programs of the nodes' release that answer in JSON, whichever release that is."""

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
    """A program's answer that reports an error: with `code` and `hint`, or with `error` and `remedy`."""

    def __init__(self, answer: Mapping[str, Any]) -> None:
        name, hint = ("code", "hint") if "code" in answer else ("error", "remedy")
        super().__init__(answer[name], answer["message"], answer[hint])
        self.answer = dict(answer)


def not_installed(host: str) -> Failure:
    hint = "The cluster's build is unfinished. Run `primacy apply`, which continues it."
    return Failure("RemoteCommandFailed", f"{host} has no agent yet", hint)


def answer_of(done: Result, purpose: str) -> Json:
    """Return what a program printed. Raises Refused if that is an error, and Failure if it is no JSON."""
    try:
        answer = dict(json.loads(done.stdout))
    except ValueError:
        message = f"{done.host} cannot run {purpose}: {done.error_line}"
        hint = "If its agent is older than this command, run `primacy apply`."
        if done.status == NOT_FOUND or done.error_line.endswith("command not found"):  # as sudo says it
            raise not_installed(done.host) from None
        raise Failure("RemoteCommandFailed", message, hint) from None
    if not done.ok:
        raise Refused(answer)
    return answer
