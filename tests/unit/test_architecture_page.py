"""Whoever looks for a line finds its folder in docs/concepts/architecture.md: each has one short row."""

from __future__ import annotations

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
AGENT = ROOT / "src/failover_agent"
MOST_WORDS = 14


def rows() -> dict[Path, str]:
    """What is said of each folder that has a row."""
    text = (ROOT / "docs/concepts/architecture.md").read_text().split("\n## Where to find a line\n")[1]
    found: dict[Path, str] = {}
    for line in text.split("\n## ")[0].splitlines():
        if line.startswith("| `"):
            _, names, what, _ = line.split("|")
            first, *others = re.findall(r"`([^`]+)`", names)
            folder = AGENT / first if (AGENT / first).is_dir() else ROOT / first
            found |= dict.fromkeys([folder, *(folder.parent / name for name in others)], what)
    return found


def folders_with_modules() -> set[Path]:
    """Packages that hold more than what explains them. `rehearsal` and the roots of the others included."""
    packages = {path.parent for path in (ROOT / "src").rglob("*.py") if path.name != "__init__.py"}
    return packages - {AGENT}


def test_every_folder_of_the_source_has_a_row() -> None:
    assert (
        sorted(str(f.relative_to(ROOT)) for f in folders_with_modules() - set(rows()) - {AGENT / "adapters"})
        == []
    )


def test_every_row_names_a_folder_that_exists() -> None:
    assert [str(folder) for folder in rows() if not folder.is_dir()] == []


def test_a_row_is_read_at_a_glance() -> None:
    assert {what for what in rows().values() if len(what.split()) > MOST_WORDS} == set()


def test_every_module_says_what_it_does() -> None:
    modules = sorted((ROOT / "src").rglob("*.py"))

    assert [
        str(m.relative_to(ROOT)) for m in modules if not ast.get_docstring(ast.parse(m.read_text()))
    ] == []


def test_where_to_add_something_names_files_that_exist() -> None:
    text = (
        (ROOT / "docs/concepts/architecture.md")
        .read_text()
        .split("\n## Where do I add …\n")[1]
        .split("\n## ")[0]
    )
    named = re.findall(r"`((?:core|runtime|errors|cli|roles|tests)/[\w./]+)`", text)

    assert named
    assert [name for name in named if not any((root / name).exists() for root in (AGENT, ROOT))] == []
