"""Chooses what upgrade_postgresql.yml does, from the inventory and the state of the nodes.

Nothing is recorded on the controller, so any controller can continue an interrupted run.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import PurePosixPath
from typing import Any

from ..common.errors import Failure

Nodes = Mapping[str, Mapping[str, Any]]  # by name, the result of `switch_version.Node.inspect`
SETTINGS = ("postgresql_version", "postgresql_data_dir")  # those that an upgrade changes


@dataclass(frozen=True, slots=True)
class Request:
    """The inventory's values and the arguments of this run."""

    cluster: str
    version: int
    data_dir: str
    data_mount: str
    members: Sequence[str]
    release: str  # of the agent, as this controller would install it
    backup: bool = False
    extension_packages: Sequence[str] = ()
    check_only: bool = False
    without_backup: bool = False
    hold_back: str = ""
    join: str = ""
    go_back: str = ""
    remove_old: bool = False
    pair_part: str = ""  # writer or standby, from `primacy upgrade`
    pair_copies: str = ""  # the system identifier of a writer that has detached from this standby cluster
    discard_standby: bool = False


@dataclass(frozen=True, slots=True)
class Plan:
    """The step to run, unless there are problems."""

    step: str  # upgrade, finish, join, go_back, copy or nothing
    from_version: int
    primary: str = ""
    held: str = ""  # the standby that keeps the old version
    finishes: bool = False  # this run changes the cluster, and waits for the result
    problems: Sequence[str] = ()


def plan(fields: Mapping[str, Any], nodes: Nodes) -> dict[str, Any]:
    """Return the fields of a `Plan` for the fields of a `Request`."""
    request = Request(**fields)
    versions = {node["version"] for node in nodes.values()}
    held = next((name for name, node in nodes.items() if _is_held(node, versions, request)), "")
    primary = next((holder for node in nodes.values() if (holder := node["status"].get("holder"))), "")
    if request.pair_part == "standby":
        held, (step, problems) = "", _of_standby_cluster(request, nodes)
    elif request.go_back and (held or versions != {request.version}):
        step, problems = "go_back", _going_back(request, nodes, held)
    elif max(versions) > request.version:
        step, problems = "nothing", _downgrade(request, max(versions), held)
    elif max(versions) < request.version:
        step, problems = "upgrade", _upgrading(request, nodes, primary, held)
        held = held or request.hold_back
    else:
        unfinished = any(node["plan"].get("to_version") == request.version for node in nodes.values())
        step = "join" if held and request.join else "finish" if unfinished else "nothing"
        problems = _upgraded(request, nodes, held)
    began = [n["plan"]["from_version"] for n in nodes.values() if n["plan"] and step != "upgrade"]
    finishes = step not in ("nothing", "copy") and not request.check_only
    found = [*map(str, _other_part(request, nodes))] or [*map(str, problems)]
    return asdict(Plan(step, min([*versions, *began]), primary, held, finishes, found))


def _other_part(request: Request, nodes: Nodes) -> Iterator[Failure]:
    states = {(node["status"].get("partner") or {}).get("state", "") for node in nodes.values()}
    fitting = {"", "standby"} if request.pair_part == "standby" else {"", "writer", "detached"}
    if request.pair_part and (others := states - fitting):
        yield Failure(
            "UpgradeOutOfTurn",
            f"{request.cluster} is {min(others)} in its pair, not {request.pair_part}.",
            "run `primacy upgrade` again.",
        )


def _of_standby_cluster(request: Request, nodes: Nodes) -> tuple[str, Iterator[Failure]]:
    """A standby cluster is not upgraded. It sets its data aside, and copies the writer's again."""
    wanted = request.pair_copies
    other_version = {name: node for name, node in nodes.items() if node["version"] != request.version}
    other_data = {name: n for name, n in nodes.items() if wanted and n["identifier"] not in ("", wanted)}
    named = {(node["status"].get("lease") or {}).get("system_identifier") for node in nodes.values()}
    if other_version or other_data or (wanted and named != {wanted}):
        return "copy", _copying(request, nodes, other_version, {**other_version, **other_data})
    return "finish" if not wanted and any(node["plan"] for node in nodes.values()) else "nothing", iter(())


