"""Which step upgrade_postgresql.yml runs, and what it refuses."""

from __future__ import annotations

from typing import Any

import pytest

from primacy_base.inventory import upgrade

UP = {"from_version": 17, "to_version": 18}
DOWN = {"from_version": 18, "to_version": 17, "goes_back": True}


def node(version: int = 17, **changes: object) -> dict[str, Any]:
    return {
        "version": version,
        "data_dir": f"/srv/postgresql/{version}/main",
        "plan": {},
        "status": {"holder": "db1", "mode": "quorum"},
        "release": "now",
        "has_backups": True,
        "wanted_dir_is_taken": False,
        **changes,
    }


def three(version: int = 17, **changes: object) -> dict[str, Any]:
    return {name: node(version, **changes) for name in ("db1", "db2", "db3")}


HELD = three(18, plan=UP) | {"db3": node(plan=UP | {"hold_back": True})}
STANDBY = {"pair_part": "standby"}
COPIES = STANDBY | {"pair_copies": "new"}


def following(version: int = 17, data: str = "old", lease: str = "old", **changes: object) -> dict[str, Any]:
    status = {"holder": "db1", "partner": {"state": "standby"}, "lease": {"system_identifier": lease}}
    return three(version, **{"identifier": data, "has_room": True, "status": status} | changes)


def planned(nodes: dict[str, Any], version: int = 18, **changes: object) -> dict[str, Any]:
    arguments = {
        "cluster": "shop",
        "version": version,
        "data_dir": f"/srv/postgresql/{version}/main",
        "data_mount": "/srv/postgresql",
        "members": list(nodes),
        "release": "now",
        "backup": True,
    }
    return upgrade.plan(arguments | changes, nodes)


@pytest.mark.parametrize(
    ("nodes", "arguments", "step", "held"),
    [
        (three(), {}, "upgrade", ""),
        (three(15), {}, "upgrade", ""),
        (three(plan=UP | {"hold_back": True}), {}, "upgrade", ""),  # killed before the order
        (three(plan=UP), {"version": 17}, "nothing", ""),  # only checked
        (three(has_backups=False), {"backup": False, "hold_back": "db2"}, "upgrade", "db2"),
        (three(has_backups=False), {"backup": False, "without_backup": True}, "upgrade", ""),
        (three(data_dir="/srv/postgresql/data"), {"data_dir": "/srv/postgresql/data18"}, "upgrade", ""),
        (three(18, plan=UP, release="earlier"), {}, "finish", ""),
        (three(18) | {"db2": node(18, plan=UP)}, {}, "finish", ""),  # killed while cleaning up
        (three(18), {"remove_old": True}, "nothing", ""),
        (HELD, {}, "finish", "db3"),
        (HELD, {"join": "db3", "remove_old": True}, "join", "db3"),
        (HELD | {"db3": node(plan=UP | {"joins": True})}, {"join": "db3"}, "join", "db3"),
        (three(18, plan=UP), {"join": "db3"}, "finish", ""),
        (HELD, {"version": 17, "go_back": "shop"}, "go_back", "db3"),
        (three(plan=DOWN | {"is_fallback": True}), {"version": 17}, "finish", ""),
        (three(), {"version": 17, "go_back": "shop"}, "nothing", ""),
        (following(), STANDBY | {"check_only": True, "hold_back": "db3"}, "copy", ""),
        (following(has_room=False), COPIES | {"discard_standby": True}, "copy", ""),
        (following(18, "", status={}, plan=UP), COPIES, "copy", ""),  # killed before the agents started
        (following(18, "", "new", plan=UP), COPIES, "nothing", ""),  # killed before the attach
        (following(18, "", "new", plan=UP), STANDBY, "finish", ""),
        (
            following(18, "new", "new"),
            STANDBY | {"version": 17, "pair_copies": "old", "go_back": "a"},
            "copy",
            "",
        ),
        (following(), STANDBY | {"version": 17, "pair_copies": "old"}, "nothing", ""),  # it was undone
        (following(lease="new"), STANDBY | {"version": 17, "pair_copies": "old"}, "copy", ""),
    ],
)
def test_the_step_follows_from_the_nodes(nodes: Any, arguments: Any, step: str, held: str) -> None:
    plan = planned(nodes, **arguments)

    assert (plan["step"], plan["held"], plan["problems"]) == (step, held, [])


@pytest.mark.parametrize(
    ("nodes", "arguments", "refusal"),
    [
        (three(18), {"version": 17}, "DowngradeRefused"),
        (HELD, {"version": 17}, "DowngradeRefused"),
        (three(), {"members": ["db1", "db2", "db3", "db4"]}, "NodesMissing"),
        (three(), {"remove_old": True}, "UpgradeOutOfTurn"),
        (HELD, {"version": 19}, "UpgradeOutOfTurn"),
        (
            three(data_dir="/srv/postgresql/data"),
            {"data_dir": "/srv/postgresql/data"},
            "DataDirectoryRefused",
        ),
        (three(), {"data_dir": "/var/lib/18"}, "DataDirectoryRefused"),
        (three() | {"db2": node(wanted_dir_is_taken=True)}, {}, "DataDirectoryRefused"),
        (three(18), {"data_dir": "/srv/postgresql/other"}, "DataDirectoryRefused"),
        (three(), {"extension_packages": ["postgresql-17-cron"]}, "ExtensionPackagesOutdated"),
        (three(has_backups=False), {}, "BackupsDiffer"),
        (three(has_backups=False), {"backup": False}, "NoFallback"),
        (three(has_backups=False), {"backup": False, "check_only": True}, "NoFallback"),
        (three(), {"hold_back": "db1"}, "HoldBackRefused"),
        (three(), {"hold_back": "db9"}, "HoldBackRefused"),
        (three() | {"read1": node()}, {"hold_back": "read1"}, "HoldBackRefused"),
        (
            {name: node(status={"holder": "db1", "mode": "strict"}) for name in ("db1", "db2")},
            {"hold_back": "db2"},
            "HoldBackRefused",
        ),
        (three(18) | {"db3": node()}, {}, "NodesDiffer"),
        (HELD, {"join": "db2"}, "JoinRefused"),
        (HELD, {"remove_old": True}, "StandbyHeldBack"),
        (HELD | {"db1": node(18, plan=DOWN)}, {}, "GoingBack"),
        (HELD, {"version": 17, "go_back": "true"}, "NotConfirmed"),
        (HELD, {"go_back": "shop"}, "InventoryDiffers"),
        (three(18), {"version": 17, "go_back": "shop"}, "NoFallback"),
        (following(), {"pair_part": "writer"}, "UpgradeOutOfTurn"),
        (following(status={"partner": {"state": "detached"}}), COPIES, "UpgradeOutOfTurn"),
        (following(), STANDBY, "UpgradeOutOfTurn"),
        (following(has_room=False), STANDBY | {"check_only": True}, "NoRoomForClone"),
    ],
)
def test_an_upgrade_that_cannot_work_is_refused(nodes: Any, arguments: Any, refusal: str) -> None:
    assert [text.split(":")[0] for text in planned(nodes, **arguments)["problems"]] == [refusal]


def test_outdated_agents_are_named_before_anything_else() -> None:
    (problem,) = planned(three() | {"db2": node(release="earlier")}, hold_back="db9")["problems"]

    assert problem.startswith("AgentsOutdated")
    assert [name in problem for name in ("db1", "db2", "db3")] == [False, True, False]


def test_a_check_changes_nothing() -> None:
    assert (planned(three())["finishes"], planned(three(), check_only=True)["finishes"]) == (True, False)
