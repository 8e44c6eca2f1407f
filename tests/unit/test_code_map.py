"""docs/development/code-map.md has one short row for every directory with modules."""

from __future__ import annotations

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
AGENT = ROOT / "src/failover_agent"
MAP, RECIPES = (ROOT / "docs/development/code-map.md").read_text().split("\n## Adding a feature\n")
MOST_WORDS = 14


def rows() -> dict[Path, str]:
    """Return each directory's description. Further names in a row are siblings of the first."""
    found: dict[Path, str] = {}
    for names, description in re.findall(r"^\| (`.+`) \| (.+) \|$", MAP, flags=re.MULTILINE):
        first, *others = re.findall(r"`([^`]+)`", names)
        directory = AGENT / first if (AGENT / first).is_dir() else ROOT / first
        found |= dict.fromkeys([directory, *(directory.parent / name for name in others)], description)
    return found


def modules() -> list[Path]:
    return sorted(path for top in ("src", "tools") for path in (ROOT / top).rglob("*.py"))


def test_every_directory_with_modules_has_a_row() -> None:
    directories = {path.parent for path in modules() if path.name != "__init__.py"}

    assert sorted(str(path.relative_to(ROOT)) for path in directories - set(rows())) == []


def test_every_row_names_a_directory_that_exists() -> None:
    assert [str(directory) for directory in rows() if not directory.is_dir()] == []


def test_rows_are_short() -> None:
    assert {text for text in rows().values() if len(text.split()) > MOST_WORDS} == set()


def test_every_module_has_a_docstring() -> None:
    assert [str(path) for path in modules() if not ast.get_docstring(ast.parse(path.read_text()))] == []


def test_the_recipes_name_files_that_exist() -> None:
    named = re.findall(r"`((?:adapters|core|runtime|errors|cli|roles|tests)/[\w./]+)`", RECIPES)

    assert named
    assert [name for name in named if not any((root / name).exists() for root in (AGENT, ROOT))] == []