def _copying(request: Request, nodes: Nodes, other_version: Nodes, outdated: Nodes) -> Iterator[Failure]:
    old = min(node["version"] for node in nodes.values())
    yield from _outdated_agents(request, nodes, old)
    yield from _missing(request, nodes)
    yield from _directories(request, other_version)
    if old != request.version:
        yield from _packages(request, old)
    if other_version and not (request.pair_copies or request.check_only):
        yield Failure(
            "UpgradeOutOfTurn",
            f"the nodes of {request.cluster} run {_versions(nodes)}, and its writer has kept its version.",
            "if one of them is held back, make this cluster the writer: `primacy region switchover`.",
        )
    cramped = sorted(name for name, node in outdated.items() if node["identifier"] and not node["has_room"])
    if cramped and not request.discard_standby:
        yield Failure(
            "NoRoomForClone",
            f"the data volumes of {', '.join(cramped)} in {request.cluster} are more than half full, and"
            " would hold both the present data and a new copy.",
            "raise primacy_data_volume_gib there and run `primacy -i ITS_INVENTORY apply` with the present"
            " postgresql_version, or let these nodes delete their data with -e upgrade_discard_standby=true.",
        )


def _is_held(node: Mapping[str, Any], versions: set[int], request: Request) -> bool:
    """Return whether the node stayed behind in an upgrade, or the cluster is going back to its data."""
    if node["version"] < max(versions):
        return any(node["plan"].get(key) for key in ("hold_back", "joins", "is_fallback"))
    return bool(request.go_back and node["plan"].get("is_fallback"))


def _downgrade(request: Request, version: int, held: str) -> Iterator[Failure]:
    back = (
        f"to return to the data of {held}, which loses every write since the upgrade, add -e"
        f" upgrade_go_back={request.cluster}"
        if held
        else "restore a backup from before the upgrade into a new cluster with"
        " `primacy restore --to TIME --into inventory/NEW`"
    )
    yield Failure(
        "DowngradeRefused",
        f"postgresql_version is {request.version}, but the cluster runs {version}, and pg_upgrade cannot"
        " downgrade.",
        f"set it to {version}. Or {back}.",
    )


def _upgrading(request: Request, nodes: Nodes, primary: str, held: str) -> Iterator[Failure]:
    old = min(node["version"] for node in nodes.values())
    if outdated := list(_outdated_agents(request, nodes, old)):
        yield from outdated
        return
    yield from _missing(request, nodes)
    if held or len({node["version"] for node in nodes.values()}) > 1 or request.join or request.remove_old:
        yield Failure(
            "UpgradeOutOfTurn",
            f"the nodes run {_versions(nodes)}, and postgresql_version is {request.version}.",
            "upgrade_join and upgrade_remove_old follow an upgrade, with the version that it installed. A"
            " new upgrade needs the same version on all nodes.",
        )
    yield from _directories(request, nodes)
    yield from _packages(request, old)
    yield from _fallbacks(request, nodes, primary, old)


def _outdated_agents(request: Request, nodes: Nodes, old: int) -> Iterator[Failure]:
    if outdated := sorted(
        name for name, node in nodes.items() if node["release"] not in ("", request.release)
    ):
        yield Failure(
            "AgentsOutdated",
            f"the agents on {', '.join(outdated)} are not of this controller's release {request.release},"
            " and may not know the upgrade.",
            f"first run `primacy upgrade-agent -e postgresql_version={old}`.",
        )


def _packages(request: Request, old: int) -> Iterator[Failure]:
    if packages := [name for name in request.extension_packages if name.startswith(f"postgresql-{old}-")]:
        yield Failure(
            "ExtensionPackagesOutdated",
            f"postgresql_extension_packages has {', '.join(packages)}, built for PostgreSQL {old}.",
            f"write {packages[0].replace(str(old), '{{ postgresql_version }}', 1)}.",
        )


def _directories(request: Request, nodes: Nodes) -> Iterator[Failure]:
    new = PurePosixPath(request.data_dir)
    for name, node in nodes.items():
        old = PurePosixPath(node["data_dir"])
        if new.is_relative_to(old) or old.is_relative_to(new):
            why = f"overlaps the present one, {old}"
        elif not new.is_relative_to(request.data_mount):
            why = f"is not on the data volume, {request.data_mount}"
        elif node["wanted_dir_is_taken"]:
            why = f"is not empty on {name}"
        else:
            continue
        yield Failure(
            "DataDirectoryRefused",
            f"the new data directory {new} {why}. pg_upgrade needs an empty directory on the same file"
            " system.",
            f"set postgresql_data_dir to one, such as {request.data_mount}/{request.version}/data.",
        )
        return


