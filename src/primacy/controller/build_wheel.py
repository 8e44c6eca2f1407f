"""Build the failover agent's wheel, cached by the content of its sources.

Usage: build_wheel.py REPOSITORY CACHE_DIR. Prints JSON: release (a content hash), wheel and constraints
(paths), and built (false if cached). The wheel contains only what nodes run. It is built with the
controller's Python; pip fetches the build backend named in pyproject.toml.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

PACKAGES = ("failover_agent", "primacy/common", "primacy/hosts", "primacy/node")
CONSTRAINTS = "requirements-node.lock"
METADATA = ("pyproject.toml", "README.md", "LICENSE")
BUILD_TIMEOUT_S = 300


def sources(repository: Path) -> list[Path]:
    """Return the build's input files, sorted and relative to the repository."""
    found = (path for package in PACKAGES for path in (repository / "src" / package).rglob("*"))
    inside = [path for path in found if path.is_file() and "__pycache__" not in path.parts]
    inside += repository.glob("src/primacy/__init__.py")
    return sorted(p.relative_to(repository) for p in (*inside, *(repository / name for name in METADATA)))


def digest(repository: Path, files: list[Path]) -> str:
    """Hash the files together with the pinned versions of their dependencies."""
    sha = hashlib.sha256()
    for path in (*files, Path(CONSTRAINTS)):
        content = (repository / path).read_bytes()
        sha.update(f"{path}\0{len(content)}\0".encode())
        sha.update(content)
    return sha.hexdigest()[:12]


def build(repository: Path, files: list[Path], release: str, into: Path) -> None:
    """Build the wheel from a copy of `files`, with `release` as its local version."""
    with tempfile.TemporaryDirectory() as scratch:
        tree, out = Path(scratch) / "tree", Path(scratch) / "out"
        for path in files:
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(repository / path, tree / path)
        project = tree / "pyproject.toml"
        version = re.compile(r'^version = "([^"+]+)"$', re.MULTILINE)
        text, replaced = version.subn(rf'version = "\1+{release}"', project.read_text(), count=1)
        if replaced != 1:
            raise SystemExit(f'no line version = "…" in {repository / "pyproject.toml"}')
        project.write_text(text)
        # A fixed timestamp makes the build reproducible.
        environment = os.environ | {"SOURCE_DATE_EPOCH": "1577836800"}
        pip = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps"]
        done = subprocess.run(
            [*pip, "--wheel-dir", str(out), str(tree)],
            env=environment,
            capture_output=True,
            text=True,
            timeout=BUILD_TIMEOUT_S,
        )
        if done.returncode != 0:
            raise SystemExit(f"pip could not build the agent:\n{done.stdout}{done.stderr}")
        into.mkdir(parents=True, exist_ok=True)
        for wheel in out.glob("*.whl"):
            half = into / f"{wheel.name}.partial"
            shutil.copyfile(wheel, half)
            half.rename(into / wheel.name)


def main() -> None:
    """Build the wheel unless it is cached, and print its location."""
    repository, cache = Path(sys.argv[1]).resolve(), Path(sys.argv[2])
    files = sources(repository)
    release = digest(repository, files)
    folder = cache / release
    built = not any(folder.glob("*.whl"))
    if built:
        build(repository, files, release, folder)
    (wheel,) = folder.glob("*.whl")
    constraints = str(repository / CONSTRAINTS)
    answer = {"release": release, "wheel": str(wheel), "constraints": constraints, "built": built}
    json.dump(answer, sys.stdout)


if __name__ == "__main__":
    main()
