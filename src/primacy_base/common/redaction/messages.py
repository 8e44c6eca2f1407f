"""Removes the values from PostgreSQL's messages, where our own programs quote them.

Our text around them must stay readable, so this removes only what is known to be a value. A program that
works on users' rows describes its errors with `described`, which keeps only what is known to be none.
"""

from __future__ import annotations

import re
from typing import Protocol

REMOVED = "[removed]"

# Classes of SQLSTATE whose messages name only objects and conditions.
_WITHOUT_VALUES = re.compile(r"08|0[ABLP]|2[58BD]|3[DF]|40|42(?!601)|5[34578]|72|F0|XX00[12]")
_OF_USERS_CODE = ("exec_stmt_raise", "PLy_elog_impl", "PLy_output")  # they can raise any SQLSTATE
_OF_CONSTRAINTS = "23"  # only their details have values

_UNTIL_THE_HINT = r".+?(?=\sHINT: |; hint: |\Z)"
_QUOTED = re.compile(
    r"(\bKey \(.{1,300}?\)=|\bFailing row contains |\b[Pp]arameters: (?=\$1)|\bLINE \d+: |\bCommand was: "
    r"|\b(?:CONTEXT|STATEMENT|QUERY): +|\binvalid input (?:syntax|value) for [^:\n]{1,100}: "
    r"|\bat or near (?=\")|\bvalue (?=\"[^\n]{0,200}\" is out of range)|\bmissing \"=\" after "
    r"|\bmalformed \w+ literal: |\binvalid (?:connection option|URI query parameter:|percent-encoded token:) "
    r"|(?i:\bPASSWORD\"? +)(?=E?')|\bCONNECTION (?=')|\bOPTIONS (?=\())" + _UNTIL_THE_HINT,
    re.DOTALL,
)
VERIFIER = re.compile(r"SCRAM-SHA-256\$\d+:[\w+/=$:]+|\bmd5[0-9a-f]{32}\b")


class Diagnostic(Protocol):
    @property
    def sqlstate(self) -> str | None: ...
    @property
    def message_primary(self) -> str | None: ...
    @property
    def message_detail(self) -> str | None: ...
    @property
    def source_function(self) -> str | None: ...


class DatabaseError(Protocol):
    """As psycopg raises it."""

    @property
    def diag(self) -> Diagnostic: ...


def without_quoted_values(text: str) -> str:
    """Return our message without the rows, statements and verifiers that it quotes. Its hint stays."""
    return VERIFIER.sub(REMOVED, _QUOTED.sub(rf"\1{REMOVED}", text))


def described(error: DatabaseError) -> str:
    """Return an error on one line, with as much of its message and detail as can hold no value."""
    diag = error.diag
    state = diag.sqlstate
    is_postgresqls = diag.source_function not in _OF_USERS_CODE
    if state is None:  # libpq's own
        text = str(error)
    elif is_postgresqls and _WITHOUT_VALUES.match(state):
        text = f"{diag.message_primary} {diag.message_detail or ''}"
    elif is_postgresqls and state.startswith(_OF_CONSTRAINTS):
        text = str(diag.message_primary)
    else:
        text = f"{type(error).__name__} (SQLSTATE {state}), whose message is in the server's log"
    return without_quoted_values(" ".join(text.split()))
