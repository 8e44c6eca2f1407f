"""Spare Ansible's workers the work that each of them would repeat.

Ansible forks a worker for every task and host. Each one compiles its templates, loads its filters and, by
collecting garbage, copies the pages that it shares with its parent.
"""

from __future__ import annotations

import contextlib
import gc
import hashlib
import importlib
import marshal
import os
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from types import CodeType
from typing import Any

import jinja2
from ansible import release
from ansible._internal._templating import _jinja_bits
from ansible.module_utils._internal import _datatag
from ansible.plugins.loader import filter_loader, lookup_loader, test_loader
from jinja2.environment import TemplateExpression

ROOT = Path(__file__).parents[2]
COMPILED = ROOT / ".cache/templates"
LOOKUPS = ("env", "file", "template", "vars")
VERSIONS = (sys.implementation.cache_tag, release.__version__, jinja2.__version__)
SYNTAX = (
    *(f"{kind}_{end}_string" for kind in ("block", "variable", "comment") for end in ("start", "end")),
    *("line_statement_prefix", "line_comment_prefix", "trim_blocks", "lstrip_blocks"),
    *("newline_sequence", "keep_trailing_newline"),
)
Environment: Any = _jinja_bits.AnsibleEnvironment


@cache
def prepare() -> None:
    """Call this in ansible-playbook's main process, before its first task."""
    Environment.compile = _compile
    Environment.compile_expression = _compile_expression
    filter_loader.get, test_loader.get = cache(filter_loader.get), cache(test_loader.get)
    # Each use of a role copies its files in depth. Like `str`, a tagged string never changes.
    _datatag._AnsibleTaggedStr.__deepcopy__ = lambda text, _memo: text
    os.register_at_fork(before=_load_plugins, after_in_child=gc.freeze)


@cache
def _load_plugins() -> None:
    for name in LOOKUPS:
        lookup_loader.get(f"ansible.builtin.{name}", class_only=True)
    filter_loader.get("bool")
    test_loader.get("file")
    for file in (ROOT / "plugins/filter").glob("*.py"):
        with contextlib.suppress(ImportError):  # a playbook of another release has other filters
            module = importlib.import_module(
                f"ansible_collections.primacy.primacy.plugins.filter.{file.stem}"
            )
            for name in module.FilterModule().filters():
                filter_loader.get(f"primacy.primacy.{name}")


def _compile(environment: Any, source: Any, *words: Any, **more: Any) -> Any:
    def anew() -> Any:
        return jinja2.Environment.compile(environment, source, *words, **more)

    is_plain = isinstance(source, str) and not words and not more
    return _cached(environment, "template", source, anew) if is_plain else anew()


def _compile_expression(environment: Any, source: str, undefined_to_none: bool = True) -> TemplateExpression:
    def anew() -> CodeType:
        parser = jinja2.parser.Parser(environment, source, state="variable")
        expression = parser.parse_expression()
        if not parser.stream.eos:
            raise jinja2.TemplateSyntaxError("chunk after expression", parser.stream.current.lineno)
        expression.set_environment(environment)
        result = jinja2.nodes.Assign(jinja2.nodes.Name("result", "store"), expression, lineno=1)
        return jinja2.Environment.compile(environment, jinja2.nodes.Template([result], lineno=1))

    code = _cached(environment, "expression", source, anew)
    template = environment.template_class.from_code(environment, code, environment.make_globals(None))
    return TemplateExpression(template, undefined_to_none)


def _cached(environment: Any, kind: str, source: str, anew: Callable[[], CodeType]) -> CodeType:
    """The code depends only on the text and the syntax, because Ansible turns constant folding off."""
    context = _jinja_bits._TemplateCompileContext.current(optional=True)
    syntax = [getattr(environment, name) for name in SYNTAX]
    key = repr((VERSIONS, kind, context and context.escape_backslashes, syntax, source))
    file = COMPILED / hashlib.sha256(key.encode()).hexdigest()
    try:
        code: CodeType = marshal.loads(file.read_bytes())  # noqa: S302  # written below
    except (OSError, EOFError):
        code, partial = anew(), file.with_suffix(f".{os.getpid()}")
        COMPILED.mkdir(parents=True, exist_ok=True)
        partial.write_bytes(marshal.dumps(code))
        partial.replace(file)
    return code
