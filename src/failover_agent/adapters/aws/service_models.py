"""Trims botocore's service models to the calls that the agent makes.

botocore describes over 700 EC2 calls, and every agent would keep them all in memory. The directory `data`
holds the same models, reduced to the actions in `iam`. After updating botocore or adding a permission, run:

    python -m failover_agent.adapters.aws.service_models
"""

from __future__ import annotations

import functools
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from botocore.loaders import Loader

from failover_agent.adapters.aws.iam import ACTIONS

DATA = Path(__file__).with_name("data")
SERVICES = ("cloudwatch", "dynamodb", "ec2", "logs", "route53", "sns")
KIND = "service-2"
ENDPOINTS = "endpoints"

Plain = dict[str, Any]


class _OfOurServices(Loader):
    def list_available_services(self, type_name: str) -> list[str]:  # noqa: ARG002  # they have every type
        """Skip botocore's search of 400 directories, during which a restarted agent's lease would run out."""
        return list(SERVICES)


def loader(service: str) -> Loader:
    """Return a loader that searches `data` first. botocore still prefers a later API version of its own."""
    return _kept(_OfOurServices if service in SERVICES else Loader)


@functools.cache
def _kept(kind: type[Loader]) -> Loader:
    """Return one loader for all clients, because it caches what it has read."""
    return kind(extra_search_paths=[str(DATA)])


def shortened(service: str) -> tuple[str, Plain]:
    """Return the API version and the model of a service, reduced to the actions in `iam`."""
    own = Loader()
    version = own.determine_latest_version(service, KIND)
    whole = own.load_service_model(service, KIND, version)
    calls = {action.partition(":")[2] for action in ACTIONS if action.startswith(f"{service}:")}
    operations = {name: _told(call) for name, call in whole["operations"].items() if name in calls}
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


def _collect(part: Any, known: Plain, found: Plain) -> None:
    for name in _shapes_of(part):
        if name not in found:
            found[name] = _told(known[name])
            _collect(found[name], known, found)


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


def _told(part: Any) -> Any:
    """Strip the documentation from a part of the model."""
    if isinstance(part, dict):
        return {key: _told(value) for key, value in part.items() if key != "documentation"}
    return [_told(value) for value in part] if isinstance(part, list) else part


def main() -> None:
    _write(DATA / f"{ENDPOINTS}.json", endpoints())
    for service in SERVICES:
        version, model = shortened(service)
        _write(DATA / service / version / f"{KIND}.json", model)


def _write(path: Path, plain: Plain) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(plain, separators=(",", ":")) + "\n")


if __name__ == "__main__":
    main()
