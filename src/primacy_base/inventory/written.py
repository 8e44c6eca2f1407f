"""Reads what an inventory's files assign, line by line, including what Ansible would discard."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml
from yaml.constructor import SafeConstructor

from . import definitions

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_VARS_DIRECTORY = re.compile(r"(group|host)s?[-_ .]?vars?", re.IGNORECASE)  # also misspelt
# Ends of names with which people and their tools set a file aside.
_SET_ASIDE = re.compile(
    r"(~|#|\.(bak|backup|orig|old|save|sw.|rej|tmp|disabled|off|example|sample|dist|template|j2|md|rst))$",
    re.IGNORECASE,
)
_LIKE_VARIABLES = re.compile(r"\.ya?ml\b|\.json$|^(hosts|inventory)\.(txt|cfg)$", re.IGNORECASE)
_NO_HOSTS = ("group_vars", "host_vars", "vars_plugins", "secrets")
_MERGE = "<<"


@dataclass(frozen=True, slots=True)
class Key:
    """A key inside a variable's value."""

    name: str
    line: int
    repeated_at: int = 0


@dataclass(frozen=True, slots=True)
class Assignment:
    """One place that gives a variable a value."""

    name: str
    value: Any
    source: str  # a file, or -e
    line: int
    entity: str = "all"
    is_of_host: bool = False  # otherwise, the entity is a group
    is_blank: bool = False  # nothing follows the colon, not even `null`
    blank_keys: tuple[Key, ...] = ()
    repeated_keys: tuple[Key, ...] = ()
    is_in_host_file: bool = False  # otherwise, in group_vars or host_vars

    @property
    def place(self) -> str:
        return f"{self.source}:{self.line}"

    @property
    def is_literal(self) -> bool:
        """False if the value has a template or is encrypted."""
        return not re.search("{[{%#]", str(self.value))


@dataclass(frozen=True, slots=True)
class UnreadFile:
    """A file from which Ansible takes no variables."""

    path: Path
    names: frozenset[str]
    is_encrypted: bool


class _Constructor(SafeConstructor):
    """Builds values as Ansible does. One with a tag, such as !vault, becomes a template."""


_Constructor.add_multi_constructor("!", lambda _self, tag, node: f"{{{{ {tag} {node.value} }}}}")


def assignments(sources: Sequence[str]) -> list[Assignment]:
    """Return the assignments of the unencrypted files. Of two for the same host or group, the later wins."""
    found: list[Assignment] = []
    for path in _host_files(sources):
        found += (replace(one, is_in_host_file=True) for one in _of_host_file(path))
    for path, entity, is_of_host in definitions.variables_paths(sources):
        found += _of_mapping(_document(_text(path)), str(path), entity, is_of_host=is_of_host)
    return found


def of_option(text: str) -> list[Assignment]:
    """Return the assignments of an option -e that is YAML or JSON, or names a file."""
    if text.startswith("@"):
        return _of_mapping(_document(_text(Path(text[1:]).expanduser())), text[1:], "all", is_of_host=False)
    return _of_mapping(_document(text), "-e", "all", is_of_host=False) if text.startswith("{") else []


def encrypted_files(sources: Sequence[str]) -> list[Path]:
    return [path for path, _, _ in definitions.variables_paths(sources) if _is_encrypted(_text(path))]


def unread_files(sources: Sequence[str]) -> Iterator[UnreadFile]:
    """Yield the files that look like files of variables, by their place or name, but are none to Ansible."""
    read = {path for path, _, _ in definitions.variables_paths(sources)}
    for path in sorted(set(_candidates(sources)) - read):
        text = _text(path)
        document = _document(text)
        names = [str(key.value) for key, _ in _pairs(document)] or re.findall(r"(?m)^(\w+) *[:=]", text)
        is_misplaced_vault = _is_encrypted(text) and any(map(_VARS_DIRECTORY.fullmatch, path.parts))
        yield UnreadFile(path, frozenset(names), is_misplaced_vault)


def _candidates(sources: Sequence[str]) -> Iterator[Path]:
    for directory in definitions.directories(sources):
        is_source = directory in map(Path, sources)
        for top in directory.iterdir():
            if _VARS_DIRECTORY.fullmatch(top.name.removesuffix(".yml")):
                yield from _files_in(top)
            elif is_source and top.name != "secrets":
                yield from (path for path in _files_in(top) if _LIKE_VARIABLES.search(path.name))


def _files_in(path: Path) -> Iterator[Path]:
    if path.name.startswith(".") or _SET_ASIDE.search(path.name):
        return
    if path.is_dir():
        for entry in path.iterdir():
            yield from _files_in(entry)
    elif path.is_file():
        yield path


