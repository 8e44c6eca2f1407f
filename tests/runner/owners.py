"""Finds the features that a file belongs to.

Source belongs to the features that name it in features.toml. A helper of tests belongs to the features whose
tests import it, however indirectly.
"""

from __future__ import annotations

import fnmatch
import functools
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from .features import FEATURES, ROOT

IMPORT_ROOTS = (ROOT, ROOT / "tools")
# Unlike a parser, this also finds the imports of programs that tests keep in strings.
IMPORT = re.compile(r"^ *(?:from (\.*)([\w.]*) )?import (\([^)]*\)|.*)", re.MULTILINE)


def matcher(patterns: Iterable[str]) -> re.Pattern[str]:
    """Return an expression for the files that the patterns name, and the files below them."""
    return re.compile("|".join(fnmatch.translate(one + below) for one in patterns for below in ("", "/*")))


NAMED = {
    name: matcher([*feature.patterns(), f"tests/contract/{name}", f"tests/lab/{name}"])
    for name, feature in FEATURES.items()
}


def features_of(path: str) -> list[str]:
    """Return the names of the features that a change of this file can affect."""
    is_helper = path.startswith(("tests/", "tools/"))
    found = [
        name for name in FEATURES if NAMED[name].match(path) or (is_helper and path in _modules_of(name))
    ]
    return found or ([] if "/" in path else ["project"])  # such as somebody's notes


def by_feature(paths: Iterable[str]) -> dict[str, list[str]]:
    """Return the files by feature, in the order of features.toml."""
    owners = {path: features_of(path) for path in paths}
    found = {name: [path for path, names in owners.items() if name in names] for name in FEATURES}
    return {name: owned for name, owned in found.items() if owned}


@functools.cache
def _modules_of(feature: str) -> set[str]:
    """Return the feature's test files, and the modules of tests/ and tools/ that they load."""
    found: set[str] = set()
    left = {path for path in FEATURES[feature].tests() if path.endswith(".py")}
    while left:
        found |= left
        left = {loaded for module in left for loaded in _loaded_with(module)} - found
    return found


@functools.cache
def _loaded_with(module: str) -> set[str]:
    """Return the files that Python or pytest would look for. A deleted one still has its users."""
    if not (ROOT / module).is_file():
        return set()
    implied = ("__init__.py", "conftest.py") if Path(module).match("test_*.py") else ("__init__.py",)
    candidates = [ROOT / directory / name for directory in Path(module).parents for name in implied]
    for imported in _imports(ROOT / module):
        candidates += [Path(f"{imported}.py"), imported / "__init__.py"]
    return {str(path.relative_to(ROOT)) for path in candidates}


def _imports(module: Path) -> Iterator[Path]:
    """Yield the path, without a suffix, of everything that an import statement might name."""
    for dots, package, names in IMPORT.findall(module.read_text()):
        for root in [module.parents[len(dots) - 1]] if dots else IMPORT_ROOTS:
            below = root.joinpath(*package.split("."))
            if below.is_dir():
                yield from (below.joinpath(*name.split(".")) for name in re.findall(r"\w[\w.]*", names))
            if package and (dots or (root / package.partition(".")[0]).exists()):
                yield below
