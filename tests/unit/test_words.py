"""Docs, messages, task names, docstrings and identifiers use the terms of PostgreSQL's and AWS's manuals."""

import ast
import re
from pathlib import Path

import pytest
from tests.support.sources import nodes_of

ROOT = Path(__file__).parents[2]
AGENT = ROOT / "src/failover_agent"
INSTEAD = {
    "way back": "point-in-time recovery",
    "ways? out": "egress",
    "late standby|replays? late": "delayed standby",
    "heirs?": "successor",
    "pulses?": "heartbeat",
    "tickle[sd]?(?! ACK)": "reset connections",
    r"vouch\w*": "acknowledge",
    "stands? back": "cooldown",
    "ledger": "restore markers",
    "doors?": "listener",
    "carriers?": "the node that holds the virtual IP",
    "checkup": "doctor",
    "(?:is|not) whole": "healthy",
    "is away": "is unavailable",
    "goes on": "continues",
    "anew": "again",
    "unsaid": "by default",
    "shall": "should",
    "whoever": "any node",
    "folders?": "directory",
}
ANY_WITHDRAWN = re.compile(rf"\b(?:{'|'.join(INSTEAD)})\b", re.IGNORECASE)
NAMES = {"way out"}  # a check in `failoverctl doctor --json`
VAGUE = {"told", "said", "known", "wish", "looks", "asked", "insist"}  # as whole identifiers
# The agent's former private words, as any part of an identifier.
PRIVATE = re.compile(
    r"mine|note[sd]?|asked|told|said|wish|heard|look(s|ed)?|carr(y|ies|ied|iers?)|led|standing|stands_back"
    r"|way_out|order(s|ed)?|(no|some|any|every)bodys?|person|tickle[sd]?(?!_acks)|goes_on"
)
# A configuration key, a state file's field, and three error names.
RELEASED = {"way_out", "ordered_at", "CarriedByPromises", "ClientsNotTold", "NoWayOut"}
RIDDLE = re.compile(r"(What|Who|Whom|Whose|Where|Which|Whether|When|How|Why)\b")
MODULES = sorted(path for top in ("src", "tools", "plugins") for path in (ROOT / top).rglob("*.py"))
# Any edit of the first rebuilds every user's host image; the second holds released JSON labels.
EXEMPT = (ROOT / "src/ec2_lab/image", ROOT / "tools/rehearsal/benchmarks/series.py")
MODULES = [path for path in MODULES if not any(map(path.is_relative_to, EXEMPT))]
PAGES = sorted([*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"), *ROOT.glob("roles/*/README.md")])
PLAYS = sorted(path for top in ("roles", "playbooks") for path in (ROOT / top).rglob("*.yml"))


def withdrawn(text):
    """Code spans, templates, flags and parts of identifiers are names, and keep their spelling."""
    prose = re.sub(r"`[^`]*`|{{.*?}}|\S*[\w-][_/.=-]\w\S*|--\w+", " ", text)
    if not ANY_WITHDRAWN.search(prose):  # one pass, where naming the words takes one for each
        return []
    return [
        f"{found[0]!r}: write {instead!r}"
        for word, instead in INSTEAD.items()
        for found in re.finditer(rf"\b(?:{word})\b", prose, re.IGNORECASE)
    ]


def sentences(module):
    nodes = nodes_of(module)
    texts = (node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str))
    return "\n".join(text for text in texts if " " in text.strip() and text not in NAMES)


def task_names_and_messages(path):
    return "\n".join(re.findall(r"(?m)^ *(?:- name:|#|.*HINT:).*", path.read_text()))


@pytest.mark.parametrize(
    ("paths", "text_of"),
    [(PAGES, Path.read_text), (MODULES, sentences), (PLAYS, task_names_and_messages)],
    ids=["pages", "source", "ansible"],
)
def test_no_withdrawn_word_is_used(paths, text_of):
    assert paths
    assert {str(path.relative_to(ROOT)): found for path in paths if (found := withdrawn(text_of(path)))} == {}


def test_no_page_has_the_markers_of_a_merge_conflict():
    assert [path.name for path in PAGES if re.search(r"(?m)^(<{7}|>{7}) ", path.read_text())] == []


def test_a_word_is_found_in_prose_but_not_in_a_name():
    assert len(withdrawn("The heir lost its way out; see `way out`, pulse_s and --ledger.")) == 2


def test_a_docstring_begins_with_what_the_thing_is_or_does():
    documented = (ast.Module, ast.ClassDef, ast.FunctionDef)
    riddles = [
        f"{module.relative_to(ROOT)}: {text.splitlines()[0]}"
        for module in MODULES
        for node in nodes_of(module)
        if isinstance(node, documented) and RIDDLE.match(text := ast.get_docstring(node) or "")
    ]

    assert riddles == []


def bound_name(node):
    """Return the identifier that a node defines. Reading another package's attribute defines none."""
    if isinstance(node, ast.Name | ast.Attribute):
        return getattr(node, "id", getattr(node, "attr", "")) if isinstance(node.ctx, ast.Store) else ""
    if isinstance(node, ast.arg):
        return node.arg
    return node.name if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) else ""


def test_an_identifier_says_what_it_holds():
    vague = {
        f"{module.relative_to(ROOT)}: {bound_name(node)}"
        for module in MODULES
        if any(map(module.is_relative_to, (ROOT / "src/primacy", ROOT / "src/primacy_base", AGENT)))
        for node in nodes_of(module)
        if bound_name(node).strip("_").lower() in VAGUE
    }

    assert sorted(vague) == []


def has_private_word(name):
    words = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower()
    return name not in RELEASED and bool(re.search(rf"(?<![a-z])(?:{PRIVATE.pattern})(?![a-z])", words))


def test_the_agents_identifiers_use_the_fields_words():
    private = {
        f"{module.relative_to(ROOT)}: {name}"
        for module in MODULES
        if module.is_relative_to(AGENT)
        for name in {module.stem, *map(bound_name, nodes_of(module))}
        if has_private_word(name)
    }

    assert sorted(private) == []


def test_a_private_word_is_found_in_any_part_of_a_name_but_not_inside_another_word():
    names = ["_notes", "LOOK_S", "CarryOver", "fresh_heard", "failed", "determine", "ordered_at"]

    assert list(filter(has_private_word, names)) == ["_notes", "LOOK_S", "CarryOver", "fresh_heard"]
