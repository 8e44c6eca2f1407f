"""The versions and states that rule out a second generation of nodes. Its features are in `cells`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from .derived import successor

IN_DEBIAN = {"11": 13, "12": 15, "13": 17}  # the PostgreSQL of each release
CERTIFIED_MAX = 20  # nodes whose certificates fit into one secret of Secrets Manager, with all features


def problems(request: Mapping[str, Any]) -> list[str]:
    """Return one message per refusal. playbooks/internal/generation_check.yml lists the keys of `request`."""
    found = (*_versions(request), *_archive(request), *_secret(request), *_nodes(request))
    return [f"{what}. HINT: {remedy}" for what, remedy in found]


def _versions(request: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    version, current = request["version"], request["current_version"]
    debian = re.match(r"debian-(\d+)-", request["image"])
    if version < current:
        yield f"PostgreSQL {version} is older than the cluster's, {current}", f"choose {current} or later."
    elif not request["pgdg"] and debian and IN_DEBIAN.get(debian[1], version) != version:
        yield (
            f"the new nodes would run Debian {debian[1]}, which has no PostgreSQL {version}",
            "set primacy_pgdg: true, or choose another release with provision_image_name.",
        )
    if request["wal_level"] != "logical":
        yield (
            f"postgresql_wal_level is {request['wal_level']}; expected logical",
            "set it, then run `primacy apply` and `primacy restart --pending` to restart the nodes.",
        )


def _archive(request: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    for name, command in request["wal_commands"].items():
        if command and command == request["next_wal_commands"][name]:
            yield (
                f"{name} is the same for both generations, whose WAL files have the same names",
                "put primacy_generation into the archive's location (docs/how-to/upgrade-postgresql.md).",
            )


def _secret(request: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if not (directory := request["working_copy"]):
        return
    certified = {path.stem for path in Path(directory).expanduser().glob("nodes/*.crt")}
    count = len(certified | {successor(node, request["number"]) for node in request["nodes"]})
    if count > CERTIFIED_MAX:
        yield (
            f"the cluster's secret would hold the certificates of {count} nodes, and fits {CERTIFIED_MAX}",
            f"delete those of hosts that no longer exist from {directory}, or lower the maximum of"
            " primacy_replicas and run `primacy shrink` first.",
        )


def _nodes(request: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if not request["discovered"]:
        yield "the inventory does not look up its nodes in EC2", "use `primacy upgrade`."
        return
    for node in request["surplus"]:
        yield f"{node} is no longer in the inventory", "run `primacy shrink`."
    for node in request["stopped"]:
        yield f"{node} is stopped", "start it in EC2."
    folders = {path if path.is_dir() else path.parent for path in map(Path, request["sources"])}
    own = {path.name.split(".")[0]: path for folder in folders for path in folder.glob("host_vars/*")}
    for node in request["nodes"]:
        if node in own and (new := successor(node, request["number"])) not in own:
            copy = own[node].with_name(own[node].name.replace(node, new, 1))
            yield (
                f"{own[node]} would not apply to {new}, which replaces {node}",
                f"copy it to {copy}, or create that empty.",
            )
