"""Each mechanism that programs share has one implementation, and the lowest layers need no other package."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import pytest
from tests.support.sources import nodes_of

ROOT = Path(__file__).parents[2]
AGENT, PRIMACY, BASE = "src/failover_agent", "src/primacy", "src/primacy_base"
STAND_ALONE = "verify_account.yml sends this file alone, as an instance's user data"

# For each mechanism: the module that implements it, then the exceptions with their reasons.
ALLOWED: dict[str, dict[str, str]] = {
    "fsync": {
        f"{BASE}/common/files.py": "implements it",
        f"{BASE}/hosts/authorized_keys.py": STAND_ALONE,
        f"{BASE}/hosts/filesystem.py": STAND_ALONE,
        "plugins/module_utils/file_set.py": "stages and validates a whole set before it replaces any file",
    },
    "aws_client": {
        f"{PRIMACY}/controller/aws.py": "implements it",
        f"{AGENT}/adapters/aws/client.py": "the agent's client makes one attempt, on trimmed models",
        f"{BASE}/hosts/aws_s3/transfers.py": "runs on Debian's botocore, with the caller's credentials",
        f"{PRIMACY}/node/backup/bucket.py": "S3 on a node, with the repository's endpoint and CA",
        f"{PRIMACY}/node/rotation/secret.py": "Secrets Manager on a node, which has no primacy.controller",
        "src/primacy/cli/cluster/listing.py": "every command runs it, and boto3 is slow to import",
        "plugins/inventory/cluster.py": "must load without boto3, and checks the endpoint before any request",
    },
    "session_options": {},  # common/session_options.py builds them from a table
    "isolation": {f"{BASE}/common/isolation.py": "implements it"},
    "quote_doubling": {
        f"{BASE}/common/quoting.py": "implements it",
        f"{BASE}/common/redaction/secrets.py": "lists the spellings in which a secret may appear",
        f"{BASE}/plan/secrecy.py": "lists the spellings in which a secret may appear",
    },
    "wal_senders": {},  # common/wal_senders.py has the numbers
}
# By package: what it may import besides the standard library and, relatively, our own code.
THIRD_PARTY: dict[str, set[str]] = {
    "common": set(),
    "inventory": {"cryptography", "jinja2", "yaml"},  # Ansible needs them
    "plan": {"yaml"},
    "hosts": {"psycopg", "ldap", "botocore"},  # Debian's packages
}


@cache
def modules() -> dict[str, list[ast.AST]]:
    paths = (path for top in (AGENT, PRIMACY, BASE, "plugins") for path in sorted((ROOT / top).rglob("*.py")))
    return {str(path.relative_to(ROOT)): nodes_of(path) for path in paths}


def calls(pattern: str) -> Callable[[ast.AST], bool]:
    def matches(node: ast.AST) -> bool:
        if not isinstance(node, ast.Call):
            return False
        value = getattr(node.func, "value", None)
        owner = getattr(
            getattr(value, "func", value), "id", ""
        )  # a variable, or the function that returns it
        return bool(
            re.fullmatch(pattern, f"{owner}.{getattr(node.func, 'attr', getattr(node.func, 'id', ''))}")
        )

    return matches


def has_entry(key: str, value_type: type) -> Callable[[ast.AST], bool]:
    """Match a dictionary that gives `key` a constant of this type."""

    def matches(node: ast.AST) -> bool:
        if not isinstance(node, ast.Dict):
            return False
        entries = zip(node.keys, node.values, strict=True)
        values = [value for name, value in entries if getattr(name, "value", None) == key]
        return any(isinstance(value, ast.Constant) and type(value.value) is value_type for value in values)

    return matches


def isolates_a_server(node: ast.AST) -> bool:
    return has_entry("listen_addresses", str)(node) or has_entry("huge_pages", str)(node)


def doubles_quotes(node: ast.AST) -> bool:
    if not isinstance(node, ast.Call) or getattr(node.func, "attr", "") != "replace":
        return False
    return {getattr(arg, "value", None) for arg in node.args} in ({"'", "''"}, {'"', '""'})


FINDERS: dict[str, Callable[[ast.AST], bool]] = {
    "fsync": calls(r"(os)?\.f(data)?sync"),
    "aws_client": calls(r"boto3\.(client|resource|Session)|\w*session\.client|\w*\.create_client"),
    "session_options": lambda node: isinstance(node, ast.Constant) and "role=none" in str(node.value),
    "isolation": isolates_a_server,
    "quote_doubling": doubles_quotes,
    "wal_senders": has_entry("max_wal_senders", int),
}


@pytest.mark.parametrize("mechanism", ALLOWED)
def test_only_one_module_and_its_listed_exceptions_implement(mechanism: str) -> None:
    found = {path for path, nodes in modules().items() if any(map(FINDERS[mechanism], nodes))}

    assert sorted(found) == sorted(ALLOWED[mechanism])


@pytest.mark.parametrize(
    ("mechanism", "code"),
    [
        ("fsync", "os.fsync(fd)"),
        ("aws_client", "session.client('ec2')"),
        ("aws_client", "default_session().client('ec2')"),
        ("session_options", "options = f'-c role=none {more}'"),
        ("isolation", "own = {'listen_addresses': '', 'port': 1}"),
        ("quote_doubling", """text.replace("'", "''")"""),
        ("wal_senders", "defaults = {'max_wal_senders': 20}"),
    ],
)
def test_a_second_implementation_is_found(mechanism: str, code: str) -> None:
    assert any(map(FINDERS[mechanism], ast.walk(ast.parse(code))))


def absolute_imports(nodes: list[ast.AST]) -> Iterator[str]:
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            package = (node.module or "").partition(".")[0]
            if not package.startswith("mypy_boto3_"):  # only mypy imports it: test_typed_clients.py
                yield package


@pytest.mark.parametrize("package", THIRD_PARTY)
def test_only_the_standard_library_and_listed_packages_are_imported_by(package: str) -> None:
    """Ansible imports these packages under other names, so even `primacy` is not available to them."""
    inside = (nodes for path, nodes in modules().items() if path.startswith(f"{BASE}/{package}/"))

    assert {name for nodes in inside for name in absolute_imports(nodes)} - sys.stdlib_module_names == (
        THIRD_PARTY[package]
    )
