"""Cache built clusters as frozen regions, and start copies of them until their inputs change."""

from __future__ import annotations

import contextlib
import hashlib
import os
import time
from pathlib import Path

from ec2_lab import frozen
from ec2_lab.errors import NoSuchFrozenRegion
from ec2_lab.image import recipe
from ec2_lab.model import LabPaths
from rehearsal.cluster import ROOT, Cluster, ClusterSpec
from rehearsal.errors import BuildFailed

# Everything that site.yml reads. README.md and LICENSE are in the wheel, so they affect the release name.
INPUTS = (
    "LICENSE",
    "README.md",
    "ansible.cfg",
    "inventory/lab",
    "inventory/lab-partner",
    "playbooks",
    "plugins",
    "pyproject.toml",
    "requirements-node.lock",
    "requirements.lock",
    "roles",
    "src/failover_agent",
    "src/primacy",
    "tools/ansible_speedups",
)
PREFIX = "run-"  # only regions with this prefix are ever deleted
MAX_AGE_S = 24 * 3600  # an older copy would start with an overdue backup
KEPT = 4
REGIONS = frozen.FrozenRegions(LabPaths("any").frozen)


def name_of(spec: ClusterSpec, root: Path = ROOT) -> str:
    """Return the name of the frozen region that this checkout would build for `spec`."""
    image = recipe.content_hash(spec.postgres or recipe.POSTGRES, spec.pgdg)
    sped_up = not spec.plain_ansible and "ANSIBLE_ACTION_PLUGINS" in os.environ
    digest = hashlib.sha256(f"{spec.extra_vars()} {sped_up} {image} {frozen.lab_version()}".encode())
    for path in sorted(path for name in INPUTS for path in (root / name, *(root / name).rglob("*"))):
        if path.is_file() and "__pycache__" not in path.parts:
            executable = path.stat().st_mode & 0o100
            digest.update(f"{path.relative_to(root)}\0{executable}\0".encode() + path.read_bytes() + b"\0")
    return f"{PREFIX}{spec.nodes}-{spec.stack}-{digest.hexdigest()[:12]}"


def is_usable(name: str) -> bool:
    try:
        manifest = REGIONS.manifest(name)
    except NoSuchFrozenRegion:
        return False
    return not manifest.why_outdated() and time.time() - manifest.frozen_at < MAX_AGE_S


def freeze(cluster: Cluster, spec: ClusterSpec, name: str) -> bool:
    """Save a healthy cluster as `name` and remove its lab.

    Returns False and leaves it running if the checkout changed during the build or the name is taken.
    """
    if name_of(spec) != name or is_usable(name):
        return False
    _make_room()
    cluster.wait_until_healthy(spec.nodes)
    try:
        cluster.lab.call("freeze", name, timeout_s=600)
    except BuildFailed:
        if not is_usable(name):
            raise
        return False  # another process was quicker
    return True


def _make_room() -> None:
    """Delete our unusable regions, and all but the most recently used ones."""
    with contextlib.suppress(NoSuchFrozenRegion, FileNotFoundError):  # another process does the same
        ours = sorted((n for n in REGIONS.names() if n.startswith(PREFIX)), key=REGIONS.last_used)
        kept = [name for name in ours if is_usable(name)][-(KEPT - 1) :]
        for name in set(ours) - set(kept):
            REGIONS.delete(name)


def thaw(cluster: Cluster, spec: ClusterSpec, name: str) -> None:
    """Start the cluster's lab as a copy of `name`, and wait until the cluster is healthy."""
    cluster.lab.call("up", "--from", name, timeout_s=600)
    cluster.wait_until_healthy(spec.nodes)