def _host_files(sources: Iterable[str | Path]) -> Iterator[Path]:
    for source in map(Path, sources):
        if source.is_file():
            yield source
        elif source.is_dir():
            entries = (path for path in sorted(source.glob("[!.]*")) if path.name not in _NO_HOSTS)
            yield from _host_files(path for path in entries if not _SET_ASIDE.search(path.name))


def _of_host_file(path: Path) -> Iterable[Assignment]:
    text = _text(path)
    if path.suffix in ("", ".ini") and re.search(r"(?m)^\[\S+\]", text):
        return _of_ini(text, str(path))
    is_yaml = path.suffix in definitions.SUFFIXES and not re.search(r"(?m)^plugin:", text)
    return _of_groups(_document(text), str(path)) if is_yaml else ()


def _of_groups(groups: yaml.Node | None, source: str) -> Iterator[Assignment]:
    for group, parts in _pairs(groups):
        for part, content in _pairs(parts):
            if part.value == "vars":
                yield from _of_mapping(content, source, group.value, is_of_host=False)
            elif part.value == "children":
                yield from _of_groups(content, source)
            elif part.value == "hosts":
                for host, variables in _pairs(content):
                    yield from _of_mapping(variables, source, host.value, is_of_host=True)


def _of_ini(text: str, source: str) -> Iterator[Assignment]:
    section = "ungrouped"
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if heading := re.match(r"\[(\S+)\]", line):
            section = heading[1]
        elif section.endswith(":vars") and (pair := re.fullmatch(r"(\w+) *= *(.*)", line)):
            yield Assignment(pair[1], _ini_value(pair[2]), source, number, section.removesuffix(":vars"))
        elif ":" not in section and re.match(r"\w", line):
            host = line.split()[0]
            for name, value in re.findall(r"""\s(\w+)=("[^"]*"|'[^']*'|\S*)""", line.partition(" #")[0]):
                yield Assignment(name, _ini_value(value), source, number, host, is_of_host=True)


def _ini_value(text: str) -> Any:
    try:
        return ast.literal_eval(text)
    except (ValueError, SyntaxError):
        return text


def _of_mapping(mapping: yaml.Node | None, source: str, entity: str, *, is_of_host: bool) -> list[Assignment]:
    pairs = [(key, node) for key, node in _pairs(mapping) if key.value != _MERGE]
    # First, because building a value merges `<<` into its nodes, whose keys may then repeat.
    flaws = [(tuple(_blank_keys(node)), tuple(_repeated_keys(node))) for _, node in pairs]
    try:
        values = [_Constructor().construct_document(node) for _, node in pairs]
    except (yaml.YAMLError, ValueError):
        return []  # Ansible refuses the file
    return [
        Assignment(str(key.value), value, source, _line(key), entity, is_of_host, _is_blank(node), *flaw)
        for (key, node), value, flaw in zip(pairs, values, flaws, strict=True)
    ]


def _blank_keys(node: yaml.Node) -> Iterator[Key]:
    for mapping in _mappings(node):
        yield from (Key(str(key.value), _line(key)) for key, value in _pairs(mapping) if _is_blank(value))


def _repeated_keys(node: yaml.Node) -> Iterator[Key]:
    for mapping in _mappings(node):
        last = {str(key.value): key for key, _ in _pairs(mapping)}
        for key, _ in _pairs(mapping):
            winner = last[str(key.value)]
            if winner is not key and key.value != _MERGE:
                yield Key(str(key.value), _line(key), _line(winner))


def _mappings(node: yaml.Node) -> Iterator[yaml.Node]:
    """Yield the mappings in a value, at any depth."""
    if isinstance(node, yaml.MappingNode):
        yield node
    children = node.value if isinstance(node, yaml.SequenceNode) else [value for _, value in _pairs(node)]
    for child in children:
        yield from _mappings(child)


def _pairs(node: yaml.Node | None) -> list[tuple[yaml.Node, yaml.Node]]:
    return list(node.value) if isinstance(node, yaml.MappingNode) else []


def _is_blank(node: yaml.Node) -> bool:
    return bool(node.tag.endswith(":null") and node.value == "")


def _line(node: yaml.Node) -> int:
    return int(node.start_mark.line) + 1


def _document(text: str) -> yaml.Node | None:
    try:
        document: yaml.Node | None = yaml.compose(text, Loader=_LOADER)
    except yaml.YAMLError:
        return None
    return document


def _is_encrypted(text: str) -> bool:
    return text.startswith("$ANSIBLE_VAULT")


def _text(path: Path) -> str:
    try:
        content = path.read_bytes() if path.is_file() else b""  # Ansible has emptied a pipe
    except OSError:
        return ""
    is_utf16 = content.startswith((b"\xff\xfe", b"\xfe\xff"))
    return content.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace")
