"""Builds the nodes' wheel, cached by the content of its sources.

A new release restarts every agent, so the hash covers only what nodes run.
"""

from __future__ import annotations

import ast
import base64
import hashlib
import json
import os
import re
import stat
import tomllib
import zipfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from primacy.controller import program

PACKAGES = ("failover_agent", "primacy_base/common", "primacy/node")
ON_DEMAND = "primacy_base/hosts"  # only the modules that PACKAGES import; roles deliver the others themselves
# Any import of that package, and any string that names a module in it, but not the word in a sentence.
MAY_NAME_ON_DEMAND = re.compile(rb"\.hosts\b|\bimport (?:\([^)]*|[\w ,]*)\bhosts\b")
# Shipped but not hashed: no agent should restart for the text of `failoverctl explain`, or of a README.
DOCUMENTATION = ("ctl/settings.json", "ctl/errors/*.toml", "*.md")
CONSTRAINTS = "requirements-node.lock"


def sources(repository: Path) -> list[Path]:
    """Return the files that the wheel contains, sorted and relative to the repository."""
    src = repository / "src"
    found = {name for package in PACKAGES for name in _files(src, package)}
    unread = set(found)
    while unread:
        unread = {name for importer in unread for name in _on_demand_imports(src, importer)} - found
        found |= unread
    found |= {f"{path.parent.name}/{path.name}" for path in src.glob("primacy*/__init__.py")}
    return [Path("src", name) for name in sorted(found, key=lambda name: name.split("/"))]


def _files(src: Path, package: str) -> Iterator[str]:
    """Yield names relative to `src`. They are strings, because comparing paths took most of the time."""
    for directory, inner, names in os.walk(src / package):
        inner[:] = [name for name in inner if name != "__pycache__"]
        relative = os.path.relpath(directory, src)
        for name in names:
            if not name.startswith(".") and Path(directory, name).is_file():
                yield f"{relative}/{name}"


def _on_demand_imports(src: Path, importer: str) -> Iterator[str]:
    """Yield the modules of ON_DEMAND that a file imports or names in a string, and their packages."""
    if not importer.endswith(".py"):
        return
    code = (src / importer).read_bytes()
    if not (importer.startswith(f"{ON_DEMAND}/") or (b"hosts" in code and MAY_NAME_ON_DEMAND.search(code))):
        return  # parsing is slow
    targets = []
    for node in ast.walk(ast.parse(code)):
        if isinstance(node, ast.ImportFrom):
            base = importer.split("/")[: -node.level] if node.level else []
            base += node.module.split(".") if node.module else []
            targets += [[*base, alias.name] for alias in node.names]
        elif isinstance(node, ast.Import):
            targets += [alias.name.split(".") for alias in node.names]
        elif isinstance(node, ast.Constant) and re.fullmatch(r"primacy_base(\.\w+)+", str(node.value)):
            targets.append([*str(node.value).split("."), "__main__"])  # for `python -m`
    for name in {"/".join(target[: end + 1]) for target in targets for end in range(len(target))}:
        if f"{name}/".startswith(f"{ON_DEMAND}/"):
            yield from (file for file in (f"{name}.py", f"{name}/__init__.py") if (src / file).is_file())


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


def main(repository: str, cache: str, dry: bool = False) -> dict[str, str]:
    """Return the release, which is a content hash, and the paths of its wheel and constraints.

    Builds the wheel unless it is cached. With `dry`, the path of a missing one is empty.
    """
    root = Path(repository).resolve()
    files = sources(root)
    release = release_of(root, files)
    directory = Path(cache, release)
    if not dry and not any(directory.glob("*.whl")):
        build(root, files, release, directory)
    wheel = next(directory.glob("*.whl"), "")
    return {"release": release, "wheel": str(wheel), "constraints": str(root / CONSTRAINTS)}


if __name__ == "__main__":
    program.run(main)
