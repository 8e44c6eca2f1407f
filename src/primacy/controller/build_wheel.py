"""Builds the nodes' wheel, cached by the content of its sources.

Usage: build_wheel.py REPOSITORY CACHE_DIR. Prints JSON: release (a content hash), wheel and constraints
(paths), and built (false if cached). A new release restarts every agent, so the hash covers only what
nodes run. This file runs as a script with the controller's Python, and imports nothing of Primacy.
"""

from __future__ import annotations

import ast
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterable, Iterator
from pathlib import Path

PACKAGES = ("failover_agent", "primacy/common", "primacy/node")
ON_DEMAND = "primacy/hosts"  # only the modules that PACKAGES import; roles deliver the others themselves
# Shipped but not hashed: no agent should restart for the text of `failoverctl explain`, or of a README.
DOCUMENTATION = ("ctl/settings.json", "ctl/errors/*.toml", "*.md")
CONSTRAINTS = "requirements-node.lock"
BUILD_TIMEOUT_S = 300


def sources(repository: Path) -> list[Path]:
    """Return the files that the wheel contains, sorted and relative to the repository."""
    src = repository / "src"
    found = {path for package in PACKAGES for path in (src / package).rglob("*") if _is_source(path)}
    unread = set(found)
    while unread:
        unread = {path for importer in unread for path in _on_demand_imports(src, importer)} - found
        found |= unread
    return sorted(path.relative_to(repository) for path in (*found, *src.glob("primacy/__init__.py")))


def _is_source(path: Path) -> bool:
    return path.is_file() and "__pycache__" not in path.parts and not path.name.startswith(".")


def _on_demand_imports(src: Path, importer: Path) -> Iterator[Path]:
    """Yield the modules of ON_DEMAND that a file imports or names in a string, and their packages."""
    is_inside = importer.is_relative_to(src / ON_DEMAND)
    if importer.suffix != ".py" or not (is_inside or b"hosts" in importer.read_bytes()):  # parsing is slow
        return
    targets = []
    for node in ast.walk(ast.parse(importer.read_bytes())):
        if isinstance(node, ast.ImportFrom):
            base = importer.parents[node.level - 1] if node.level else src
            targets += [base.joinpath(*(node.module or "").split("."), alias.name) for alias in node.names]
        elif isinstance(node, ast.Import):
            targets += [src.joinpath(*alias.name.split(".")) for alias in node.names]
        elif isinstance(node, ast.Constant) and re.fullmatch(r"primacy(\.\w+)+", str(node.value)):
            targets.append(src.joinpath(*str(node.value).split("."), "__main__"))  # for `python -m`
    for name in {name for target in targets for name in (target, *target.parents)}:
        if name.is_relative_to(src / ON_DEMAND):
            yield from filter(Path.is_file, (name.with_suffix(".py"), name / "__init__.py"))


def project_file(repository: Path, local_version: str = "") -> str:
    """Return the wheel's own pyproject.toml: the dependencies and commands that nodes need."""
    original = tomllib.loads((repository / "pyproject.toml").read_text("utf-8"))
    project, on_nodes = original["project"], tuple(f"{name.replace('/', '.')}." for name in PACKAGES)
    tables = {
        "build-system": {"requires": ["setuptools>=77"], "build-backend": "setuptools.build_meta"},
        "project": {key: project[key] for key in ("name", "license", "requires-python", "dependencies")}
        | {"version": project["version"] + local_version},
        "project.scripts": {name: to for name, to in project["scripts"].items() if to.startswith(on_nodes)},
        "tool.setuptools.package-data": {"*": ["**/*"]},
    }
    # JSON's strings and arrays are TOML's, too.
    return "".join(
        f"[{name}]\n" + "".join(f"{json.dumps(key)} = {json.dumps(table[key])}\n" for key in sorted(table))
        for name, table in tables.items()
    )


def release_of(repository: Path, files: Iterable[Path]) -> str:
    """Hash the code in `files` together with its commands and the pinned versions of its dependencies."""
    sha = hashlib.sha256(project_file(repository).encode())
    for path in (*files, Path(CONSTRAINTS)):
        if not any(map(path.match, DOCUMENTATION)):
            content = (repository / path).read_bytes()
            sha.update(f"{path}\0{len(content)}\0".encode() + content)
    return sha.hexdigest()[:12]


def build(repository: Path, files: list[Path], release: str, into: Path) -> None:
    """Build the wheel from a copy of `files`, with `release` as its local version."""
    with tempfile.TemporaryDirectory() as scratch:
        tree, out = Path(scratch) / "tree", Path(scratch) / "out"
        for path in (*files, Path("LICENSE")):
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(repository / path, tree / path)
        (tree / "pyproject.toml").write_text(project_file(repository, f"+{release}"))
        done = subprocess.run(
            [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", out, tree],
            env=os.environ | {"SOURCE_DATE_EPOCH": "1577836800"},  # makes the build reproducible
            capture_output=True,
            text=True,
            timeout=BUILD_TIMEOUT_S,
        )
        if done.returncode != 0:
            raise SystemExit(f"WheelNotBuilt: pip could not build the agent:\n{done.stdout}{done.stderr}")
        into.mkdir(parents=True, exist_ok=True)
        for wheel in out.glob("*.whl"):
            half = into / f"{wheel.name}.partial"
            shutil.copyfile(wheel, half)
            half.rename(into / wheel.name)


def main() -> None:
    """Build the wheel unless it is cached, and print its location."""
    repository, cache = Path(sys.argv[1]).resolve(), Path(sys.argv[2])
    files = sources(repository)
    release = release_of(repository, files)
    directory = cache / release
    built = not any(directory.glob("*.whl"))
    if built:
        build(repository, files, release, directory)
    (wheel,) = directory.glob("*.whl")
    constraints = str(repository / CONSTRAINTS)
    answer = {"release": release, "wheel": str(wheel), "constraints": constraints, "built": built}
    json.dump(answer, sys.stdout)


if __name__ == "__main__":
    main()
