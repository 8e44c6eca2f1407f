"""A controller of the shop with receipts of its own, and what each of its runs did and left out."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from rehearsal.cluster import ROOT
from tests.lab.labs import LOGS
from tests.lab.provisioning.test_second_run import changes
from tests.lab.replace.shop import Shop

DONE = re.compile(r"Done in .*, with (no|\d+) changes?\.")
SETTLING_RUNS_MAX = 3


@dataclass(frozen=True, slots=True)
class Parts:
    """What a run writes to PRIMACY_PARTS_FILE."""

    ran: dict[str, str]  # with the reason
    left_out: list[str]
    results: int
    calls: int


@dataclass(frozen=True, slots=True)
class Applied:
    parts: Parts
    changes: int
    changed_tasks: str


@dataclass(frozen=True, slots=True)
class Planned:
    parts: Parts
    changes: list[Any]
    drift: list[Any]


@dataclass
class Controller(Shop):
    """With a `home`, it is a second controller: that directory has its inventory, secrets and cache."""

    home: Path | None = None
    is_settled: bool = field(default=False, init=False)  # its last apply ended, and changed nothing
    last_applied: dict[str, Any] = field(default_factory=dict, init=False)  # cluster.yml

    @property
    def inventory(self) -> Path:
        return self.home / "inventory" if self.home else self.lab.own_inventory

    @property
    def _place(self) -> Path:
        return self.home or self.lab.secrets.parent  # which is removed with the lab

    @property
    def _parts_file(self) -> Path:
        return self._place / "parts.json"

    @property
    def _state(self) -> Path:
        return LOGS / "short-runs" / self.lab.name

    def second(self, home: Path) -> Controller:
        """Return another controller, with a copy of this one's inventory and nothing else."""
        shutil.copytree(self.inventory, home / "inventory")
        return Controller(self.lab, self.name, home)

    def settings(self) -> dict[str, Any]:
        return dict(yaml.safe_load((self.inventory / "group_vars/all/cluster.yml").read_text()))

    def write(self, settings: Mapping[str, Any]) -> None:
        (self.inventory / "group_vars/all/cluster.yml").write_text(yaml.safe_dump(dict(settings)))

    def add(self, **additions: Any) -> None:
        self.write(with_additions(self.settings(), additions))

    def primacy(self, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        self._parts_file.unlink(missing_ok=True)
        return self._run("-i", str(self.inventory), *words, check=check)

    def start_apply(self, log: Path) -> subprocess.Popen[bytes]:
        """Start a run in a process group of its own."""
        self.is_settled = False
        with log.open("w") as output:
            return subprocess.Popen(
                ["primacy", "-i", str(self.inventory), "apply"],
                cwd=ROOT,
                env=self._environment(),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def apply(self, *options: str) -> Applied:
        self.is_settled = False
        done = self.primacy("apply", *options)
        said = DONE.search(done.stderr + done.stdout)
        assert said, done.stderr

        count = 0 if said[1] == "no" else int(said[1])
        log = max(self._state.glob("primacy/site-*.log"), key=lambda one: one.stat().st_mtime)
        self.is_settled, self.last_applied = not count, self.settings()
        applied = Applied(self._parts(), count, changes(log))
        print("apply", *options, f"made {count} changes:", applied.parts)
        return applied

    def plan(self, *options: str) -> Planned:
        plan = json.loads(self.primacy("plan", "--json", *options).stdout)
        planned = Planned(self._parts(), plan["changes"], plan["drift"])
        print("plan", *options, planned.parts)
        return planned

    def settle(self) -> None:
        """Apply until a run changes nothing, which gives every part its receipt."""
        for _ in range(SETTLING_RUNS_MAX):
            if not (applied := self.apply()).changes:
                return
        raise AssertionError(f"every run changes something:\n{applied.changed_tasks}")

    def _parts(self) -> Parts:
        written = json.loads(self._parts_file.read_text())
        return Parts(written["ran"], written["left_out"], written["results"], written["calls"])

    def _environment(self) -> dict[str, str]:
        own = {
            "XDG_CACHE_HOME": self._place / "cache",
            "XDG_STATE_HOME": self._state,
            "PRIMACY_PARTS_FILE": self._parts_file,
            "PRIMACY_SECRETS_DIR": self.home / "secrets" if self.home else self.lab.secrets,
        }
        return super()._environment() | {name: str(path) for name, path in own.items()}


def with_additions(settings: Mapping[str, Any], additions: Mapping[str, Any]) -> dict[str, Any]:
    """Extend lists and mappings, beginning with the role's default, and replace other values."""
    result = dict(settings)
    for name, added in additions.items():
        before = settings[name] if name in settings else _default_of(name)
        if isinstance(added, dict) and isinstance(before, dict):
            result[name] = before | added
        elif isinstance(added, list) and isinstance(before, list):
            result[name] = before + [one for one in added if one not in before]
        else:
            result[name] = added
    return result


def _default_of(name: str) -> Any:
    files = [*ROOT.glob("roles/*/defaults/main.yml"), ROOT / "roles/primacy/defaults/main/settings.yml"]
    texts = (text for file in files if f"\n{name}:" in (text := file.read_text()))
    return next((yaml.safe_load(text)[name] for text in texts), None)
