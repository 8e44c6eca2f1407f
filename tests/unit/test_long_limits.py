"""No limit of an hour or more is on a total, unless a reason is listed: such work grows with the data.

Limit its time without progress instead (`primacy_base.common.progress`), and name the constant STALLED_S.
"""

from __future__ import annotations

import ast
import math
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
HOUR_S = 3600
YEAR_S = 365 * 86400  # stands for no limit, where Ansible needs a number
LIMITING = re.compile(r"poll|wait_until|call_with_retry|deadline|wait|join|communicate")
TASK_LIMIT = re.compile(
    r"^ *(async|\w*timeout(?:_s)?): (\d+)|^ *(retries): (\d+).*\n *delay: (\d+)", re.MULTILINE
)
UNIT_LIMIT = re.compile(r"^(Timeout\w*Sec|RuntimeMaxSec)=(\d+) ?(min|h|d|)", re.MULTILINE)
UNITS_S = {"": 1, "min": 60, "h": HOUR_S, "d": 24 * HOUR_S}

ALLOWED = {
    "src/primacy_base/hosts/filesystem.py": "sent alone, so it cannot import the mechanism",
    "roles/upgrade/tasks/look.yml": "the agents undo an upgrade after a day at most",
}


def seconds(node: ast.AST, constants: dict[str, float]) -> float:
    """Return the value of a product of numbers and constants, or 0 for any other expression."""
    if isinstance(node, ast.Constant) and isinstance(node.value, int | float):
        return node.value
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult):
        return seconds(node.left, constants) * seconds(node.right, constants)
    return constants.get(node.id, 0) if isinstance(node, ast.Name) else 0


def limits_in_python(text: str) -> Iterator[float]:
    tree = ast.parse(text)
    constants: dict[str, float] = {}
    for statement in tree.body:
        if isinstance(statement, ast.Assign) and isinstance(statement.targets[0], ast.Name):
            constants[statement.targets[0].id] = seconds(statement.value, constants)

    for call in (node for node in ast.walk(tree) if isinstance(node, ast.Call)):
        name = getattr(call.func, "attr", getattr(call.func, "id", ""))
        named = [one.value for one in call.keywords if one.arg in ("timeout", "timeout_s")]
        for argument in (*named, *(call.args if LIMITING.fullmatch(name) else ())):
            yield seconds(argument, constants)


def limits_in_roles(text: str) -> Iterator[float]:
    for _, limit_s, _, retries, delay_s in TASK_LIMIT.findall(text):
        yield int(limit_s) if limit_s else math.prod((int(retries), int(delay_s)))
    for _, count, unit in UNIT_LIMIT.findall(text):
        yield int(count) * UNITS_S[unit]


def has_long_limit(name: str, text: str) -> bool:
    limits = limits_in_python(text) if name.endswith(".py") else limits_in_roles(text)
    return any(HOUR_S <= limit_s < YEAR_S for limit_s in limits)


def test_only_the_listed_files_limit_a_total_to_an_hour_or_more() -> None:
    patterns = (
        "src/primacy*/**/*.py",
        "src/failover_agent/**/*.py",
        "playbooks/*.yml",
        "playbooks/internal/*.yml",
    )
    patterns += ("roles/*/tasks/*.yml", "roles/*/*/*.service*")
    paths = [path for pattern in patterns for path in ROOT.glob(pattern)]

    found = {str(path.relative_to(ROOT)) for path in paths if has_long_limit(path.name, path.read_text())}

    assert sorted(found - ALLOWED.keys()) == []
    assert sorted(ALLOWED.keys() - found) == []


@pytest.mark.parametrize(
    ("name", "text", "is_found"),
    [
        ("a.py", "COPY_S = 24 * 3600.0\nprograms.run(argv, timeout_s=COPY_S)", True),
        ("a.py", "COPY_S = 24 * 3600.0\nprograms.run(argv, timeout_s=Stall(COPY_S))", False),
        ("a.py", "poll(7200, 1)", True),
        ("a.yml", "  async: 604800", True),
        ("a.yml", "  retries: 8640\n  delay: 10", True),
        ("a.yml", "  retries: 60\n  delay: 10", False),
        ("a.service", "TimeoutStartSec=2h", True),
    ],
)
def test_a_long_limit_is_found(name: str, text: str, is_found: bool) -> None:
    assert has_long_limit(name, text) is is_found
