"""Downloads Debian's packages of the newest PostgreSQL, and makes them run on an older release.

They need the C library of Debian's next release. So each program gets a private copy of its libraries, and
patchelf points it there.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from ec2_lab.errors import MachineMissing
from ec2_lab.image import debs, mirror, recipe
from ec2_lab.image.programs import run
from ec2_lab.preview import POSTGRES

TESTING, EXPERIMENTAL = "forky", "experimental"
SERVER, CLIENT = recipe.servers([POSTGRES])
FROM_EXPERIMENTAL = (SERVER, CLIENT, "libpq5", f"postgresql-{POSTGRES}-pgaudit")
HEADERS = recipe.headers(POSTGRES)
PGBACKREST = "pgbackrest"  # Debian 13's cannot read this version
LIBRARIES = "usr/lib/x86_64-linux-gnu"
LOADER = "ld-linux-x86-64.so.2"
HINT = f"does this machine's Debian mirror have {SERVER} in {EXPERIMENTAL}, and its libraries in {TESTING}?"


def pack(folder: Path) -> None:
    """Put the packages for hosts of Debian 13 into `folder`. Raises MachineMissing, CommandFailed."""
    with tempfile.TemporaryDirectory() as scratch:
        work = Path(scratch)
        libraries = _download(work)
        for name in (*FROM_EXPERIMENTAL, HEADERS, PGBACKREST):
            if name not in (SERVER, PGBACKREST):
                shutil.copy(_deb(work, name), folder)
                continue
            tree = work / name
            run(["dpkg-deb", "--raw-extract", str(_deb(work, name)), str(tree)], hint=HINT)
            _bundle(tree, libraries, f"usr/lib/{name}-libraries", root=Path("/"))
            _drop_library_dependencies(tree / "DEBIAN/control")
            (tree / "DEBIAN/md5sums").unlink()
            run(["dpkg-deb", "-Zzstd", "-z1", "--build", str(tree), str(folder)], hint=debs.HINT)


def unpack(root: Path) -> None:
    """Unpack PostgreSQL and pgBackRest below `root`, to run from there. Raises as `pack` does."""
    with tempfile.TemporaryDirectory() as scratch:
        work = Path(scratch)
        libraries = _download(work)
        for name in (*FROM_EXPERIMENTAL, HEADERS, PGBACKREST):
            run(["dpkg-deb", "--extract", str(_deb(work, name)), str(root)], hint=HINT)
        _bundle(root, libraries, "usr/lib/libraries", root)


def _download(work: Path) -> Path:
    """Download the packages with all that they depend on, and return the directory of their libraries."""
    if shutil.which("patchelf") is None:
        raise MachineMissing(f"PostgreSQL {POSTGRES} needs patchelf", hint="apt-get install patchelf")

    known = mirror.debian_sources(replace(recipe.RELEASES[recipe.DEBIAN], codename=TESTING))
    testing = next(line for line in known if line.split()[3] == TESTING)
    experimental = testing.replace(f" {TESTING} ", f" {EXPERIMENTAL} ")
    (work / "sources.list").write_text(f"{testing}\n{experimental}\n")
    pin = f"Package: {' '.join(FROM_EXPERIMENTAL)}\nPin: release a={EXPERIMENTAL}\nPin-Priority: 990\n"
    (work / "preferences").write_text(pin)
    for folder in ("lists/partial", "archives/partial"):
        (work / folder).mkdir(parents=True)
    options = {
        "Dir::Etc::SourceList": work / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::Etc::Preferences": work / "preferences",
        "Dir::State::Lists": work / "lists",
        "Dir::State::status": os.devnull,
        "Dir::Cache": work,
        "Acquire::Languages": "none",
        "Acquire::Retries": 3,
        "APT::Sandbox::User": "root",
        "Debug::NoLocking": "true",
    }
    apt = ["apt-get", *(f"-o{key}={value}" for key, value in options.items())]
    wanted = (*FROM_EXPERIMENTAL, PGBACKREST)
    run([*apt, "update"], hint=HINT)
    run([*apt, "install", "--yes", "--download-only", "--no-install-recommends", *wanted], hint=HINT)
    run(["env", f"--chdir={work}/archives", *apt, "download", f"{HEADERS}/{EXPERIMENTAL}"], hint=HINT)

    for deb in (work / "archives").glob("*.deb"):
        if _is_library(deb.name):
            run(["dpkg-deb", "--extract", str(deb), str(work / "libraries")], hint=HINT)
    return work / "libraries" / LIBRARIES


def _deb(work: Path, name: str) -> Path:
    return next((work / "archives").glob(f"{name}_*.deb"))


def _is_library(package: str) -> bool:
    return package.startswith(("lib", "zlib"))


def _bundle(tree: Path, libraries: Path, place: str, root: Path) -> None:
    """Copy what the files below `tree` load to `place` in it. `root` is where the tree will be installed."""
    binaries = list(_binaries(tree))
    (tree / place).mkdir(parents=True)
    needed = {libraries / LOADER}
    for binary in binaries:
        listed = run(
            [str(libraries / LOADER), "--library-path", str(libraries), "--list", str(binary)], hint=HINT
        )
        needed |= {Path(word) for word in listed.split() if word.startswith(str(libraries))}
    for library in needed:
        shutil.copy(library, tree / place)

    # Unlike RUNPATH, a program's RPATH also applies to its libraries and to the modules that it loads.
    private = [
        "--set-interpreter",
        str(root / place / LOADER),
        "--force-rpath",
        "--set-rpath",
        str(root / place),
    ]
    for program in (binary for binary in binaries if binary.parent.name == "bin"):
        run(["patchelf", *private, str(program)], hint=HINT)


def _binaries(tree: Path) -> Iterator[Path]:
    for path in tree.rglob("*"):
        if path.is_file() and not path.is_symlink():
            with path.open("rb") as file:
                if file.read(4) == b"\x7fELF":
                    yield path


def _drop_library_dependencies(control: Path) -> None:
    (fields,) = debs.stanzas(control).values()
    others = [one for one in fields["Depends"].split(", ") if not _is_library(one)]
    control.write_text(control.read_text().replace(fields["Depends"], ", ".join(others)))
