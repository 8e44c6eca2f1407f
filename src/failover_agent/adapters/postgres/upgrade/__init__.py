"""Builds a new major version's data directory from hard links to the old one's files.

Invariant: at most one of the two directories is ever started while they share files. The old one loses its
control file before the new one counts as built, and gets it back only after the new one has lost its own.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TypeVar

from failover_agent.adapters.archive import UPGRADED_FROM
from failover_agent.adapters.postgres.data_dir import fake_lsn, on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.adapters.postgres.upgrade import bundle as bundles
from failover_agent.adapters.postgres.upgrade import preparation, tools
from failover_agent.adapters.postgres.upgrade.preparation import discard, prepare, read_prepared
from failover_agent.adapters.postgres.upgrade.tools import PGOPTIONS
from failover_agent.adapters.postgres.upgrade.workspace import (
    CONTROL,
    DISABLED_CONTROL,
    State,
    Step,
    Workspace,
    control_digest,
    reporting,
)
from failover_agent.core.replication import lsn
from failover_agent.errors import UpgradeFailed
from failover_agent.killpoints import crash_point
from failover_agent.ports import Prepared, Progress
from primacy_base.common import files

__all__ = ["PGOPTIONS", "LocalUpgrade", "discard", "prepare", "read_prepared"]

START_SWITCH = ("systemctl", "start", "--no-block", "failover-upgrade.service")
PROGRESS_EVERY_S = 0.1
T = TypeVar("T")
_IDENTIFIER = "Database system identifier"
_CHECKPOINT = "Latest checkpoint location"
_NEXT_XID = "Latest checkpoint's NextXID"
_STOPPED_AT = (_IDENTIFIER, _CHECKPOINT, "Latest checkpoint's TimeLineID", _NEXT_XID)
_UNDER_WAY = (Step.BEGUN, Step.BUILT)


class LocalUpgrade:
    """Implements `ports.MajorUpgrade`."""

    def __init__(self, plan: PostgresPlan, start_switch: tuple[str, ...] = START_SWITCH) -> None:
        self._plan = plan
        self._work = Workspace(plan)
        self._start_switch = start_switch
        self._busy = threading.Lock()
        self._interrupted = threading.Event()

    def prepared(self) -> Prepared | None:
        return read_prepared(self._plan)

    def checkpoint(self) -> int:
        state = self._work.load()
        if state.step in _UNDER_WAY or self.built():
            return state.checkpoint
        with reporting("read the control file"):
            return lsn.parse(self._stopped_at()[_CHECKPOINT])

    def built(self) -> str:
        state = self._work.load()
        if state.step not in (Step.BUILT, Step.SWITCHED):
            return ""
        with reporting("read the data directories"):
            intact = (Path(state.data_dir) / CONTROL).exists() and not (
                self._plan.data_dir / CONTROL
            ).exists()
        return state.system_identifier if intact else ""

    def bundle(self) -> Path:
        if not (self.built() and self._work.bundle.exists()):
            raise UpgradeFailed(
                f"{self._plan.node} has no bundle: pg_upgrade has not completed there",
                hint="Check `primacy status`.",
            )
        return self._work.bundle

    def upgrade(self, progress: Progress) -> str:
        plan = self._plan
        work = self._work
        with self._busy, work.locked("run pg_upgrade"):
            if identifier := self.built():
                return identifier
            prepared = self._require_prepared()
            self._undo()
            stopped_at = self._stopped_at()
            counter = on_disk.read_control(plan).fake_lsn
            work.remove_stale_locks()
            state = self._initialized(prepared, progress)
            state = work.save(replace(state, step=Step.BEGUN, checkpoint=lsn.parse(stopped_at[_CHECKPOINT])))
            settings.take_standby_signal(plan)
            self._copy_auto_conf(prepared.data_dir)  # the restore may need its libraries and limits
            crash_point("begun-before-pg-upgrade")
            self._step("pg_upgrade", progress, partial(tools.pg_upgrade, work, prepared, state.superuser))
            crash_point("upgraded-before-bundle")
            self._refuse_later_writes(stopped_at)
            fake_lsn.advance(replace(plan, bin_dir=prepared.bin_dir, data_dir=prepared.data_dir), counter)
            identifier = tools.control(plan, prepared.bin_dir, prepared.data_dir)[_IDENTIFIER]
            pack = partial(bundles.pack, plan, prepared, identifier, stopped_at, work.bundle)
            self._step("packing the bundle", progress, pack)
            return self._complete(replace(state, system_identifier=identifier), stopped_at, progress)

    def link(self, bundle: Path, progress: Progress) -> str:
        plan = self._plan
        work = self._work
        with self._busy, work.locked("link the new data directory"):
            manifest = bundles.read_manifest(bundle)
            if self.built() == manifest.system_identifier:
                return manifest.system_identifier
            prepared = self._require_prepared()
            self._undo()
            stopped_at = self._stopped_at()
            here = {"version": str(prepared.to_version), **stopped_at}
            for label, value in {"version": str(manifest.to_version), **manifest.stopped_at}.items():
                if here.get(label) != value:
                    raise UpgradeFailed.about(
                        f"{label} on {plan.node}",
                        value=here.get(label, "unknown"),
                        expected=f"{value}, as on the primary",
                        hint="Nothing to do: this standby is cloned after the upgrade.",
                    )
            preparation.make_room(work, prepared)
            state = replace(
                work.load(),
                step=Step.BEGUN,
                to_version=prepared.to_version,
                data_dir=str(prepared.data_dir),
                checkpoint=lsn.parse(stopped_at[_CHECKPOINT]),
                system_identifier=manifest.system_identifier,
            )
            work.save(state)
            self._rename_old(CONTROL, DISABLED_CONTROL)
            crash_point("disabled-before-link")
            new = work.make(prepared.data_dir)
            self._step("linking", progress, partial(bundles.unpack, plan, bundle, manifest, new))
            return self._complete(state, stopped_at, progress)

    def undo(self) -> None:
        with self._interrupting():
            state = self._work.load()
            if state.step in _UNDER_WAY or self.built():
                with self._work.locked("undo the upgrade"):
                    self._undo()

    def switch(self) -> None:
        work = self._work
        with self._interrupting(), work.locked("switch to the new version"):
            if self.built():
                work.save(replace(work.load(), step=Step.SWITCHED))
            else:
                self._undo()
                preparation.remove_unused(work)
            crash_point("switched-before-unit")
            tools.run(self._plan, self._start_switch, as_root=True)

    @contextlib.contextmanager
    def _interrupting(self) -> Iterator[None]:
        """Make another thread's `upgrade` or `link` fail, and wait for it."""
        while not self._busy.acquire(timeout=PROGRESS_EVERY_S):
            self._interrupted.set()
        self._interrupted.clear()
        try:
            yield
        finally:
            self._busy.release()

    def _step(self, name: str, progress: Progress, do: Callable[[], T]) -> T:
        """Call `do`, and `progress` meanwhile. If that raises, terminate the programs that `do` started."""
        progress(name)
        with ThreadPoolExecutor(1, "upgrade") as pool:
            running = pool.submit(do)
            try:
                while not wait([running], PROGRESS_EVERY_S).done:
                    if self._interrupted.is_set():
                        raise UpgradeFailed(f"{name} was cancelled", hint="See the agent's journal.")
                    progress(name)
            finally:
                while not running.done():
                    self._work.stop_programs()
                    wait([running], PROGRESS_EVERY_S)
        return running.result()

    def _require_prepared(self) -> Prepared:
        prepared = self.prepared()
        if prepared is None or prepared.hold_back:
            raise UpgradeFailed(
                f"{self._plan.node} is {'held back from' if prepared else 'not prepared for'} the upgrade",
                hint="Run `primacy upgrade` on the controller.",
            )
        return prepared

    def _initialized(self, prepared: Prepared, progress: Progress) -> State:
        """Return the state of a directory that is ready for pg_upgrade. After `undo`, run initdb again."""
        state = self._work.load()
        if state.data_dir != str(prepared.data_dir) or state.initdb[:1] != [str(prepared.bin_dir / "initdb")]:
            raise UpgradeFailed(
                f"{prepared.data_dir} was not prepared on {self._plan.node}",
                hint="Run `primacy upgrade` on the controller, which prepares it.",
            )
        is_taken = self._work.new_tablespaces(prepared.to_version)  # by another server, since `prepare`
        if state.step is Step.INITIALIZED and (prepared.data_dir / CONTROL).exists() and not is_taken:
            return state
        preparation.make_room(self._work, prepared)
        return self._step("initdb", progress, partial(preparation.initialize, self._work, state))

    def _stopped_at(self) -> dict[str, str]:
        """Return the lines of the old control file that identify its shutdown checkpoint."""
        plan = self._plan
        control = tools.control(plan, plan.bin_dir, plan.data_dir)
        state = control.get("Database cluster state", "unknown")
        if not state.startswith("shut down"):
            raise UpgradeFailed.about(
                f"the state of {plan.data_dir}",
                value=state,
                expected="a clean shutdown",
                hint="Check `journalctl -u primacy-postgresql`, and run the upgrade again.",
            )
        return {label: control[label] for label in _STOPPED_AT}

    def _refuse_later_writes(self, stopped_at: dict[str, str]) -> None:
        """Refuse if a transaction ran on pg_upgrade's old server: the standbys would silently lack it."""
        plan = self._plan
        copy = self._work.path / "control"
        shutil.copyfile(plan.data_dir / DISABLED_CONTROL, self._work.make(copy / "global") / "pg_control")
        if (found := tools.control(plan, plan.bin_dir, copy)[_NEXT_XID]) != stopped_at[_NEXT_XID]:
            raise UpgradeFailed.about(
                "the old cluster's next transaction ID after pg_upgrade",
                value=found,
                expected=f"{stopped_at[_NEXT_XID]}, as on the standbys",
                hint="An extension writes when a session starts. Disable it during the upgrade.",
            )

    def _complete(self, state: State, stopped_at: dict[str, str], progress: Progress) -> str:
        """Add this node's own files to the new directory, make it durable, and record that."""
        plan = self._plan
        new = Path(state.data_dir)
        origin = {
            "system_identifier": stopped_at[_IDENTIFIER],
            "data_dir": str(plan.data_dir),
            "checkpoint": state.checkpoint,
        }
        self._copy_auto_conf(new)
        self._step("syncing", progress, partial(tools.sync, plan, new))
        files.write_durably(new / UPGRADED_FROM, json.dumps(origin), owner=plan.user)
        settings.put_standby_signal(plan, new)
        crash_point("synced-before-built")
        self._work.save(replace(state, step=Step.BUILT, control_digest=control_digest(new)))
        return state.system_identifier

    def _copy_auto_conf(self, new: Path) -> None:
        with contextlib.suppress(FileNotFoundError):
            shutil.copyfile(self._plan.data_dir / "postgresql.auto.conf", new / "postgresql.auto.conf")

    def _undo(self) -> None:
        plan = self._plan
        work = self._work
        state = work.load()
        new = Path(state.data_dir)
        started = state.step is Step.BUILT and control_digest(new) not in ("", state.control_digest)
        if started or (state.step is Step.SWITCHED and self.built()):
            raise UpgradeFailed(
                f"cannot undo the upgrade: {new} is in use, and shares its files with {plan.data_dir}",
                hint="To return to the old version, restore a backup from before the upgrade.",
            )
        if state.step not in _UNDER_WAY:
            return
        work.save(replace(state, step=Step.BEGUN))
        work.stop_programs()
        work.remove_new(state)
        crash_point("removed-before-enabled")
        settings.put_standby_signal(plan)
        if not (plan.data_dir / CONTROL).exists():
            self._rename_old(DISABLED_CONTROL, CONTROL)
        work.save(replace(state, step=Step.UNUSABLE))
        threading.Thread(target=work.empty_trash, name="upgrade-trash", daemon=True).start()

    def _rename_old(self, name: str, to: str) -> None:
        (self._plan.data_dir / name).rename(self._plan.data_dir / to)
        files.sync_directory(self._plan.data_dir / "global")
