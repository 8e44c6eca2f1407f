"""Every error that a user can see has a name, and the catalog explains exactly the names in the sources."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from tests.support.sources import nodes_of

from failover_agent.errors import every_error
from primacy.node.ctl.topics import error_catalog

ROOT = Path(__file__).parents[2]
NAME = r"[A-Z][a-z0-9]+(?:[A-Z][a-z0-9]*)+"
# At the start of a line, after `[ERROR]:`, or at the start of a string or branch within Jinja or a script.
NAMED_MESSAGE = re.compile(rf"""(?:^|['"]|%}}|\]:)\s*({NAME}): """, re.MULTILINE)
HINT = re.compile(r"_?hint|'.* .*\.'", re.IGNORECASE)  # a variable or a sentence
PRODUCTS = {"PostgreSQL", "DynamoDB", "PgBouncer", "CloudWatch"}
# These functions take one of AWS's names first, or a type's.
NOT_ERRORS = {"get", "pop", "setdefault", "Statement", "_allow", "_allow_key", "_ask", "_calling", "cast"}


def files(*suffixes: str) -> list[Path]:
    tops = ("src/primacy", "src/primacy_base", "plugins", "roles", "playbooks")
    found = (path for top in tops for path in (ROOT / top).rglob("*") if path.suffix in suffixes)
    return sorted(path for path in found if "collections" not in path.parts)


@cache
def python_nodes() -> list[tuple[Path, ast.AST]]:
    return [(path, node) for path in files(".py") for node in nodes_of(path)]


@cache
def yaml_nodes() -> list[tuple[Path, Any]]:
    def walk(node: Any) -> Iterator[Any]:
        yield node
        for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
            yield from walk(child)

    loaded = ((path, yaml.load(path.read_text(), yaml.CBaseLoader)) for path in files(".yml"))  # noqa: S506
    return [(path, node) for path, document in loaded for node in walk(document)]


def literals(node: ast.AST) -> list[str]:
    """Return the strings that an expression can be, or begin with."""
    if isinstance(node, ast.IfExp):
        return literals(node.body) + literals(node.orelse)
    if isinstance(node, ast.JoinedStr | ast.BinOp):
        return literals(node.values[0] if isinstance(node, ast.JoinedStr) else node.left)
    return [node.value] if isinstance(node, ast.Constant) and isinstance(node.value, str) else []


def called(call: ast.Call) -> str:
    return getattr(call.func, "attr", getattr(call.func, "id", ""))


@cache
def strings() -> list[str]:
    in_python = [
        text for _, node in python_nodes() if isinstance(node, ast.Constant) for text in literals(node)
    ]
    in_yaml = [node for _, node in yaml_nodes() if isinstance(node, str)]
    return in_python + in_yaml + [path.read_text() for path in files(".sh")]


def named_by(node: ast.AST) -> list[str]:
    """Return the names in `Failure("Name", …)` and its kin, in `("Name", hint)` and in `ERROR = "Name"`."""
    match node:
        case ast.Call(args=[first, *_]) if re.search("Failure|Failed|Refused|Rejected", called(node)):
            return [text for text in literals(first) if re.fullmatch(r"[A-Z]\w+", text)]
        case ast.Call(args=[first, _, *_]) if called(node) not in NOT_ERRORS:
            candidates = literals(first)
        case ast.Tuple(elts=[ast.Constant() as first, second, *_]) if HINT.fullmatch(ast.unparse(second)):
            candidates = literals(first)
        case ast.Assign(targets=[ast.Name(id=target)]) if re.search("error$|^(code|name)$", target, re.I):
            candidates = literals(node.value)
        case _:
            return []
    return [text for text in candidates if re.fullmatch(NAME, text)]


def named_by_class() -> set[str]:
    """Return the subclasses of Failure that pass their class's name to it, and their descendants."""
    classes = [node for _, node in python_nodes() if isinstance(node, ast.ClassDef) and node.bases]
    failures = (cls for cls in classes if ast.unparse(cls.bases[0]).endswith("Failure"))
    names = [cls.name for cls in failures if "type(self).__name__" in ast.unparse(cls)]
    for name in names:  # grows meanwhile
        names += [cls.name for cls in classes if ast.unparse(cls.bases[0]) == name]
    return set(names)


def names_in_sources() -> set[str]:
    in_messages = {name for text in strings() for name in NAMED_MESSAGE.findall(text)}
    return in_messages.union(named_by_class(), *(named_by(node) for _, node in python_nodes())) - PRODUCTS


def test_every_name_in_the_sources_is_explained() -> None:
    explained = {*error_catalog(), *(cls.__name__ for cls in every_error())}

    assert sorted(names_in_sources() - explained) == [], "add them to src/primacy/node/ctl/errors"


def test_the_catalog_has_no_name_that_nothing_raises() -> None:
    unused = set(error_catalog()) - names_in_sources() - set(strings())

    assert sorted(unused) == []


def test_no_name_is_explained_twice() -> None:
    catalog = (path.read_text() for path in (ROOT / "src/primacy/node/ctl/errors").glob("*.toml"))
    names = [name for text in catalog for name in re.findall(r"^(\w+) = ", text, re.MULTILINE)]
    names += [cls.__name__ for cls in every_error()]

    assert sorted({name for name in names if names.count(name) > 1}) == []


def test_every_task_that_stops_a_playbook_names_its_error() -> None:
    """A message that begins with an expression passes on the named errors of a filter or a program."""
    unnamed = [
        f"{path.relative_to(ROOT)}: {task.get('name')}"
        for path, task in yaml_nodes()
        if isinstance(task, dict)
        for module, key in (("ansible.builtin.fail", "msg"), ("ansible.builtin.assert", "fail_msg"))
        if module in task and not re.match(rf"\s*({NAME}: |{{[{{%])", task[module].get(key, ""))
    ]

    assert unnamed == []


def test_no_program_exits_with_a_message_without_a_name() -> None:
    unnamed = [
        f"{path.relative_to(ROOT)}:{node.lineno}: {text}"
        for path, node in python_nodes()
        if isinstance(node, ast.Call) and called(node) in ("exit", "SystemExit", "fail_json")
        for argument in (*node.args[:1], *(word.value for word in node.keywords if word.arg == "msg"))
        for text in literals(argument)
        if not re.match(rf"{NAME}: ", text)
    ]

    assert unnamed == []
