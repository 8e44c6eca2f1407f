"""Finds the values that an inventory does not spell out: they come from Vault, a lookup or a plugin.

A value is public only if the unencrypted files alone yield it. Its name plays no part.
"""

from __future__ import annotations

import contextlib
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import yaml
from jinja2 import StrictUndefined, TemplateError, nodes
from jinja2.sandbox import SandboxedEnvironment

from . import aliases
from .definitions import VariablesFile

# Every command prints these.
PUBLIC = ("primacy_cluster", "primacy_region", "primacy_secrets_dir")
LOOKUPS = {"lookup", "query", "q"}
UNDEFINED = "(undefined outside a play)"  # stands for a value that needs a fact or a role's default
_OF_ANSIBLE = re.compile(r"(ansible|inventory|ec2)_\w+|hostvars|groups|group_names|playbook_dir|vars")
_JINJA = SandboxedEnvironment(undefined=StrictUndefined)  # it has no lookups


class Plain:
    """The variables of an inventory's unencrypted files."""

    def __init__(self, files: Iterable[VariablesFile]) -> None:
        self._definitions: dict[str, list[Any]] = defaultdict(list)
        for file in files:
            for name, value in file.values.items():
                for known_as in {name, aliases.current_name(name)}:
                    self._definitions[known_as].append(value)

    def texts(self, name: str, readers: tuple[str, ...] = ()) -> set[str]:
        """Return the keys and values that the files give a variable, also through templates."""
        found = {""}
        for text in texts_in(self._definitions[name]) if name not in readers else ():
            found |= {text, *texts_in(self._evaluated(text, (name,)))}
            found |= {str(constant.value) for constant in _parsed(text).find_all(nodes.Const)}
            for read in read_by(text):
                found |= self.texts(read, (*readers, name))
        return found

    def names_read(self, name: str, readers: tuple[str, ...] = ()) -> set[str]:
        """Return the variables that a variable's templates read, also through others."""
        direct = {read for text in texts_in(self._definitions[name]) for read in read_by(text)} - {*readers}
        return direct.union(*(self.names_read(read, (*readers, name)) for read in direct))

    def written(self, name: str) -> Any:
        """Return the variable as it is written; None unless exactly one file has it."""
        definitions = self._definitions[name]
        return definitions[0] if len(definitions) == 1 else None

    def lookup(self, name: str) -> str:
        """Return the variable's template if that needs only lookups, and so works in any inventory."""
        written = self.written(name)
        text = written if isinstance(written, str) else ""
        read = read_by(text)
        return text if read and read <= LOOKUPS else ""

    def _evaluated(self, value: Any, readers: tuple[str, ...]) -> Any:
        """Return a value with YAML's types, and with the templates rendered that can be."""
        if isinstance(value, Mapping):
            return {key: self._evaluated(one, readers) for key, one in value.items()}
        if isinstance(value, list):
            return [self._evaluated(one, readers) for one in value]
        with contextlib.suppress(TemplateError, yaml.YAMLError, ArithmeticError, TypeError, ValueError):
            if "{" not in value:
                return yaml.safe_load(value) if re.fullmatch(r"[\w.+:-]+", value) else value
            names = (name for name in read_by(value) - set(readers) if self._definitions[name])
            scope = {name: self._evaluated(self._definitions[name][-1], (*readers, name)) for name in names}
            return _JINJA.from_string(value).render(scope)
        return value


def values(rendered: Mapping[str, Any], files: Iterable[VariablesFile]) -> set[str]:
    """Return the strings and numbers in these variables that the unencrypted files do not yield."""
    plain = Plain(files)
    found: set[str] = set()
    for name in rendered.keys() - set(PUBLIC):
        found |= set(texts_in(rendered[name], has_keys=False)) - plain.texts(name)
    return found - {"True", "False", UNDEFINED}


def read_by_undefined(rendered: Mapping[str, Any], files: Iterable[VariablesFile]) -> set[str]:
    """Return the user's variables from which a play will build the UNDEFINED values."""
    plain = Plain(files)
    incomplete = (name for name, value in rendered.items() if UNDEFINED in texts_in(value))
    return {read for name in incomplete for read in plain.names_read(name) if not _OF_ANSIBLE.fullmatch(read)}


def texts_in(value: Any, *, has_keys: bool = True) -> Iterator[str]:
    """Yield the scalars of a nested value as text."""
    if isinstance(value, Mapping):
        value = [*(value.keys() if has_keys else ()), *value.values()]
    if isinstance(value, list):
        for one in value:
            yield from texts_in(one, has_keys=has_keys)
    elif value is not None:
        yield str(value).strip()


def read_by(text: str) -> set[str]:
    return {node.name for node in _parsed(text).find_all(nodes.Name)}


def _parsed(text: str) -> nodes.Template:
    try:
        return _JINJA.parse(text)
    except TemplateError:
        return nodes.Template([])
