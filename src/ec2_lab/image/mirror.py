"""What the image brings along so that hosts without internet can install: .debs and wheels.

Where the .debs come from is this machine's own business: the mirrors in its apt sources, asked for
the image's release instead of its own.
"""

from __future__ import annotations

import email.utils
import hashlib
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from ec2_lab.errors import MachineMissing
from ec2_lab.image import recipe
from ec2_lab.image.programs import run
from ec2_lab.image.recipe import Release

KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
# The suites of a Debian release that a cloud image has: bookworm, bookworm-updates, bookworm-security.
SUITES = ("", "-updates", "-security")
LARGE_BYTES = 500_000


def debian_sources(release: Release) -> list[str]:
    """One-line apt sources of the release on the mirrors this machine uses for its own."""
    own = codename_in(Path("/etc/os-release"))
    targets = run(
        [
            "apt-get",
            "indextargets",
            "--format",
            "$(REPO_URI) $(RELEASE) $(COMPONENT)",
            "Created-By: Packages",
        ],
        hint="`apt-get indextargets` shows what apt thinks of /etc/apt/sources.list.d",
    )
    codenames = (release.codename, *release.also_from)
    sources: list[str] = []
    for line in targets.splitlines():
        uri, suite, component = line.split()
        suffix = suite.removeprefix(own)
        if suite.startswith(own) and suffix in SUITES and component == "main":
            sources += [f"deb [signed-by={KEYRING}] {uri} {codename}{suffix} main" for codename in codenames]
    if not sources:
        raise MachineMissing(
            f"no Debian mirror for {own} in this machine's apt sources",
            hint="hosts are built from this Debian machine's own mirror; add one to /etc/apt/sources.list.d",
        )
    if not KEYRING.is_file():
        raise MachineMissing(f"no keyring at {KEYRING}", hint="apt-get install debian-archive-keyring")
    return list(dict.fromkeys(sources))


def codename_in(os_release: Path) -> str:
    lines = os_release.read_text().splitlines()
    facts = dict(line.split("=", 1) for line in lines if "=" in line)
    return facts.get("VERSION_CODENAME", "unknown").strip('"')


def repack(folder: Path) -> None:
    """Compress the large .debs by zstd, which is unpacked sooner than xz: all hosts share one machine."""
    hint = "a .deb is damaged, or the disk is full; build again"
    for deb in folder.glob("*.deb"):
        if deb.stat().st_size < LARGE_BYTES:
            continue
        with tempfile.TemporaryDirectory(dir=folder) as scratch:
            tree, packed = Path(scratch) / "tree", Path(scratch) / "packed"
            run(["dpkg-deb", "--raw-extract", str(deb), str(tree)], hint=hint)
            run(["dpkg-deb", "-Zzstd", "-z3", "--build", str(tree), str(packed)], hint=hint)
            packed.replace(deb)


def write_index(folder: Path) -> int:
    """Make `folder` of .debs an apt repository (flat: sources say `Suites: ./`); returns how many."""
    debs = sorted(folder.glob("*.deb"))
    (folder / "Packages").write_text("\n".join(_stanza(deb, f"./{deb.name}") for deb in debs))
    return len(debs)


def write_suite(folder: Path, codename: str, fields: Mapping[str, str]) -> Path:
    """Index `folder`/pool as the component `main` of a suite, and return the suite's Release file."""
    index = "main/binary-amd64/Packages"
    suite = folder / "dists" / codename
    for needed in (folder / "pool", (suite / index).parent):
        needed.mkdir(parents=True, exist_ok=True)
    debs = sorted((folder / "pool").rglob("*.deb"))
    listed = "\n".join(_stanza(deb, str(deb.relative_to(folder))) for deb in debs).encode()
    (suite / index).write_bytes(listed)
    release = {
        **fields,
        "Codename": codename,
        "Date": email.utils.formatdate(usegmt=True),
        "Architectures": "amd64",
        "Components": "main",
    }
    (suite / "Release").write_text(
        "".join(f"{name}: {value}\n" for name, value in release.items())
        + f"SHA256:\n {hashlib.sha256(listed).hexdigest()} {len(listed)} {index}\n"
    )
    for path in (folder, *folder.rglob("*")):  # apt reads as its own user, whatever our umask is
        path.chmod(0o755 if path.is_dir() else 0o644)
    return suite / "Release"


def _stanza(deb: Path, filename: str) -> str:
    control = run(["dpkg-deb", "--field", str(deb)], hint=f"{deb.name} is damaged; build again")
    content = deb.read_bytes()
    return (
        f"{control.rstrip()}\nFilename: {filename}\nSize: {len(content)}\n"
        f"SHA256: {hashlib.sha256(content).hexdigest()}\n"
    )


def download_wheels(folder: Path, python: str) -> None:
    """Fetch the node's locked wheels for that version of Python, through this machine's own pip settings."""
    argv = [sys.executable, "-m", "pip", "download", "--quiet", "--dest", str(folder), "--only-binary=:all:"]
    argv += ["--implementation=cp", f"--python-version={python}"]
    argv += [f"--platform={name}" for name in recipe.PLATFORMS]
    hint = "the wheels come from the package index pip is configured for; see `pip config list`"
    run([*argv, "--no-deps", "--requirement", str(recipe.NODE_LOCK)], hint=hint)
    run([*argv, "--no-deps", *recipe.packages("released-wheels")], hint=hint)
    run([*argv, *recipe.EXTRA_WHEELS], hint=hint)
