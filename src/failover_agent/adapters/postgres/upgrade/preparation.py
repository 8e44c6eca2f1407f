"""Creates the new version's empty data directory while the old version serves."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade import tools
from failover_agent.adapters.postgres.upgrade.workspace import State, Step, Workspace
from failover_agent.errors import UpgradeFailed
from failover_agent.ports import Prepared

_UNUSED = (Step.UNUSABLE, Step.INITIALIZED)


def read_prepared(plan: PostgresPlan) -> Prepared | None:
    """Read the playbook's file; None if there is none for an upgrade from this version."""
    path = plan.state_dir / "upgrade/prepared.json"
    try:
        stored = json.loads(path.read_text())
        prepared = Prepared(
            int(stored["from_version"]),
            int(stored["to_version"]),
            Path(stored["bin_dir"]),
            Path(stored["data_dir"]),
            bool(stored.get("hold_back")),
        )
    except FileNotFoundError:
        return None
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise UpgradeFailed(
            f"{path} cannot be read: {error!r}", hint="Run `primacy upgrade` again on the controller."
        ) from error
    return prepared if prepared.from_version == plan.version else None


def prepare(plan: PostgresPlan, prepared: Prepared) -> bool:
    """Create the new data directory like the running server's. False if it was there already."""
    work = Workspace(plan)
    initdb, superuser = tools.initdb_command(plan, prepared)
    wanted = State(Step.INITIALIZED, prepared.to_version, str(prepared.data_dir), superuser, initdb)
    with work.locked("create the new data directory"):
        if work.load() == wanted and (prepared.data_dir / "PG_VERSION").exists():
            return False
        make_room(work, prepared)
        work.empty_trash()
        initialize(work, wanted)
        return True


def discard(plan: PostgresPlan) -> None:
    """Remove the directory that `prepare` created, unless an upgrade has used it."""
    work = Workspace(plan)
    with work.locked("remove the new data directory"):
        remove_unused(work)
        work.empty_trash()


def remove_unused(work: Workspace) -> None:
    state = work.load()
    if state.step in _UNUSED:
        work.stop_programs()
        work.save(replace(state, step=Step.UNUSABLE))
        work.remove_new(state)
        work.save(replace(state, step=Step.NONE))


def make_room(work: Workspace, prepared: Prepared) -> None:
    """Remove our unused directory, and refuse anything else in its place: `undo` would delete it."""
    plan = work.plan
    new = prepared.data_dir
    if work.load().step in (Step.BEGUN, Step.BUILT):
        raise UpgradeFailed(
            f"an upgrade is under way on {plan.node}",
            hint="Wait until the agents have finished or undone it.",
        )
    if prepared.to_version <= plan.version or new.resolve().is_relative_to(plan.data_dir.resolve()):
        raise UpgradeFailed.about(
            "the upgrade's target",
            value=f"version {prepared.to_version} in {new}",
            expected=f"a version above {plan.version}, outside {plan.data_dir}",
            hint="Check `postgresql_version` and `postgresql_data_dir`.",
        )
    remove_unused(work)
    for directory in (new, *work.new_tablespaces(prepared.to_version)):
        if directory.exists() and (directory != new or any(directory.iterdir())):
            raise UpgradeFailed.about(
                f"{directory} on {plan.node}",
                value="contains files" if any(directory.iterdir()) else "exists",
                expected="an empty directory, or none" if directory == new else "no such directory",
                hint="It may hold the data of an earlier upgrade. Move it aside, and run the upgrade again.",
            )


def initialize(work: Workspace, state: State) -> State:
    """Run initdb. Each run chooses another system identifier."""
    work.save(replace(state, step=Step.UNUSABLE))
    new = work.make(Path(state.data_dir))
    tools.run(work.plan, (*state.initdb, f"--pgdata={new}"))
    tools.mark_indexes(work.plan, Path(state.initdb[0]).parent, new)
    tools.sync(work.plan, new)
    return work.save(replace(state, step=Step.INITIALIZED))
