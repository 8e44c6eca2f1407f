"""Inject the fault that a step names, and remember its cure until that has been applied."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Literal

from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed, LabGone
from rehearsal.list_append.patience import comes_true

COMMAND_S = 300.0  # a command on a paused host waits until that is resumed
UNITS = {"postgres": "primacy-postgresql", "agent": "failover-agent"}
# By the verb of a fault whose next word is its host.
HOST_CURES = {
    "crash": "start",
    "pause": "resume",
    "suspend": "unsuspend",
    "stop-agent": "start-agent",
    "disk-fill": "disk-empty",
    **dict.fromkeys(("cut", "isolate", "drop-large", "drop-new-flows"), "heal"),
    **dict.fromkeys(("disk-hang", "disk-stall", "disk-limit"), "disk-free"),
}
OPPOSITES = {"down": "up", "hang": "up", "on": "off"}

Record = Callable[[Literal["fault", "cure", "refused"], str], None]


def with_names(step: str, roles: Mapping[str, str]) -> str:
    return " ".join(roles.get(word, word) for word in step.split(" "))


def cure_of(step: str) -> str:
    """Return the step that ends this fault; empty if the fault ends by itself, or is a cure."""
    verb, *words = shlex.split(step)
    if verb in HOST_CURES:
        return f"{HOST_CURES[verb]} {words[0]}" if words else ""
    if verb == "on":
        return ""

    for place, word in enumerate(words):
        if cured := OPPOSITES.get(word) or ("0" if _is_positive(word) else ""):
            kept = [one for one in words[place + 1 :] if verb != "zone" or not one.startswith("--")]
            return " ".join((verb, *words[:place], cured, *kept))
    return ""


def _is_positive(word: str) -> bool:
    return word.replace(".", "", 1).isdigit() and float(word) > 0


class Faults:
    """Several threads may use it at once."""

    def __init__(self, cluster: Cluster, primary: Callable[[], str], record: Record) -> None:
        self._cluster = cluster
        self._primary = primary
        self._record = record
        self._cures: set[str] = set()

    def apply(self, step: str, is_cure: bool = False) -> None:
        """Raises BuildFailed if the step is refused, as one on a host that is off."""
        is_cure = is_cure or step in self._cures
        self._cures.discard(step)
        cure = cure_of(step)
        try:
            self._perform(shlex.split(step))
        except BuildFailed as refusal:
            self._record("refused", f"{step}: {' '.join(refusal.args[0].split())[-200:]}")
            cure = step if is_cure else cure
            raise
        finally:
            if cure:  # also after a refusal, which may have come halfway
                self._cures.add(cure)
        self._record("cure" if is_cure else "fault", step)

    def attempt(self, step: str, is_cure: bool = False) -> None:
        """Apply a step that another fault may prevent."""
        try:
            self.apply(step, is_cure)
        except LabGone:
            raise
        except BuildFailed:
            pass

    def cure_all(self) -> None:
        """One cure may need another first: a volume is emptied only on a host that has booted."""

        def are_cured() -> bool:
            for cure in sorted(self._cures):
                self.attempt(cure)
            return not self._cures

        if not comes_true(are_cured, lambda: [len(self._cures)], every_s=2):
            cures = "; ".join(sorted(self._cures))
            raise BuildFailed(f"the lab refuses these cures: {cures}", hint="See its reasons above.")

    def _perform(self, words: Sequence[str]) -> None:
        lab = self._cluster.lab

        def on(host: str, *argv: str) -> str:
            return lab.execute(host, *argv, timeout_s=COMMAND_S)

        match words:
            case ["isolate", host]:
                for other in sorted(self._cluster.nodes().keys() - {host}):
                    lab.fault("cut", host, "--from", other)
            case ["kill", host, name] if name in UNITS:
                on(host, "systemctl", "kill", "--kill-whom=main", "--signal=KILL", UNITS[name])
            case ["start-agent" | "stop-agent" | "restart-agent" as verb, host]:
                on(host, "systemctl", verb.removesuffix("-agent"), UNITS["agent"])
            case ["switchover", *options]:
                on(self._primary(), "failoverctl", "switchover", "--yes", "--max-wait=30", *options)
            case ["on", host, *argv]:
                print(on(host, *argv), end="")
            case [verb, *others]:
                lab.fault(verb, *others)
