"""Tags, files and items keep the names of 0.4.0. Code that renames one must also read the old name."""

from __future__ import annotations

import re

import pytest
from tests.unit.released.record import ROOT
from tests.unit.released.stored import V0_4

SOURCES = ("src/primacy*/**/*.py", "src/failover_agent/**/*.py", "roles/**/*.yml", "playbooks/**/*.yml")


@pytest.fixture(scope="module")
def source() -> str:
    return "\n".join(file.read_text() for glob in SOURCES for file in ROOT.glob(glob))


def test_every_tag_keeps_its_key(source: str) -> None:
    assert set(V0_4["tags"]["keys"]) - set(re.findall(r"primacy:[a-z-]+", source)) == set()


def test_files_items_and_comments_keep_their_names(source: str) -> None:
    names = V0_4["names"]["files, items and comments"]

    assert [name for name in names if f'"{name}"' not in source] == []
