"""Every rule number that is cited has its section in docs/development/safety-rules.md, and what that names exists."""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/development/safety-rules.md"
AGENT = ROOT / "src/failover_agent"
# Whoever cites a rule does it in text. `S3` is AWS's, too; it has a section either way.
CITING = ("src", "roles", "plugins", "playbooks", "molecule", "inventory", "tests", "docs")
TEXT = {".py", ".md", ".yml", ".toml", ".j2", ".sh", ".conf", ".service"}
LETTERS = "".join(re.findall(r"^## ([A-Z]): ", PAGE.read_text(), flags=re.MULTILINE))  # one per chapter
NUMBER = re.compile(rf"\b[{LETTERS}][1-9][0-9]?\b")


def sections() -> dict[str, str]:
    """The text of each rule, by number."""
    found: dict[str, str] = {}
    for text in re.split(r"^##+ ", PAGE.read_text(), flags=re.MULTILINE):
        if match := re.match(rf"({NUMBER.pattern}): ", text):
            assert match[1] not in found, f"{match[1]} has two sections"
            found[match[1]] = text.replace("\n  ", " ")  # an item that goes on is one line
    return found


def where(text: str) -> tuple[str, str]:
    """What a section says after "Kept in", and after "Tested by"."""
    match = re.search(r"^- Kept in (.+)\. Tested by (.+)\.$", text, flags=re.MULTILINE)
    assert match, text
    return match[1], match[2]


def texts(folder: Path) -> dict[Path, str]:
    return {path: path.read_text() for path in sorted(folder.rglob("*")) if path.suffix in TEXT}


def cited() -> dict[str, Path]:
    """Rule number → a file that cites it."""
    found = {path: text for room in CITING for path, text in texts(ROOT / room).items() if path != PAGE}
    return {number: path for path, text in found.items() for number in NUMBER.findall(text)}


def planted() -> set[str]:
    """The rules of which one is left out on purpose somewhere."""
    names = [path.stem for path in (ROOT / "tests/sim/mutants").glob("*_*.py")]
    return {name.split("_")[0].upper() for name in names} & set(sections())


def test_every_rule_that_is_cited_has_a_section() -> None:
    assert {number: by for number, by in cited().items() if number not in sections()} == {}


def test_no_section_is_a_rule_that_nobody_cites() -> None:
    assert set(sections()) - set(cited()) == set()


def test_a_section_says_that_its_rule_is_planted_where_it_is() -> None:
    assert {number for number, text in sections().items() if "planted" in where(text)[1]} == planted()


def test_every_rule_has_its_counter_example() -> None:
    assert [number for number, text in sections().items() if "- **Without it:** " not in text] == []


def test_the_folders_that_keep_a_rule_cite_its_number() -> None:
    for number, text in sections().items():
        for name in re.findall(r"`([^`]+)`", where(text)[0]):
            folder = next(place for place in (AGENT / name, ROOT / name) if place.is_dir())
            assert any(number in NUMBER.findall(text) for text in texts(folder).values()), f"{number}: {name}"


def test_every_test_that_a_section_names_exists() -> None:
    there = {path.name for path in (ROOT / "tests").rglob("test_*.py")}
    for number, text in sections().items():
        for name in re.findall(r"`([^`]+)`", where(text)[1]):
            assert name in there or (ROOT / name).is_dir(), f"{number}: {name}"
