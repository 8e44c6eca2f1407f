"""What decides the content of the image, and the hash over all of it."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Release:
    """A Debian release that hosts can run."""

    debian: int
    codename: str
    python: str  # the wheels must fit it
    postgres: tuple[int, ...]
    # Older releases whose PostgreSQL runs on this one too, as packages of postgresql.org do on a real host.
    also_from: tuple[str, ...] = ()


RELEASES = {
    release.debian: release
    for release in (
        Release(12, "bookworm", "3.11", (13, 15), also_from=("bullseye",)),
        Release(13, "trixie", "3.13", (17,)),
    )
}
DEBIAN = 13  # unless told
# Of no release above: conda_forge.py packs it for hosts of DEBIAN. conda-forge's 14 finds no IP address in a
# certificate, and its 16 lacks lz4: neither is what people install.
CONDA_FORGE = (18,)
DEBIAN_OF = {version: release.debian for release in RELEASES.values() for version in release.postgres}
DEBIAN_OF |= dict.fromkeys(CONDA_FORGE, DEBIAN)
POSTGRES = 17  # unless told
# The minor version that hosts install; `ec2-lab publish-updates` offers conda-forge's newest.
FIRST_MINOR = {18: "18.1"}
# What hosts of DEBIAN can install from the stand-in for PostgreSQL's own repository (pgdg.py).
PGDG = (15, 17, 18)
EXTENSIONS = ("pgaudit", "cron", "pgvector")  # as Debian names their packages
APT_FOLDER = "srv/mirror/apt"
PGDG_FOLDER = "srv/mirror/pgdg"
NEWER_FOLDER = "newer"  # next to the image's root, where no host sees it
# Wheels built for these run on the glibc of every release (2.36 and newer); newest first, as pip ranks them.
PLATFORMS = (
    "manylinux_2_34_x86_64",
    "manylinux_2_28_x86_64",
    "manylinux_2_17_x86_64",
    "manylinux2014_x86_64",
)
# Beside the locked ones: what building and installing our own package into a venv needs.
EXTRA_WHEELS = ("pip", "setuptools>=77", "wheel")

HERE = Path(__file__).parent
FILES = HERE / "files"
NODE_LOCK = HERE.parent / "requirements-node.lock"


def packages(name: str) -> list[str]:
    """The package list `name`, without comments."""
    lines = (HERE / "packages" / f"{name}.txt").read_text().splitlines()
    return [line.strip() for line in lines if line.strip() and not line.startswith("#")]


def release_of(postgres: int, pgdg: bool = False) -> Release:
    """The release of the image for this PostgreSQL version, or of the one with PostgreSQL's repository."""
    if not pgdg:
        return RELEASES[DEBIAN_OF[postgres]]
    older = {RELEASES[DEBIAN_OF[version]].codename for version in PGDG if DEBIAN_OF[version] != DEBIAN}
    return replace(RELEASES[DEBIAN], also_from=tuple(sorted(older)))


def servers(versions: Iterable[int]) -> list[str]:
    return [f"postgresql-{part}{version}" for version in versions for part in ("", "client-")]


def headers(version: int) -> str:
    """The package that hosts only unpack, so the mirror lacks the compilers that it depends on."""
    return f"postgresql-server-dev-{version}"


def extensions(version: int) -> list[str]:
    return [f"postgresql-{version}-{name}" for name in EXTENSIONS]


def postgis(version: int) -> str:
    return f"postgresql-{version}-postgis-3"


def mirrored(release: Release) -> list[str]:
    """What the hosts' stand-in for a Debian mirror holds, beside what these packages depend on."""
    pacemaker = packages("pacemaker") if release.debian >= 13 else []
    newest = max(release.postgres)
    added = extensions(newest) if release.debian >= 13 else [f"postgresql-{newest}-pgaudit"]
    return [*packages("mirror"), *pacemaker, *servers(release.postgres), *added]


def indexes(image_root: Path) -> list[tuple[Path, Path]]:
    """The image's repositories, each with its list of packages. A later one has the newer versions."""
    folders = (image_root / APT_FOLDER, image_root / PGDG_FOLDER, image_root.parent / NEWER_FOLDER)
    return [(folder, index) for folder in folders for index in folder.rglob("Packages")]


def content_hash(postgres: int = POSTGRES, pgdg: bool = False) -> str:
    """Changes whenever something that decides the image changes; updates of its packages do not count."""
    packed = "pgdg" if pgdg else str(postgres) if postgres in CONDA_FORGE else ""
    digest = hashlib.sha256(f"{release_of(postgres, pgdg).codename}{packed}".encode())
    sources = (p for p in HERE.rglob("*") if p.is_file() and "__pycache__" not in p.parts)
    for path in sorted([*sources, NODE_LOCK]):
        digest.update(f"{path.name}\0{path.stat().st_mode & 0o111:o}\0".encode() + path.read_bytes() + b"\0")
    return digest.hexdigest()[:16]
