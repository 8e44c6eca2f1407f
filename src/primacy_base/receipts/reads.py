"""Finds the variables that a part reads, by following names through tasks, defaults and templates.

Every word of a text counts as a name, so the result may have too many. It lacks only a name that is built
from pieces, so a role must write each one out.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from pathlib import Path

EVERYTHING = "*"
WORD = re.compile(r"[\w.-]*\.j2\b|[A-Za-z_]\w*")
COMMENT = re.compile(r"(?m)^\s*#[^{\n]*$")
TOP_LEVEL = re.compile(r"(?m)^(\w+):(.*(?:\n[ \t#].*|\n$)*)")
# Text that hands all of a host's variables to Python, or looks one up by a name that it computes.
READS_ALL = re.compile(
    r"hostvars(\[[\w\']+\]|\))?\s*\|\s*primacy\.|primacy\.primacy\.\w+\([^()]*\bhostvars\s*[,)]|builtin\.var"
)
Definitions = Mapping[str, Set[str]]


def words(text: str) -> set[str]:
    text = COMMENT.sub("", text)
    return {*WORD.findall(text), *([EVERYTHING] if READS_ALL.search(text) else [])}


def words_in(value: object) -> set[str]:
    """Return the words of a value's strings. Its keys are names that it sets, or of a module's options."""
    return {word for text in strings(value) for word in words(text)}


def strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        yield from (key for key in value if isinstance(key, str) and "{" in key)
        yield from strings(list(value.values()))
    elif isinstance(value, list | tuple):
        for item in value:
            yield from strings(item)


def is_template(text: str) -> bool:
    return "{{" in text or "{%" in text


class Roles:
    """The words of each template and variable that the roles define. Namesakes are merged."""

    def __init__(self, directory: Path) -> None:
        self.definitions: dict[str, set[str]] = {}
        self.computed: set[str] = set()  # the variables that are no constants

        for path in directory.glob("*/templates/**/*.j2"):
            found = words(path.read_text())
            # A task may put the start of a template's name together.
            for ending in (path.name[start:] for start in range(len(path.name) - len(".j2") + 1)):
                self.definitions.setdefault(ending, set()).update(found)

        for path in (*directory.glob("*/defaults/**/*.yml"), *directory.glob("*/vars/**/*.yml")):
            for name, text in TOP_LEVEL.findall(path.read_text()):
                self.definitions.setdefault(name, set()).update(words(text))
                if is_template(text):
                    self.computed.add(name)


def closure(
    names: Iterable[str], layers: Iterable[Definitions], ends: Callable[[str], bool] = lambda _: False
) -> set[str]:
    """Return `names` and all that their definitions mention, but do not look into those of `ends`."""
    layers = list(layers)
    found: set[str] = set()
    unread = set(names)
    while unread:
        found |= unread
        opened = [name for name in unread if not ends(name)]
        unread = {word for name in opened for layer in layers for word in layer.get(name, ())} - found
    return found
