"""Switch this node's configuration files to another major version of PostgreSQL.

Every step can be repeated after a crash.

The files in /var/lib/failover-agent/upgrade, in the order in which they appear:

  files/         the other version's files, under their absolute paths
  plan.json      both versions and their directories
  prepared.json  the same, once files/ is complete and checked; it permits the agent to upgrade
  switching      exists while the live files are a mixture, so that a boot completes the switch
  switched       lets failover-upgrade-finish.service run
  answers.json   how the old version treats text, as the checks found; the new one is compared with it
  slots.json     the logical slots that going back has cost
  old.json       the data directories of earlier versions; the only file that outlasts the upgrade
"""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ..common import postgres_versions
from ..common.cluster_status import ClusterStatus
from ..common.errors import Failure
from ..common.files import sync_directory, write_durably
from ..common.programs import Finished
from . import system

AGENT = "failover-agent.service"
SERVER = "primacy-postgresql.service"
FINISH = "failover-upgrade-finish.service"
AGENT_CONFIG = "etc/failover-agent/agent.yml"
DATA_NOTES = ("promotion", "incarnation", "upgrading")  # the agent's state files that describe the data
ABANDONED = ".abandoned-upgrade-"
# In a tablespace's location, as the agent names them.
KEPT = "primacy-kept-"
OLD = "pgsql_tmp.primacy-"
SLOT_DATABASE = slice(80, 84)  # in a slot's file, after the header and the name; zero for a physical slot


