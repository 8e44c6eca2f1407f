"""Finds the kinds of cluster that a test file starts copies of, by reading it.

Only estimates and the division into shards depend on the answer. A test builds whatever it lacks.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterable
from pathlib import Path

from tests.lab.clusters import KINDS

from .features import ROOT

SHARED = frozenset({"SHARED"})
COPIES = re.compile(r"(?<!def )\b(?:copy_of|built)\(|\.conftest import shop\b")
BUILDS_ITSELF = re.compile(r"\b(?:fresh_lab|from_nothing|removed_afterwards)\(")
NAMES = re.compile(r"\bclusters(?:\.| import )(\w+(?:, (?!clusters\.)\w+)*)")


@functools.cache
def kinds_of(file: str) -> frozenset[str]:
    """Return names of tests/lab/clusters.py. A file that builds its own cluster has none."""
    path = ROOT / file
    if not file.startswith(("tests/lab/", "tests/long/")) or not path.is_file():
        return frozenset()

    text = path.read_text()
    helpers = (one for one in path.parent.glob("*.py") if not one.match("test_*.py"))
    named = _named_in([path]) or _named_in(helpers)
    if COPIES.search(text):
        return named or SHARED
    if BUILDS_ITSELF.search(text):
        return frozenset()
    if path.with_name("conftest.py").exists():
        return named
    return SHARED if file.startswith("tests/lab/") else frozenset()


def _named_in(paths: Iterable[Path]) -> frozenset[str]:
    lists = (names for path in paths for names in NAMES.findall(path.read_text()))
    return frozenset(name for names in lists for name in names.split(", ") if name in KINDS)
