"""PostgreSQL versions that no Debian release of ours has, from conda-forge, as Debian packages.

They lie where Debian's do, so roles and agent notice no difference.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from ec2_lab.errors import MachineMissing
from ec2_lab.image import recipe
from ec2_lab.image.programs import run

PREFIX = "usr/lib/postgresql/{}"
UNUSED = ("conda-meta", "include", "man", "share/doc", "share/man", "share/locale", "share/terminfo")
CONTROL = """\
Package: {name}
Version: {version}
Architecture: amd64
Maintainer: conda-forge <https://conda-forge.org>
Depends: {needs}
Description: PostgreSQL {major} as conda-forge builds it
"""
# Built without systemd's notifications: the unit is ready when the server was seen to take sessions. A
# generator adds the drop-in, so that it applies only while the unit runs this version.
GENERATOR = "usr/lib/systemd/system-generators/conda-forge-postgresql-{}"
READY = """\
#!/bin/sh
unit=primacy-postgresql.service
grep -qs '^ExecStart=.*/{place}/bin/postgres ' /etc/systemd/system/$unit || exit 0
mkdir -p "$1/$unit.d"
cat >"$1/$unit.d/conda-forge.conf" <<'END'
[Service]
Type=exec
ExecStartPost=/bin/sh -c 'until /{place}/bin/pg_isready -q -h /run/postgresql; \\
    do kill -0 $$MAINPID || exit 1; sleep 0.1; done'
END
"""


def pack(wanted: str, work: Path, debs: Path, client_needs: str = "") -> None:
    """Put `postgresql-MAJOR`, its headers, and its client's package, which is empty, into `debs`.

    `wanted` is a minor version, or a major one for its newest.
    Raises MachineMissing where there is no micromamba, CommandFailed where it refuses.
    """
    major = int(wanted.partition(".")[0])
    if shutil.which("micromamba") is None:
        raise MachineMissing(
            f"PostgreSQL {major} comes from conda-forge, and this machine has no micromamba",
            hint="install micromamba (https://mamba.readthedocs.io), or take 13, 15 or 17",
        )
    place = PREFIX.format(major)
    server, client = work / f"postgresql-{major}", work / f"postgresql-client-{major}"
    _install(server / place, place, f"postgresql={wanted}")
    version = run([str(server / place / "bin/postgres"), "--version"], hint="build again").split()[-1]
    headers = work / recipe.headers(major)
    copy_headers(server / place, headers / f"usr/include/postgresql/{major}/server")
    for name in UNUSED:
        shutil.rmtree(server / place / name, ignore_errors=True)
    generator = server / GENERATOR.format(major)
    generator.parent.mkdir(parents=True)
    generator.write_text(READY.format(place=place))
    generator.chmod(0o755)
    debs.mkdir(exist_ok=True)
    _build(server, debs, major, version, needs=f"postgresql-common, {client.name}")
    _build(headers, debs, major, version, needs=client.name)
    _build(
        client,
        debs,
        major,
        version,
        needs=", ".join(filter(None, ("postgresql-client-common", client_needs))),
    )


def copy_headers(prefix: Path, target: Path) -> Path:
    """Copy the server's headers, and add the one that only conda-forge's old C library has."""
    shutil.copytree(prefix / "include/server", target)
    (target / "xlocale.h").write_text("#include <locale.h>\n")
    return target


def pack_postgis(minor: str, work: Path, debs: Path) -> None:
    """Put `postgresql-MAJOR-postgis-3` into `debs`: the extension postgis, and the libraries it loads."""
    major = int(minor.partition(".")[0])
    place, prefix, root = PREFIX.format(major), work / "postgis", work / recipe.postgis(major)
    _install(prefix, place, f"postgresql={minor}", "postgis")
    module = prefix / "lib/postgis-3.so"
    loaded = (Path(word) for word in run(["ldd", str(module)], hint="build again").split())
    shared = (*prefix.glob("share/extension/postgis[.-]*"), prefix / "share/proj/proj.db")
    for file in (module, *(path for path in loaded if path.is_relative_to(prefix)), *shared):
        copy = root / place / file.relative_to(prefix)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, copy, follow_symlinks=file not in shared)
    version = next(prefix.glob("conda-meta/postgis-*")).name.split("-")[1]
    server = f"postgresql-{major}"  # it has some of these libraries too
    _build(root, debs, major, version, needs=f"{server}\nReplaces: {server}")
    shutil.rmtree(prefix)


def _install(prefix: Path, place: str, *packages: str) -> None:
    argv = ["micromamba", "create", "--yes", "--quiet", "--relocate-prefix", f"/{place}", "-c", "conda-forge"]
    run([*argv, "--prefix", str(prefix), *packages], hint="does micromamba reach conda-forge?")


def _build(root: Path, debs: Path, major: int, version: str, needs: str) -> None:
    control = root / "DEBIAN/control"
    control.parent.mkdir(parents=True)
    control.write_text(CONTROL.format(name=root.name, version=version, major=major, needs=needs))
    argv = ["dpkg-deb", "--root-owner-group", "-Zzstd", "-z1", "--build", str(root), str(debs)]
    run(argv, hint="is there room in /var/lib/ec2-lab?")
    shutil.rmtree(root)
