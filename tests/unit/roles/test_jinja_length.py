"""Programs belong in tested filters, so long Jinja values may only become fewer and shorter."""

import re
from collections.abc import Iterator
from typing import Any

import yaml
from tests.unit.roles.programs import ROLES

LONG_CHARS = 200
# Lower these two when you can. To stay below them, write a filter or give the parts names.
MOST_LONG_VALUES = 100
LONGEST_CHARS = 400
JINJA = re.compile(r"{{.*?}}|{%.*?%}", re.DOTALL)
PATTERNS = (
    "roles/*/[dhtv]*/**/*.yml",
    "playbooks/*.yml",
    "playbooks/internal/*.yml",
    "playbooks/*/tasks/*.yml",
)


def jinja_lengths(node: Any, key: str = "") -> Iterator[tuple[int, str]]:
    """Yield the characters of Jinja in each value, and its key."""
    if isinstance(node, str):
        yield sum(map(len, JINJA.findall(node))), key
    elif isinstance(node, dict):
        for name, value in node.items():
            yield from jinja_lengths(value, name)
    elif isinstance(node, list):
        for value in node:
            yield from jinja_lengths(value, key)


def test_only_the_jinja_in_a_value_is_counted() -> None:
    tasks = [{"vars": {"text": "a {{ b }} c {% if d\n%}"}}]

    assert list(jinja_lengths(tasks)) == [(len("{{ b }}{% if d\n%}"), "text")]


def test_long_values_do_not_grow_in_number_or_length() -> None:
    long_values = [
        (chars, f"{path}: {key}")
        for pattern in PATTERNS
        for path in ROLES.parent.glob(pattern)
        for chars, key in jinja_lengths(yaml.load(path.read_text(), yaml.CSafeLoader))
        if chars > LONG_CHARS
    ]

    assert [value for value in long_values if value[0] > LONGEST_CHARS] == []
    assert 0 < len(long_values) <= MOST_LONG_VALUES
