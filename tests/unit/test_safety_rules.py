"""Every cited safety rule has a section with a counter-example, source that cites it, and a test."""

from __future__ import annotations

import re

from manual.safety_rules import ROOT, RULES, SOURCE, TESTS, UNCITED, citations, page


def sections() -> dict[str, str]:
    """Return the text of each rule, by number."""
    found: dict[str, str] = {}
    for text in re.split(r"^##+ ", RULES.read_text(), flags=re.MULTILINE):
        if match := re.match(r"([A-Z]\d+): ", text):
            assert match[1] not in found, f"{match[1]} has two sections"
            found[match[1]] = text
    return found


def test_every_cited_rule_has_a_section() -> None:
    cited, known = citations((*SOURCE, *TESTS, "docs")), sections()

    assert {number: files for number, files in cited.items() if number not in known} == {}


def test_every_rule_is_cited_by_the_source() -> None:
    assert set(sections()) - set(citations(SOURCE)) == set()


def test_every_rule_has_a_counter_example() -> None:
    assert [number for number, text in sections().items() if "\n*Without it:* " not in text] == []


def test_the_index_names_a_test_for_every_rule() -> None:
    assert re.findall(r"^\| \[(\w+)\].*`test_", page(), flags=re.MULTILINE) == list(sections())


def test_the_tests_that_are_listed_by_hand_and_their_rules_exist() -> None:
    files = {path.name for path in (ROOT / "tests").rglob("test_*.py")}

    assert [name for name in UNCITED if name not in files and not (ROOT / name).is_dir()] == []
    assert set(" ".join(UNCITED.values()).split()) <= set(sections())


def test_amazon_s3_is_not_a_citation_of_rule_s3() -> None:
    names = {path.name for path in citations(["src"])["S3"]}

    assert "quorum.py" in names
    assert "bucket.py" not in names