def _fallbacks(request: Request, nodes: Nodes, primary: str, old: int) -> Iterator[Failure]:
    if any(node["has_backups"] != request.backup for node in nodes.values()):
        yield Failure(
            "BackupsDiffer",
            f"primacy_backup is {str(request.backup).lower()}, but not on the nodes.",
            f"first run `primacy backup {'enable' if request.backup else 'disable'}"
            f" -e postgresql_version={old}`.",
        )
    standbys = sorted(name for name in set(request.members) - {primary} if not re.fullmatch(r"read\d+", name))
    if request.hold_back and request.hold_back not in standbys:
        yield Failure(
            "HoldBackRefused",
            f"upgrade_hold_back is '{request.hold_back}', which is not a standby.",
            f"the standbys are: {', '.join(standbys) or 'none'}.",
        )
    elif request.hold_back and len(standbys) == 1 and nodes[min(nodes)]["status"].get("mode") == "strict":
        yield Failure(
            "HoldBackRefused",
            f"{request.hold_back} is the only standby, and in strict mode no commit completes without one.",
            "add a node, or run `primacy config replication --mode quorum`.",
        )
    if not (request.backup or request.hold_back or request.without_backup):
        yield Failure(
            "NoFallback",
            "the cluster has no backups, and an upgrade cannot be undone once the new version has started.",
            "set primacy_backup and run `primacy backup enable` with the old"
            " postgresql_version, or keep a standby on the old version with -e upgrade_hold_back=NODE, or"
            " accept the risk with -e upgrade_without_backup=true.",
        )


def _upgraded(request: Request, nodes: Nodes, held: str) -> Iterator[Failure]:
    if any(node["version"] != request.version for name, node in nodes.items() if name != held):
        yield Failure(
            "NodesDiffer",
            f"the nodes run {_versions(nodes)}.",
            "see `journalctl -u failover-upgrade -u failover-agent` on those with the old version, or"
            " replace them.",
        )
    elif held and any(node["plan"].get("goes_back") for node in nodes.values()):
        yield Failure(
            "GoingBack",
            "an earlier run began to go back to the old version.",
            f"complete it, with the old postgresql_version and -e upgrade_go_back={request.cluster}.",
        )
    elif others := {n["data_dir"] for name, n in nodes.items() if name != held} - {request.data_dir}:
        yield Failure(
            "DataDirectoryRefused",
            f"postgresql_data_dir is {request.data_dir}, but PostgreSQL {request.version} runs in"
            f" {min(others)}.",
            "use that value; only an upgrade changes the directory.",
        )
    elif request.join and request.join != held and (held or request.join not in nodes):
        yield Failure(
            "JoinRefused", f"upgrade_join is '{request.join}', but {held or 'no node'} is held back."
        )
    elif request.remove_old and held and not request.join:
        yield Failure(
            "StandbyHeldBack",
            f"{held} still needs the old version.",
            f"to give up this fallback, add -e upgrade_join={held}.",
        )


def _going_back(request: Request, nodes: Nodes, held: str) -> Iterator[Failure]:
    yield from _missing(request, nodes)
    if request.go_back != request.cluster:
        yield Failure(
            "NotConfirmed",
            f"upgrade_go_back is '{request.go_back}', but the cluster is '{request.cluster}'.",
            "pass the cluster's name to confirm that every write since the upgrade is lost.",
        )
    elif not held:
        yield Failure(
            "NoFallback",
            f"no standby is held back; the nodes run {_versions(nodes)}.",
            "restore a backup from before the upgrade into a new cluster with"
            " `primacy restore --to TIME --into inventory/NEW`.",
        )
    elif (request.version, request.data_dir) != (nodes[held]["version"], nodes[held]["data_dir"]):
        yield Failure(
            "InventoryDiffers",
            f"{held} has PostgreSQL {nodes[held]['version']} in {nodes[held]['data_dir']}, but the inventory"
            f" has {request.version} in {request.data_dir}.",
            "first set postgresql_version and the settings that you changed with it back.",
        )


def _missing(request: Request, nodes: Nodes) -> Iterator[Failure]:
    if missing := sorted(set(request.members) - set(nodes)):
        yield Failure(
            "NodesMissing",
            f"{', '.join(missing)} would miss the change of version.",
            "start these instances in EC2, and do not use --limit.",
        )


def _versions(nodes: Nodes) -> str:
    return ", ".join(f"{node['version']} ({name})" for name, node in sorted(nodes.items()))
