"""A cluster's agents and systemd, as host programs and the roles' commands see them."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any
from unittest import mock

import pytest

from primacy_base.common import programs
from primacy_base.common.errors import Failure
from primacy_base.common.programs import Finished
from primacy_base.hosts import service

Json = dict[str, Any]


def refusal(error: str = "PeerRefused") -> Json:
    return {"error": error, "message": "not now", "remedy": "Try later."}


@dataclass
class Agents:
    """`log` has what was changed. `answers` has those that come first, by the command's words in the log."""

    nodes: Sequence[str] = ("db1", "db2", "db3")
    holder: str = "db1"
    is_paused: bool = False
    drained: set[str] = field(default_factory=set)
    enabled: set[str] = field(default_factory=set)  # units, which also run
    changes: Json = field(default_factory=dict)  # to the status
    answers: dict[str, list[Json]] = field(default_factory=dict)
    log: list[str] = field(default_factory=list)
    switchovers: list[list[str]] = field(default_factory=list)  # each one's variables and options

    @staticmethod
    def shorten_waits(monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(service, "POLL_S", 0.002)
        for name in ("REFUSED_S", "SETTLE_S", "SYNC_S", "SLOTS_S"):
            monkeypatch.setattr(service, name, 0.5)

    def status(self) -> Json:
        members = [
            {"name": name, "az": name, "state": "running" if name == self.holder else "streaming"}
            | {"drained": name in self.drained}
            for name in self.nodes
        ]
        in_sync = [name for name in self.nodes if name not in (self.holder, *self.drained)]
        return {
            "holder": self.holder,
            "epoch": 1,
            "mode": "quorum",
            "paused": self.is_paused,
            "members": members,
            "sync": {"members": in_sync[:2]},
            "endpoints": [{"name": "writer", "target": self.holder}],
        } | self.changes

    def call(self, host: str, function: Callable[..., Any], **arguments: Any) -> Any:
        """Call a host program's function as if it ran on that host."""

        def run(argv: Sequence[str], *, env: Mapping[str, str] | None = None, **_: object) -> Finished:
            return self.run(host, argv, env or {})

        with mock.patch.object(programs, "run", run):
            return function(**arguments)

    def module(self, function: Callable[..., Any]) -> Callable[[Any], Json]:
        """Return a host program as a module for `Play`."""

        def module(call: Any) -> Json:
            try:
                result = self.call(call.host, function, **call.arg("arguments"))
            except Failure as failure:
                return {"failed": True, "msg": str(failure)}
            return {"result": result, "changed": bool(result.get("changed"))}

        return module

    def command(self, call: Any) -> Json:
        """The module `command`, for `Play`."""
        done = self.run(
            call.host, shlex.split(call.args) if isinstance(call.args, str) else call.arg("argv"), {}
        )
        return {"rc": done.status, "stdout": done.out, "stderr": done.err}

    def run(self, host: str, argv: Sequence[str], env: Mapping[str, str]) -> Finished:
        match argv:
            case ["failoverctl", *words]:
                verb = "dry-run" if "--dry-run" in words else words[0]
                given = self.answers.get(verb)
                variables = [f"{name}={value}" for name, value in env.items()]
                answer = given.pop(0) if given else self._answer(host, verb, [*variables, *words])
                return Finished(int("error" in answer), json.dumps(answer), "")
            case ["systemctl", "--quiet", "is-active" | "is-enabled", unit]:
                return Finished(int(unit not in self.enabled), "", "")
            case ["systemctl", "stop" | "start" as verb, *units]:
                self.log += [f"{verb} {unit}" for unit in units if unit != "--"]
            case ["systemd-run", *_]:
                self.log.append("timer")
        return Finished(0, "", "")

    def _answer(self, host: str, verb: str, words: list[str]) -> Json:
        standbys = [name for name in self.nodes if name != self.holder]
        match verb:
            case "status" | "wait":
                return self.status()
            case "dry-run":
                return {"possible": True, "standbys": [{"name": name} for name in standbys]}
            case "switchover":
                self.log.append(verb)
                self.switchovers.append(words)
                self.holder = standbys[0]
            case "drain" | "undrain":
                self.log.append(f"{verb} {host}")
                (self.drained.add if verb == "drain" else self.drained.discard)(host)
            case "pause" | "resume":
                self.log.append(verb)
                was_paused, self.is_paused = self.is_paused, verb == "pause"
                return {"changed": was_paused != self.is_paused}
        return {"changed": True}
