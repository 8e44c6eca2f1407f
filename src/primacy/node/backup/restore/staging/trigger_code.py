"""Reads from the source of a trigger or a rule where it may put a row's values. Pure.

It does not parse, so it errs towards finding too much.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from primacy_base.common import quoting

WHOLE_ROW = "*"
_COPY_NOTHING = (
    *("moddatetime", "insert_username", "autoinc", "suppress_redundant_updates_trigger", "lo_manage"),
    *("triggered_change_notification", "insert_blocker", "cron_job_cache_invalidate"),
)
_NAME = r'(?:"(?:[^"]|"")+"|[^\W\d][\w$]*)'
_QUALIFIED = rf"(?:ONLY\s+)?(?:({_NAME})\s*\.\s*)?({_NAME})"
_TEXT = re.compile(
    r"""("[^"]*")|--[^\n]*|/\*.*?\*/|\bE'(?:[^'\\]|\\.)*'|'[^']*'""", re.DOTALL | re.IGNORECASE
)


def _pattern(text: str) -> re.Pattern[str]:
    return re.compile(text, re.DOTALL | re.IGNORECASE)


_CONDITION = _pattern(r"\b(?:(?<!END )IF|ELSE?IF|WHEN)\b[^;]*?\bTHEN\b")
# A condition without a subquery ends with its statement, or with the subquery that it is in.
_FILTER = _pattern(r"\bWHERE\b(?:(?!\b(?:SELECT|UNION|RETURNING|ON|LOOP)\b)[^;()])*|\bRETURN\s+(?:NEW|OLD)\b")
_WRITTEN = _pattern(rf"\b(?:(?:INSERT|MERGE)\s+INTO|UPDATE|DELETE\s+FROM)\s+{_QUALIFIED}")
_READ = _pattern(rf"\b(?:FROM|JOIN)\s+{_QUALIFIED}")
_SET = _pattern(rf"(?:\bSET\s|,)\s*({_NAME})\s*=")
_STATEMENT_START = r"(?:^|;|\b(?:BEGIN|THEN|ELSE|LOOP)\b)\s*"
_ASSIGNED = _pattern(rf"{_STATEMENT_START}NEW\s*\.\s*({_NAME})[^;=]*=([^;]*)")
_SELECTED = _pattern(rf"\bINTO\s+(?:STRICT\s+)?((?:[\w.\"]+\s*,\s*)*NEW\s*\.\s*{_NAME}(?:\s*,\s*[\w.\"]+)*)")
_OF_NEW = _pattern(rf"\bNEW\b(?:\s*\.\s*({_NAME}))?")
_VARIABLE = _pattern(rf"(?:\bDECLARE\s|;)\s*({_NAME})")
_DECLARATIONS = _pattern(r"\bDECLARE\b.*?(?=\bBEGIN\b)")
_UNREADABLE = _pattern(
    rf"\bEXECUTE\b|{_STATEMENT_START}NEW\s*:?=|\bINTO\s+(?:STRICT\s+)?NEW\b(?!\s*\.)"
    r"|\bALIAS\s+FOR\s+(?:NEW|OLD)\b|\bRETURN\s+(?!NEW\b|OLD\b|NULL\b|COALESCE\b|CASE\b)(?=\S)"
)
_OLD = _pattern(r"\bOLD\b")
_HAS_VALUES = _pattern(r"\b(?:NEW|OLD|FROM)\b")
_MAY_REFUSE = _pattern(r"\bRAISE\b|\bASSERT\b|\bRETURN\s+(?!NEW\b)")


class Function(NamedTuple):
    name: str
    language: str
    source: str  # the symbol, if it is in C


class TableName(NamedTuple):
    schema: str  # empty if it is not qualified
    name: str


