"""Frozen regions: cold copies of a lab's disks, API state and S3, from which any number of labs can start.

A frozen region is complete or absent: it is renamed into place once everything is on disk, and never changes.
Its root disks are overlays on one build of the host image and its state is pickled moto objects, so it starts
only with that image and with the lab and moto versions that saved it.

Simulated:
- [assumed (AWS has no equivalent)] in a copy of a frozen region, every instance that was running boots with
  the same ID, addresses and volumes; the only fault that is saved is a full disk
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import importlib.metadata
import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from ec2_lab.errors import CommandFailed, FrozenRegionExists, FrozenRegionOutdated, NoSuchFrozenRegion
from ec2_lab.model import LabPaths

MANIFEST = "frozen.json"
PACKAGE = Path(__file__).parent


@dataclass(frozen=True, slots=True)
class Manifest:
    """The image and versions that a frozen region depends on."""

    image: str  # the root directory of the host image
    image_built_ns: int
    debian: int
    lab_version: str
    frozen_at: float

    def why_outdated(self) -> str:
        """Return why a lab cannot start from this region, or an empty string if it can."""
        if self.image_built_ns != _built_ns(Path(self.image)):
            return f"its host image {self.image} was removed or rebuilt"
        if self.lab_version != lab_version():
            return "another version of ec2-lab or moto saved it"
        return ""


def lab_version() -> str:
    """Return a hash of the code that writes and reads the saved state."""
    digest = hashlib.sha256(importlib.metadata.version("moto").encode())
    for source in sorted(PACKAGE.rglob("*.py")):
        digest.update(source.read_bytes())
    return digest.hexdigest()[:16]


def _built_ns(image_root: Path) -> int:
    """Return the image's build time, or 0 if it is missing. Rebuilds may contain different packages."""
    try:
        return (image_root / "etc/.updated").stat().st_mtime_ns
    except FileNotFoundError:
        return 0


class FrozenRegions:
    """The frozen regions of this machine, by name."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def names(self) -> list[str]:
        return sorted(file.parent.name for file in self.directory.glob(f"[!.]*/{MANIFEST}"))

    def manifest(self, name: str) -> Manifest:
        """Read the region's manifest. Raises NoSuchFrozenRegion."""
        try:
            return Manifest(**json.loads((self.directory / name / MANIFEST).read_text()))
        except FileNotFoundError:
            raise NoSuchFrozenRegion(
                f"no frozen region is called {name}",
                hint=f"frozen regions: {', '.join(self.names()) or 'none'}; `ec2-lab freeze NAME` saves one",
            ) from None

    def last_used(self, name: str) -> float:
        """Return the Unix time at which the region was saved or last copied."""
        return (self.directory / name / MANIFEST).stat().st_mtime

    def size_bytes(self, name: str) -> int:
        return sum(file.lstat().st_blocks * 512 for file in (self.directory / name).rglob("*"))

    def refuse_existing(self, name: str) -> None:
        if name in self.names():
            raise FrozenRegionExists(
                f"a frozen region called {name} already exists",
                hint=f"choose another name, or delete it first: ec2-lab frozen delete {name}",
            )

    def save(self, name: str, paths: LabPaths, image_root: Path, debian: int) -> None:
        """Copy a lab's disks. Its hosts must be off, and its state saved next to the disks."""
        manifest = Manifest(str(image_root), _built_ns(image_root), debian, lab_version(), time.time())
        with self._locked(fcntl.LOCK_EX):
            self.refuse_existing(name)
            for unfinished in self.directory.glob(".unfinished-*"):  # left by a killed process
                shutil.rmtree(unfinished)
            with tempfile.TemporaryDirectory(prefix=".unfinished-", dir=self.directory) as work:
                copy = Path(work) / name
                _copy(paths.disks, copy)
                (copy / MANIFEST).write_text(json.dumps(asdict(manifest)))
                _sync(copy)
                copy.rename(self.directory / name)

    def copy_to(self, name: str, paths: LabPaths) -> Manifest:
        """Copy a frozen region's disks to a lab that has none. Raises FrozenRegionOutdated."""
        with self._locked(fcntl.LOCK_SH):
            manifest = self.manifest(name)
            if why := manifest.why_outdated():
                raise FrozenRegionOutdated(
                    f"the frozen region {name} cannot start: {why}",
                    hint=f"rebuild the region; `ec2-lab frozen delete {name}` frees the name",
                )
            paths.disks.parent.mkdir(parents=True, exist_ok=True)
            _copy(self.directory / name, paths.disks)
            (paths.disks / MANIFEST).unlink()
            os.utime(self.directory / name / MANIFEST)
            return manifest

    def delete(self, name: str) -> None:
        """Delete the region. Labs started from it have their own copies and keep running."""
        with self._locked(fcntl.LOCK_EX):
            self.manifest(name)
            with tempfile.TemporaryDirectory(prefix=".unfinished-", dir=self.directory) as work:
                (self.directory / name).rename(Path(work) / name)

    @contextlib.contextmanager
    def _locked(self, how: int) -> Iterator[None]:
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)  # the disks hold the cluster's secrets
        with (self.directory / ".lock").open("w") as lock:
            fcntl.flock(lock, how)
            yield


def _copy(source: Path, target: Path) -> None:
    _run("cp", "--archive", "--sparse=always", "--no-target-directory", "--", str(source), str(target))


def _sync(directory: Path) -> None:
    _run("sync", "--file-system", "--", str(directory))


def _run(*argv: str) -> None:
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        raise CommandFailed(
            f"{argv[0]} exited with {done.returncode}: {done.stderr.strip()[-400:]}",
            hint="is the disk full? `ec2-lab frozen list` shows the size of each frozen region",
        )
