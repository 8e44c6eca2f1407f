"""Builds the nodes' wheel, cached by the content of its sources.

Usage: build_wheel.py REPOSITORY CACHE_DIR. Prints JSON: release (a content hash), wheel and constraints
(paths), and built (false if cached). A new release restarts every agent, so the hash covers only what
nodes run. This file runs as a script with the controller's Python, and imports nothing of Primacy.
"""

from __future__ import annotations

import ast
import base64
import hashlib
import json
import os
import re
import stat
import sys
import tomllib
import zipfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

PACKAGES = ("failover_agent", "primacy_base/common", "primacy/node")
ON_DEMAND = "primacy_base/hosts"  # only the modules that PACKAGES import; roles deliver the others themselves
# Shipped but not hashed: no agent should restart for the text of `failoverctl explain`, or of a README.
DOCUMENTATION = ("ctl/settings.json", "ctl/errors/*.toml", "*.md")
CONSTRAINTS = "requirements-node.lock"


def sources(repository: Path) -> list[Path]:
    """Return the files that the wheel contains, sorted and relative to the repository."""
    src = repository / "src"
    found = {path for package in PACKAGES for path in (src / package).rglob("*") if _is_source(path)}
    unread = set(found)
    while unread:
        unread = {path for importer in unread for path in _on_demand_imports(src, importer)} - found
        found |= unread
    return sorted(path.relative_to(repository) for path in (*found, *src.glob("primacy*/__init__.py")))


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
        elif isinstance(node, ast.Constant) and re.fullmatch(r"primacy_base(\.\w+)+", str(node.value)):
            targets.append(src.joinpath(*str(node.value).split("."), "__main__"))  # for `python -m`
    for name in {name for target in targets for name in (target, *target.parents)}:
        if name.is_relative_to(src / ON_DEMAND):
            yield from filter(Path.is_file, (name.with_suffix(".py"), name / "__init__.py"))


def project_of(repository: Path) -> dict[str, Any]:
    """Return the part of pyproject.toml that nodes need: the version, the dependencies and their commands."""
    project = tomllib.loads((repository / "pyproject.toml").read_text("utf-8"))["project"]
    on_nodes = tuple(f"{name.replace('/', '.')}." for name in PACKAGES)
    scripts = {name: target for name, target in project["scripts"].items() if target.startswith(on_nodes)}
    keys = ("name", "version", "license", "requires-python", "dependencies")
    return {key: project[key] for key in keys} | {"scripts": scripts}


def release_of(repository: Path, files: Iterable[Path]) -> str:
    """Hash the code in `files` together with its commands and the pinned versions of its dependencies."""
    sha = hashlib.sha256(json.dumps(project_of(repository), sort_keys=True).encode())
    for path in (*files, Path(CONSTRAINTS)):
        if not any(map(path.match, DOCUMENTATION)):
            content = (repository / path).read_bytes()
            sha.update(f"{path}\0{len(content)}\0".encode() + content)
    return sha.hexdigest()[:12]


def build(repository: Path, files: list[Path], release: str, into: Path) -> None:
    """Write the wheel, with `release` as its local version.

    A build backend would need pip, which environments of uv and pipx lack, and a package index.
    """
    project = project_of(repository)
    stem = f"{project['name']}-{project['version']}+{release}"
    contents = {path.relative_to("src").as_posix(): (repository / path).read_bytes() for path in files}
    for name, lines in _dist_info(project, release).items():
        contents[f"{stem}.dist-info/{name}"] = "".join(f"{line}\n" for line in lines).encode()
    contents[f"{stem}.dist-info/licenses/LICENSE"] = (repository / "LICENSE").read_bytes()
    record = f"{stem}.dist-info/RECORD"
    rows = [f"{name},sha256={_digest(content)},{len(content)}\n" for name, content in contents.items()]
    contents[record] = "".join([*rows, f"{record},,\n"]).encode()
    into.mkdir(parents=True, exist_ok=True)
    partial = into / f"{os.getpid()}.partial"
    with zipfile.ZipFile(partial, "w") as wheel:
        for name, content in contents.items():
            entry = zipfile.ZipInfo(name)  # without a time, so that the build is reproducible
            entry.external_attr = (stat.S_IFREG | 0o644) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)
    partial.replace(into / f"{stem}-py3-none-any.whl")


def _dist_info(project: dict[str, Any], release: str) -> dict[str, list[str]]:
    return {
        "METADATA": [
            "Metadata-Version: 2.4",
            f"Name: {project['name']}",
            f"Version: {project['version']}+{release}",
            f"License-Expression: {project['license']}",
            "License-File: LICENSE",
            f"Requires-Python: {project['requires-python']}",
            *(f"Requires-Dist: {requirement}" for requirement in project["dependencies"]),
        ],
        "WHEEL": ["Wheel-Version: 1.0", "Generator: primacy", "Root-Is-Purelib: true", "Tag: py3-none-any"],
        "entry_points.txt": ["[console_scripts]", *map(" = ".join, project["scripts"].items())],
    }


def _digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()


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
