"""Adds what `primacy_audit` needs to PostgreSQL's settings."""

from __future__ import annotations

from collections.abc import Mapping

from . import conf

DEFAULTS = {"log_connections": True, "log_disconnections": True, "pgaudit.log": "ddl, role"}


def settings(declared: Mapping[str, object] | None, adopted: str = "") -> dict[str, object]:
    """Return `declared` with the audit's defaults, and with pgaudit after the libraries loaded so far.

    `adopted` is the configuration carried over from an adopted server, which `declared` overrides.
    """
    return {**DEFAULTS, **conf.with_libraries(declared, ["pgaudit"], adopted)}
