"""Generate docs/reference/safety-rule-index.md from the rule numbers that source and tests cite."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from manual.table import table

ROOT = Path(__file__).parents[2]
RULES = ROOT / "docs/development/safety-rules.md"
SOURCE = ("src", "tools", "roles", "plugins", "playbooks", "inventory")
TESTS = ("tests", "molecule")
SUFFIXES = {".py", ".md", ".yml", ".toml", ".j2", ".sh", ".conf", ".service"}
# Amazon's service shares a rule's name. The rule is cited in parentheses, as a label or as a whole comment.
RULE_S3 = re.compile(r'\((\w\d, )*S3(, \w\d)*\)|"S3: |# S3$', re.MULTILINE)
# Test files, and the rules that they test without citing them.
UNCITED = {
    "molecule/failover_agent": "G1",
    "test_archive.py": "N8",
    "test_campaign.py": "F1",
    "test_claiming.py": "S9 P2",
    "test_cluster_agents.py": "D7",
    "test_config.py": "L5",
    "test_egress.py": "W3",
    "test_error_verdicts.py": "S8",
    "test_gate.py": "G2 G3 G5",
    "test_keeper_restarts.py": "L2",
    "test_lease_store.py": "L2 F5",
    "test_lost_gate.py": "G5",
    "test_mode_switch.py": "S3",
    "test_nat.py": "W2",
    "test_postgres.py": "S7 N1 N5",
    "test_preflight.py": "L5",
    "test_promises.py": "P1",
    "test_pure.py": "P5",
    "test_quorum_plan.py": "S1 S3",
    "test_rules.py": "N7",
    "test_seals.py": "S1 S5",
    "test_successors.py": "N4",
    "test_switchovers.py": "N3",
    "test_sync_choice.py": "S6",
    "test_synchroniser.py": "S6",
    "test_timeline_starts.py": "L6",
}
PAGE = """\
# Safety rule index

This table shows where each [safety rule](../development/safety-rules.md) is implemented and tested;
`git grep -w L3` finds the lines. Directories are relative to their package in `src`, or to the
repository. `test_search.py` is the exhaustive search in `tests/model`. The
[simulation](../development/simulation.md) lists the planted bugs.

"""


def page() -> str:
    source, tests = citations(SOURCE), citations(TESTS)
    rows = []
    for number, title in re.findall(r"^### (\w\d+): (.+)", RULES.read_text(), re.MULTILINE):
        anchor = re.sub(r"[^\w -]", "", f"{number} {title}".lower()).replace(" ", "-")
        tested = [path.name for path in tests.get(number, []) if path.name.startswith("test_")]
        tested += [name for name, numbers in UNCITED.items() if number in numbers.split()]
        mutants = list((ROOT / "tests/sim/mutants").glob(f"{number.lower()}_*.py"))
        link = f"[{number}](../development/safety-rules.md#{anchor})"
        directories = map(_directory, source.get(number, []))
        rows.append((link, _code(directories), _code(tested), str(len(mutants))))
    return PAGE + table(("rule", "source", "tests", "planted bugs"), rows)


def citations(directories: Iterable[str]) -> dict[str, list[Path]]:
    """Map each rule number to the files below `directories` that cite it, except the lists of rules."""
    letters = "".join(re.findall(r"^## ([A-Z]): ", RULES.read_text(), re.MULTILINE))
    found: dict[str, list[Path]] = {}
    for path in sorted(path for name in directories for path in (ROOT / name).rglob("*")):
        if path.suffix in SUFFIXES and "safety_rule" not in path.name.replace("-", "_"):
            text = path.read_text()
            for number in set(re.findall(rf"\b[{letters}][1-9][0-9]?\b", text)):
                if number != "S3" or RULE_S3.search(text):
                    found.setdefault(number, []).append(path.relative_to(ROOT))
    return found


def _directory(path: Path) -> str:
    """Return at most two levels of the file's directory, not counting our three packages."""
    return "/".join(
        re.sub(r"^src/(failover_agent|primacy|primacy_base)/", "", path.parent.as_posix()).split("/")[:2]
    )


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in sorted(set(names)))
