"""Every AWS client has its service's type, so that mypy checks its calls against AWS's models."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CHECKED = ("src/primacy", "src/primacy_base", "src/failover_agent", "plugins", "tools")
SERVICES = (
    "cloudformation|stacks|cloudwatch|dynamodb|ec2|elb|elbv2|iam|kms|logs|route53|s3|manager|secrets_manager"
    "|quotas|sns|ssm|sts"
)
CLIENT = re.compile(rf"_?({SERVICES}|(\w+_)?client)")
UNTYPED = re.compile(r"Any|Callable\[(\.\.\.|\[\]|\[str\]), Any\]")
EXCEPTIONS = {"tools/rehearsal/aws.py: client"}  # for SQS, which only the tests use


def untyped(source: str) -> Iterator[str]:
    """Yield the parameters, fields and functions that are named like a client, and hide its type."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.arg):
            name, annotation = node.arg, node.annotation
        elif isinstance(node, ast.AnnAssign):
            name, annotation = ast.unparse(node.target).removeprefix("self."), node.annotation
        elif isinstance(node, ast.FunctionDef):
            name, annotation = node.name, node.returns
        else:
            continue
        if annotation and CLIENT.fullmatch(name) and UNTYPED.fullmatch(ast.unparse(annotation)):
            yield name


@cache
def sources() -> dict[str, str]:
    files = (file for directory in CHECKED for file in (ROOT / directory).rglob("*.py"))
    return {str(file.relative_to(ROOT)): file.read_text() for file in files}


def test_no_client_is_annotated_as_any() -> None:
    suspects = {
        file: text for file, text in sources().items() if "Any" in text and re.search("boto|aws", text)
    }

    assert {f"{file}: {name}" for file, text in suspects.items() for name in untyped(text)} == EXCEPTIONS


def test_the_stubs_are_imported_only_for_mypy() -> None:
    """Nodes and installed controllers do not have them."""
    at_run_time = re.compile(r"^(from|import) mypy_boto3", re.MULTILINE)

    assert [file for file, text in sources().items() if at_run_time.search(text)] == []


@pytest.mark.parametrize(
    "source",
    [
        "def find(ec2: Any): ...",
        "def find(client: Callable[[], Any]): ...",
        "def _client() -> Any: ...",
        "class Lock:\n    dynamodb: Any",
        "self._s3: Any = make()",
    ],
)
def test_an_untyped_client_is_found(source: str) -> None:
    assert len(list(untyped(source))) == 1
