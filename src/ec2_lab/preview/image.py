"""The default host image, with a stand-in for PostgreSQL's repository that has the newest version.

Simulated:
- [assumed (really: built for the hosts' release)] PostgreSQL's apt repository has PostgreSQL 19, its libpq
  and pgaudit, and pgBackRest 2.60. They are those of Debian's experimental and testing suites, and the server
  and pgBackRest bring their own C library and ICU
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
from pathlib import Path

from ec2_lab.image import builder, pgdg, recipe
from ec2_lab.image.programs import run
from ec2_lab.model import LabPaths
from ec2_lab.preview import POSTGRES as POSTGRES
from ec2_lab.preview import packages

RELEASE = recipe.RELEASES[recipe.DEBIAN]
VERSIONS = (*RELEASE.postgres, POSTGRES)  # those that its hosts can install


def folder() -> Path:
    """Return where the image is, or will be. The name changes with the default image and with this code."""
    digest = hashlib.sha256(recipe.content_hash().encode())
    for source in sorted(Path(__file__).parent.glob("*.py")):
        digest.update(source.read_bytes())
    return LabPaths("any").images / digest.hexdigest()[:16]


def build(progress: builder.Progress) -> Path:
    """Return the image's root, building it the first time. Raises MachineMissing, CommandFailed."""
    default, finished = builder.build(progress), folder()
    with (finished.parent / ".preview.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not finished.is_dir():
            progress(f"packing Debian's PostgreSQL {POSTGRES} from {packages.EXPERIMENTAL}")
            _build_into(finished, default)
        os.utime(finished)
    return finished / "rootfs"


def _build_into(finished: Path, default: Path) -> None:
    work = finished.with_suffix(".partial")
    shutil.rmtree(work, ignore_errors=True)
    own = work / "debs"
    own.mkdir(parents=True)
    packages.pack(own)

    # Files are only added, so the two images can share theirs.
    run(["cp", "--archive", "--link", str(default), str(work)], hint="is there room in /var/lib/ec2-lab?")
    pgdg.write(work / "rootfs", RELEASE, list(own.glob("*.deb")))
    own.rmdir()
    work.chmod(0o755)
    work.rename(finished)
