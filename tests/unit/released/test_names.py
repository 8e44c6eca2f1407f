"""Every name that release 24e36fc documented still exists: users type them, and their programs parse them."""

import dataclasses
import json
import re
import typing
from pathlib import Path

import pytest

from failover_agent.core.model import NodeReport

ROOT = Path(__file__).parents[3]
RELEASED = json.loads(Path(__file__).with_name("24e36fc-names.json").read_text())


@pytest.mark.parametrize("page", ["errors", "agent-states", "metrics", "settings", "commands"])
def test_the_reference_has_every_released_name(page):
    rows = re.findall(r"^\| `([^`]+)`", (ROOT / f"docs/reference/{page}.md").read_text(), re.MULTILINE)
    without_arguments = (re.sub(r" [A-Z\[{].*", "", row) for row in rows)

    assert set(RELEASED[page]) - {*rows, *without_arguments} == set()


def test_every_released_playbook_and_role_exists():
    assert [path for path in RELEASED["paths"] if not (ROOT / path).exists()] == []


def field_paths(kind, prefix=""):
    """The name of every field of a dataclass, and of the dataclasses within it."""
    if dataclasses.is_dataclass(kind):
        hints = typing.get_type_hints(kind)
        for field in dataclasses.fields(kind):
            yield prefix + field.name
            yield from field_paths(hints[field.name], f"{prefix}{field.name}.")
    for inner in typing.get_args(kind):
        yield from field_paths(inner, prefix)


def test_a_report_keeps_the_fields_that_released_agents_read():
    assert set(RELEASED["report"]) - set(field_paths(NodeReport)) == set()
