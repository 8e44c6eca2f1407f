"""Trims botocore's service models to the calls in `node_policy`, for the agent's AWS clients.

After updating botocore or adding a permission, run `python -m manual.service_models`.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from botocore.loaders import Loader

from failover_agent.adapters.aws.service_models import DATA, SERVICES
from manual.node_policy import ACTIONS

KIND = "service-2"
ENDPOINTS = "endpoints"

Plain = dict[str, Any]


def shortened(service: str) -> tuple[str, Plain]:
    """Return the API version and the model of a service, reduced to the actions in the policy."""
    own = Loader()
    version = own.determine_latest_version(service, KIND)
    whole = own.load_service_model(service, KIND, version)
    calls = {action.partition(":")[2] for action in ACTIONS if action.startswith(f"{service}:")}
    operations = {name: _without_docs(call) for name, call in whole["operations"].items() if name in calls}
    shapes: Plain = {}
    for call in operations.values():
        _collect(call, whole["shapes"], shapes)
    kept = {key: whole[key] for key in ("version", "metadata")}
    return version, {**kept, "operations": operations, "shapes": dict(sorted(shapes.items()))}


def endpoints() -> Plain:
    """Return botocore's endpoint data, reduced from over 300 services to SERVICES."""
    whole = Loader().load_data(ENDPOINTS)
    ours = ["monitoring" if name == "cloudwatch" else name for name in SERVICES]  # as in the host names
    partitions = [
        part | {"services": {name: part["services"][name] for name in ours if name in part["services"]}}
        for part in whole["partitions"]
    ]
    return {**whole, "partitions": partitions}


def _collect(part: Any, shapes: Plain, found: Plain) -> None:
    for name in _shapes_of(part):
        if name not in found:
            found[name] = _without_docs(shapes[name])
            _collect(found[name], shapes, found)


def _shapes_of(part: Any) -> Iterator[str]:
    """Yield the names of the shapes that a part of the model refers to."""
    if isinstance(part, dict):
        if isinstance(part.get("shape"), str):
            yield part["shape"]
        for value in part.values():
            yield from _shapes_of(value)
    elif isinstance(part, list):
        for value in part:
            yield from _shapes_of(value)


def _without_docs(part: Any) -> Any:
    """Strip the documentation from a part of the model."""
    if isinstance(part, dict):
        return {key: _without_docs(value) for key, value in part.items() if key != "documentation"}
    return [_without_docs(value) for value in part] if isinstance(part, list) else part


def main() -> None:
    (DATA / "actions.txt").write_text("".join(f"{action}\n" for action in sorted(ACTIONS)))
    _write(DATA / f"{ENDPOINTS}.json", endpoints())
    for service in SERVICES:
        version, model = shortened(service)
        _write(DATA / service / version / f"{KIND}.json", model)


def _write(path: Path, plain: Plain) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(plain, separators=(",", ":")) + "\n")


if __name__ == "__main__":
    main()
