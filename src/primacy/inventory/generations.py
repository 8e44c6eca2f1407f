"""The versions and states that rule out a second generation of nodes. Its features are in `cells`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

IN_DEBIAN = {"11": 13, "12": 15, "13": 17}  # the PostgreSQL of each release


def problems(request: Mapping[str, Any]) -> list[str]:
    """Return one message per refusal. playbooks/internal/generation_check.yml lists the keys of `request`."""
    found = (*_versions(request), *_nodes(request))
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
            "set it, then run playbooks/site.yml and playbooks/update.yml to restart the nodes.",
        )


def _nodes(request: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if not request["discovered"]:
        yield "the inventory does not look up its nodes in EC2", "use playbooks/upgrade_postgresql.yml."
        return
    for node in request["surplus"]:
        yield f"{node} is beyond primacy_node_count", "run playbooks/shrink.yml."
    for node in request["stopped"]:
        yield f"{node} is stopped", "start it in EC2."
    folders = {path if path.is_dir() else path.parent for path in map(Path, request["sources"])}
    own = {path.name.split(".")[0]: path for folder in folders for path in folder.glob("host_vars/*")}
    for node in request["nodes"]:
        if node in own and (numbered := re.fullmatch(r"db(\d+)", node)):
            successor = f"db{request['number'] * 100 + int(numbered[1]) % 100}"
            if successor not in own:
                copy = own[node].with_name(own[node].name.replace(node, successor, 1))
                yield (
                    f"{own[node]} would not apply to {successor}, which replaces {node}",
                    f"copy it to {copy}, or create that empty.",
                )