class Node:
    """The upgrade's files on this node."""

    def __init__(self, root: Path, run: Callable[..., Finished] = system.run) -> None:
        self._root = root
        self._run = run
        self._folder = root / "var/lib/failover-agent/upgrade"
        self._staged = self._folder / "files"

    def inspect(self, wanted_dir: str) -> dict[str, Any]:
        """Return what the playbook decides on. `wanted_dir` is the inventory's data directory."""
        live = _postgres(self._root)
        plan = self._read("plan.json")
        status = self._status()
        wanted = self._at(wanted_dir)
        is_ours = wanted_dir in (live["data_dir"], plan.get("data_dir"))
        timer = self._root / "etc/systemd/system/timers.target.wants/failover-backup.timer"
        return {
            **live,
            "identifier": _identifier(self._at(live["data_dir"])),
            "has_room": _has_room(self._at(live["data_dir"])),
            "plan": plan,
            "status": status or {},
            "busy": self._is_busy(status),
            "release": self._running_release(),
            "has_backups": os.path.lexists(timer),
            "wanted_dir_is_taken": not is_ours and wanted.is_dir() and any(wanted.iterdir()),
        }

    def begin(self) -> None:
        """Discard the files of an earlier attempt, its permission first."""
        if self._is_busy(self._status()):
            raise Failure("UpgradeRefused", "an upgrade is under way.", "repeat the command to wait.")
        self._remove("prepared.json", "switched")
        shutil.rmtree(self._staged, ignore_errors=True)

    def plan(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Record the live and the staged version, with further `fields`."""
        live = {f"from_{key}": value for key, value in _postgres(self._root).items()}
        staged = _postgres(self._staged)
        plan = {**live, "to_version": staged.pop("version"), **staged, **fields}
        for path in self._files():
            if not (self._root / path).is_file():
                hint = "run `primacy apply` with the cluster's version first."
                raise Failure("UpgradeRefused", f"/{path} is missing.", hint)
        if not plan.get("goes_back"):
            self._remove("slots.json")
        write_durably(self._folder / "plan.json", json.dumps(plan))
        return plan

    def permit(self) -> None:
        """Let the agent use the staged files."""
        write_durably(self._folder / "prepared.json", (self._folder / "plan.json").read_bytes())

    def switch(self) -> None:
        """Put the staged files in place, and restart the agent. Clients are waiting meanwhile."""
        if not any((self._folder / name).exists() for name in ("prepared.json", "switching")):
            raise Failure("UpgradeRefused", "no upgrade is prepared.", "run `primacy upgrade`.")
        if not (self._folder / "switched").exists():
            self._install()

            # Without blocking, because at boot the agent waits for this program.
            self._systemctl("--no-block", "try-restart", AGENT)
            (self._folder / "switching").replace(self._folder / "switched")
            sync_directory(self._folder)
        self._systemctl("--no-block", "start", FINISH)

    def stop(self) -> None:
        """Stop the agent, then PostgreSQL, which only the agent can start again."""
        self._systemctl("stop", FINISH, AGENT)
        self._systemctl("stop", SERVER)

    def drop_slots(self) -> list[str]:
        """Return this node's logical slots, and drop them if the cluster goes back to its data.

        Their consumers have read the newer version's WAL. They would ask for that position, and silently miss
        every commit before it. The other nodes clone this one. Slots that are created later stay.
        """
        record = self._read("slots.json")
        if record.get("done"):
            return list(record["names"])

        # The names are recorded first, or a crash would lose those of the slots that are gone.
        directory = self._at(_postgres(self._root)["data_dir"]) / "pg_replslot"
        slots = _logical_slots(directory)
        names = sorted({*record.get("names", ()), *(slot.name for slot in slots)})
        write_durably(self._folder / "slots.json", json.dumps({"names": names}))

        if self._read("plan.json").get("is_fallback"):
            if slots:
                self.stop()
            for slot in slots:  # as PostgreSQL drops one; it deletes the rest at its next start
                shutil.rmtree(slot.with_suffix(".tmp"), ignore_errors=True)
                slot.rename(slot.with_suffix(".tmp"))
            sync_directory(directory)

        write_durably(self._folder / "slots.json", json.dumps({"names": names, "done": True}))
        return names

    def go_back(self) -> None:
        """Set both data directories of a stopped node aside, and put the earlier version's files in place.

        The earlier directory shares its files with the newer one, so no server may start on it.
        """
        plan = self._read("plan.json")
        if _postgres(self._root)["version"] != plan["to_version"]:
            self.stop()
            work = f"{plan['data_dir']}.upgrade"  # its state would tell the next upgrade that one is over
            suffix = _suffix()
            for directory in map(self._at, (plan["data_dir"], work, plan["from_data_dir"])):
                _set_aside(directory, suffix)
            self._forget_data()
            self._install()  # last, because a repeated run takes the version to mean that all this is done

        self._remove("../upgrading.json", "switching")
        self._systemctl("start", AGENT)

    def start_over(self, identifier: str, discard: bool) -> None:
        """Leave a node of a standby cluster with the staged version, and with no data but of `identifier`.

        Other data is set aside. With `discard` it is deleted, if the volume has no room for both.
        """
        self.stop()
        live = _postgres(self._root)
        plan = self._read("plan.json")
        data_dir = self._at(live["data_dir"])

        # The new name is recorded before the directory gets it, so that `remove_old` finds it after a crash.
        if any(data_dir.glob("*")) and _identifier(data_dir) != identifier:
            suffix = _suffix()
            self._forget_data()
            self._remember(live["data_dir"] + suffix, live["version"])
            _set_aside(data_dir, suffix)

        for kept in self._abandoned(live["data_dir"]):
            _keep_tablespaces(kept)  # after a crash
            if discard and not _has_room(kept):
                _delete(kept, live["version"])

        if live["version"] != plan["to_version"]:
            if data_dir.parent != self._at(plan["data_dir"]).parent:
                (data_dir.parent / "ballast").unlink(missing_ok=True)
            self._install()
        self._remove("switching")
        self._systemctl("start", AGENT)

    def end(self) -> None:
        """Discard the files of a completed upgrade, its plan after all that it needs."""
        self._remove("prepared.json", "switched")
        shutil.rmtree(self._staged, ignore_errors=True)
        self._remove("answers.json", "plan.json", "slots.json")  # with a plan, slots would be dropped again

    def remove_old(self) -> dict[str, Any]:
        """Delete the data directories of earlier versions, and their parts of the tablespaces."""
        live = _postgres(self._root)
        old = {path: version for path, version in self._read("old.json").items() if version < live["version"]}

        removed = []
        for path, version in old.items():
            directory = self._at(path)
            if path == live["data_dir"] or not directory.exists():
                continue
            shutil.rmtree(f"{directory}.upgrade", ignore_errors=True)  # pg_upgrade's logs
            if directory.parent != self._at(live["data_dir"]).parent:
                (directory.parent / "ballast").unlink(missing_ok=True)  # the agent has made another
            _delete(directory, version)  # last, because a repeated run skips a directory that is gone
            removed.append(path)
        return {"removed": removed, "versions": sorted(set(old.values()))}

    def _abandoned(self, data_dir: str) -> list[Path]:
        """Return the directories that `start_over` has set aside from this place."""
        paths = [path for path in self._read("old.json") if path.startswith(data_dir + ABANDONED)]
        return [directory for directory in map(self._at, paths) if directory.exists()]

    def _forget_data(self) -> None:
        self._remove(*(f"../{note}.json" for note in DATA_NOTES))

    def _install(self) -> None:
        plan = self._read("plan.json")
        write_durably(self._folder / "switching", b"")
        self._remember(plan["from_data_dir"], plan["from_version"])
        for path in self._files():
            write_durably(self._root / path, (self._staged / path).read_bytes(), like=self._root / path)
        self._systemctl("daemon-reload")

    def _remember(self, data_dir: str, version: int) -> None:
        write_durably(self._folder / "old.json", json.dumps(self._read("old.json") | {data_dir: version}))

    def _files(self) -> list[str]:
        """Return the staged paths. agent.yml is last: once it names a version, all files do."""
        paths = (str(path.relative_to(self._staged)) for path in self._staged.rglob("*") if path.is_file())
        return sorted(paths, key=lambda path: (path == AGENT_CONFIG, path))

    def _is_busy(self, status: ClusterStatus | None) -> bool:
        """Return whether the agents are upgrading, or this node has yet to follow them."""
        prepared = self._read("prepared.json")
        lease = status.get("lease") if status else None
        upgrade = status.get("upgrade") if status else None
        must_follow = (
            bool(prepared)
            and not prepared["hold_back"]
            and lease is not None
            and lease.get("postgres_version") == prepared["to_version"]
            and not (self._folder / "switched").exists()
        )
        is_under_way = upgrade is not None and upgrade["under_way"]
        return must_follow or is_under_way or (self._folder / "switching").exists()

    def _status(self) -> ClusterStatus | None:
        done = self._run("failoverctl", "status", "--json")
        status: ClusterStatus | None = json.loads(done.out) if done.ok else None
        return status

    def _running_release(self) -> str:
        """Return the release whose libraries the agent has loaded, or an empty string."""
        pid = self._run("systemctl", "show", "-P", "MainPID", AGENT).out.strip()
        maps = self._root / "proc" / pid / "maps"
        match = re.search(r"/opt/failover-agent/releases/([^/]+)/", maps.read_text() if maps.exists() else "")
        return match[1] if match else ""

    def _systemctl(self, *args: str) -> None:
        hint = "see `journalctl` on this node, then repeat the command."
        system.must("UpgradeRefused", hint, "systemctl", *args, run=self._run)

    def _read(self, name: str) -> dict[str, Any]:
        path = self._folder / name
        return dict(json.loads(path.read_text())) if path.exists() else {}

    def _remove(self, *names: str) -> None:
        for name in names:
            if (self._folder / name).exists():
                (self._folder / name).unlink()
                sync_directory(self._folder)

    def _at(self, path: str) -> Path:
        return self._root / path.lstrip("/")


def _identifier(data_dir: Path) -> str:
    """Return the system identifier; empty without data. Raises FormatUnknown."""
    try:
        return postgres_versions.system_identifier(data_dir)
    except FileNotFoundError:
        return ""


def _logical_slots(directory: Path) -> list[Path]:
    states = [state for state in directory.glob("*/state") if state.parent.suffix != ".tmp"]
    return [state.parent for state in states if any(state.read_bytes()[SLOT_DATABASE])]


def _has_room(data_dir: Path) -> bool:
    """Return whether the volume could hold all that it has a second time."""
    usage = shutil.disk_usage(next(path for path in data_dir.parents if path.exists()))
    return usage.free > usage.used


def _suffix() -> str:
    return ABANDONED + time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())


def _set_aside(directory: Path, suffix: str) -> None:
    if directory.exists():
        directory.rename(f"{directory}{suffix}")
        sync_directory(directory.parent)
    for kept in directory.parent.glob(f"{directory.name}{ABANDONED}*"):
        _keep_tablespaces(kept)


def _delete(data_dir: Path, version: int) -> None:
    """Delete a data directory that no server uses, and its parts of the tablespaces."""
    for tablespace in data_dir.glob(f"pg_tblspc/*/PG_{version}_*"):
        shutil.rmtree(tablespace)
    for place in map(Path.resolve, data_dir.glob("pg_tblspc/*")):
        if place.name.startswith((OLD, f"{KEPT}upgrade-")) and place.exists():
            shutil.rmtree(place)
    shutil.rmtree(data_dir)


def _keep_tablespaces(data_dir: Path) -> None:
    """Move the tablespaces of a directory that was set aside, so that its links never lead to live data."""
    for link in data_dir.glob("pg_tblspc/*"):
        if link.is_symlink() and not link.readlink().name.startswith(KEPT):
            _keep_tablespace(data_dir, link)


def _keep_tablespace(data_dir: Path, link: Path) -> None:
    place = link.readlink()
    location = place.parent if place.name.startswith((OLD, "primacy-")) else place
    if not location.exists():
        return  # the operator has removed it

    kept = location / f"{KEPT}upgrade-{data_dir.name.rpartition('-')[2]}"
    owner = data_dir.stat()
    kept.mkdir(mode=0o700, exist_ok=True)
    os.chown(kept, owner.st_uid, owner.st_gid)

    version = (data_dir / "PG_VERSION").read_text().strip()
    hidden = location / f"{OLD}{version}"  # the agent may have moved it there and not yet relinked it
    for tablespace in {*place.glob(f"PG_{version}_*"), *hidden.glob("PG_*")}:
        tablespace.rename(kept / tablespace.name)
    if hidden.exists():
        hidden.rmdir()
    sync_directory(kept)
    sync_directory(location)

    # The link changes last, because a repeated run takes it to mean that the files have moved.
    new_link = data_dir / ".new-link"
    new_link.unlink(missing_ok=True)
    new_link.symlink_to(kept)
    new_link.replace(link)
    sync_directory(link.parent)


def _postgres(root: Path) -> dict[str, Any]:
    """Return PostgreSQL's version and directories from agent.yml. The system's Python may lack PyYAML."""
    text = (root / AGENT_CONFIG).read_text()
    values = dict(re.findall(r"(?m)^  (version|bin_dir|data_dir): ['\"]?(.*?)['\"]?$", text))
    return values | {"version": int(values["version"]), "data_dir": values["data_dir"].rstrip("/")}


def run_step(step: str, root: str = "/", **arguments: Any) -> Any:
    """Call the method `step` of `Node`."""
    return getattr(Node(Path(root)), step)(**arguments)


def main() -> str | None:
    """Run the step of failover-upgrade.service. Usage: ROOT STEP. Returns the error, if any."""
    try:
        run_step(sys.argv[2], sys.argv[1])
    except Failure as failure:
        return str(failure)
    return None
