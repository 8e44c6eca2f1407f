"""Reads which variables the roles, the playbooks and an inventory's files define, without evaluating them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import yaml

# It reads every value as text, also one with a tag such as !vault.
_LOADER = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
SUFFIXES = ("", ".yml", ".yaml", ".json")  # in the order in which Ansible tries them
_OPTIONAL = re.compile(r"(?<![\w.])(\w+) (?:\| default\(|is (?:not )?defined)")
_TEMPLATE = re.compile(r"{{.*?}}|{%.*?%}", re.DOTALL)


class Product:
    """The variables of the collection at `root`. Each kind is read when it is first needed."""

    def __init__(self, root: Path) -> None:
        self.root = root

    @cached_property
    def prefixes(self) -> tuple[str, ...]:
        """The roles' names with an underscore, the longest first."""
        names = (f"{path.parent.name}_" for path in self.root.glob("roles/*/meta"))
        return tuple(sorted(names, key=len, reverse=True))

    @cached_property
    def derived(self) -> dict[str, Any]:
        """Variables beside the playbooks, which override an inventory's group_vars/all."""
        return _mapping(self.root / "roles/primacy/defaults/main/derived.yml")

    @cached_property
    def facts(self) -> set[str]:
        """Names that tasks register or set."""
        return self._in_tasks["facts"]

    @cached_property
    def internal(self) -> set[str]:
        """Variables of roles, plays and tasks, which override the inventory."""
        of_roles = {name for file in self.root.glob("roles/*/vars/**/*.yml") for name in _mapping(file)}
        return (of_roles | self._in_tasks["vars"]) - self.facts

    @cached_property
    def arguments(self) -> set[str]:
        """Optional variables that a playbook or a role reads, whether or not an argument spec has them."""
        return self.optional - self.facts - self.derived.keys() - self.internal

    @cached_property
    def optional(self) -> set[str]:
        """Names that are read where they may be undefined, so that an inventory's value can take effect."""
        files = (file for top in ("playbooks", "roles") for file in self.root.glob(f"{top}/**/*.yml"))
        return {name for file in files for name in _OPTIONAL.findall(file.read_text())}

    @cached_property
    def _in_tasks(self) -> dict[str, set[str]]:
        found: dict[str, set[str]] = {"facts": set(), "vars": set()}
        patterns = ("roles/*/tasks/**/*", "roles/*/handlers/*", "playbooks/*", "playbooks/internal/*")
        for pattern in patterns:
            for file in self.root.glob(f"{pattern}.yml"):
                for kind, names in _defined(_load(file)):
                    found[kind].update(names)
        return found


@dataclass(frozen=True, slots=True)
class VariablesFile:
    """A file in an inventory's group_vars or host_vars."""

    path: Path
    entity: str  # the group or the host that it applies to
    values: dict[str, Any]


def words_in_templates(value: object) -> set[str]:
    return set(re.findall(r"\w+", " ".join(_TEMPLATE.findall(str(value)))))


def directories(sources: Iterable[str]) -> list[Path]:
    """Return the directories in which Ansible looks for group_vars and host_vars."""
    paths = (Path(source) for source in sources if Path(source).exists())
    return list(dict.fromkeys(path if path.is_dir() else path.parent for path in paths))


def variables_paths(sources: Iterable[str]) -> Iterator[tuple[Path, str, bool]]:
    """Yield the files that Ansible reads, in its order, each with its entity and whether that is a host."""
    for directory in directories(sources):
        for top in (directory / "group_vars", directory / "host_vars"):
            entities = {re.sub(r"\.(ya?ml|json)$", "", path.name) for path in top.glob("[!.]*")}
            for entity in sorted(entities):
                yield from ((path, entity, top.name == "host_vars") for path in _files_of(top, entity))


def _files_of(top: Path, entity: str) -> Iterator[Path]:
    """Ansible takes only the first of NAME, NAME.yml, NAME.yaml and NAME.json that exists."""
    for path in (top / f"{entity}{suffix}" for suffix in SUFFIXES):
        if path.is_dir():
            yield from _files_in(path)
        elif path.is_file() and not _is_stray(path) and not entity.endswith("~"):
            yield path
        if path.exists():
            return


def _is_stray(path: Path) -> bool:
    """True for a name such as all.yml.txt, which only a host or a group of that very name would read."""
    return path.suffix not in SUFFIXES and bool(re.search(r"(?i)\.(ya?ml|json|ini|txt)\b", path.name))


def _files_in(directory: Path) -> Iterator[Path]:
    for path in sorted(directory.glob("[!.]*"), key=lambda path: path.name):
        if path.name.endswith("~"):
            continue
        if path.is_dir() and not path.suffix:
            yield from _files_in(path)
        elif path.is_file() and path.suffix in SUFFIXES:
            yield path


def variables_files(sources: Iterable[str]) -> Iterator[VariablesFile]:
    """Yield the files of these inventory sources. An encrypted or malformed file has no values."""
    for path, entity, _ in variables_paths(sources):
        yield VariablesFile(path, entity, _mapping(path))


def plain_files(sources: Sequence[str]) -> Iterator[VariablesFile]:
    """Yield the variables in the sources' YAML host files, and then their `variables_files`."""
    for source in map(Path, sources):
        for file in sorted(source.glob("*.y*ml")) if source.is_dir() else [source]:
            yield from _of_groups(file, _mapping(file))
    yield from variables_files(sources)


def _of_groups(file: Path, groups: Mapping[str, Any]) -> Iterator[VariablesFile]:
    for name, group in groups.items():
        parts = _mappings_in(group)
        yield VariablesFile(file, name, parts.get("vars", {}))
        for host, values in _mappings_in(parts.get("hosts")).items():
            yield VariablesFile(file, host, values)
        yield from _of_groups(file, parts.get("children", {}))


def _mappings_in(value: Any) -> dict[str, dict[str, Any]]:
    items = value.items() if isinstance(value, dict) else ()
    return {key: one for key, one in items if isinstance(one, dict)}


def _defined(node: Any) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield the names that a list of plays or tasks defines."""
    for task in node if isinstance(node, list) else ():
        for key, value in task.items() if isinstance(task, dict) else ():
            if key == "register":
                yield "facts", [value]
            elif key.endswith(("set_fact", "add_host")):
                yield "facts", value
            elif key == "vars_prompt":
                yield "facts", [prompt["name"] for prompt in value]
            elif key == "vars":
                yield "vars", value
            else:
                yield from _defined(value)


def _mapping(file: Path) -> dict[str, Any]:
    found = _load(file)
    return found if isinstance(found, dict) else {}


def _load(file: Path) -> Any:
    try:
        return yaml.load(file.read_bytes(), Loader=_LOADER)  # noqa: S506  # it builds no objects
    except (OSError, yaml.YAMLError):
        return None