@dataclass(frozen=True, slots=True)
class Effects:
    computed: Mapping[str, frozenset[str]] = field(default_factory=dict)  # columns of NEW, and their inputs
    written: frozenset[TableName] = frozenset()
    updated_columns: frozenset[str] = frozenset()  # of any of those tables
    read: frozenset[TableName] = frozenset()
    words: frozenset[str] = frozenset()
    copies_old: bool = False
    may_refuse: bool = False  # it can raise an error, or skip a row's change
    is_unreadable: bool = False


def of_trigger(function: Function, arguments: Sequence[str], users: Sequence[Function]) -> Effects:
    """`users` are the database's own functions, which the trigger may call."""
    if function.source.startswith("tsvector_update_trigger_by") and arguments:
        return Effects({arguments[0]: frozenset(arguments[2:])})
    if function.language != "plpgsql":
        return Effects(is_unreadable=not function.source.endswith(_COPY_NOTHING))
    return of_source(function.source, users)


def of_source(source: str, users: Sequence[Function]) -> Effects:
    """Read a PL/pgSQL trigger function, or a rule's actions."""
    own = _code(source)
    called = _called(own, users)
    whole = ";".join([own, *(_code(function.source) for function in called)])
    values = _FILTER.sub(" ", _CONDITION.sub(" THEN ", whole))

    has_other_language = any(function.language not in ("sql", "plpgsql") for function in called)
    is_dynamic = "execute" in _words(whole)
    return Effects(
        computed=_computed(own),
        written=_tables(_WRITTEN, whole) if _HAS_VALUES.search(values) else frozenset(),
        updated_columns=frozenset(map(_unquoted, _SET.findall(values))),
        read=_tables(_READ, whole),
        words=_words(whole),
        copies_old=bool(_OLD.search(values)),
        may_refuse=bool(_MAY_REFUSE.search(own)),
        is_unreadable=has_other_language or is_dynamic or bool(_UNREADABLE.search(own)),
    )


def _code(source: str) -> str:
    return _TEXT.sub(lambda match: match[1] or " ", source)


def _called(code: str, users: Sequence[Function]) -> list[Function]:
    """Return the functions that the code calls, also through others."""
    found: list[Function] = []
    waiting = [code]
    while waiting:
        names = set(map(_unquoted, re.findall(rf"(?<![\w$])({_NAME})\s*\(", waiting.pop())))
        further = [function for function in users if function.name in names and function not in found]
        found += further
        waiting += [_code(function.source) for function in further]
    return found


def _computed(code: str) -> dict[str, frozenset[str]]:
    """An expression with a variable, a query or the old row may depend on any column that the code reads."""
    declared = (_VARIABLE.findall(section) for section in _DECLARATIONS.findall(code))
    indirect = {"old", "select", *(_unquoted(name) for names in declared for name in names)}
    any_input = _columns(_FILTER.sub(" ", code)) | _columns(_OLD.sub("NEW", _FILTER.sub(" ", code)))

    computed: dict[str, frozenset[str]] = {}
    for column, expression in _assignments(code):
        inputs = any_input if indirect & _words(expression) else _columns(expression)
        computed[column] = computed.get(column, frozenset()) | inputs - {column}
    return computed


def _assignments(code: str) -> Iterator[tuple[str, str]]:
    for column, expression in _ASSIGNED.findall(code):
        yield _unquoted(column), expression
    for targets in _SELECTED.findall(code):
        yield from ((column, "select") for column in _columns(targets))


def _columns(code: str) -> frozenset[str]:
    return frozenset(_unquoted(name) or WHOLE_ROW for name in _OF_NEW.findall(code))


def _tables(pattern: re.Pattern[str], code: str) -> frozenset[TableName]:
    return frozenset(TableName(_unquoted(schema), _unquoted(name)) for schema, name in pattern.findall(code))


def _words(code: str) -> frozenset[str]:
    return frozenset(map(_unquoted, re.findall(_NAME, code)))


def _unquoted(name: str) -> str:
    return quoting.unquoted(name) if name.startswith('"') else name.lower()
