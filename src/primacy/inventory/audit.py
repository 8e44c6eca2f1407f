"""Adds what `primacy_audit` needs to PostgreSQL's settings."""

from __future__ import annotations

import re
from collections.abc import Mapping

from . import conf

PRELOAD = "shared_preload_libraries"
DEFAULTS = {"log_connections": True, "log_disconnections": True, "pgaudit.log": "ddl, role"}


def settings(declared: Mapping[str, object] | None, adopted: str = "") -> dict[str, object]:
    """Return `declared` with the audit's defaults, and with pgaudit after the libraries loaded so far.

    `adopted` is the configuration carried over from an adopted server, which `declared` overrides.
    """
    given = {str(name).lower(): value for name, value in (declared or {}).items() if value is not None}
    inherited = re.findall(rf"^{PRELOAD} = '(.*)'$", adopted, re.MULTILINE)
    loaded = conf.plain(given.get(PRELOAD, inherited[-1] if inherited else ""), PRELOAD).strip()
    if not re.search(r'(^|[\s,"/])pgaudit(\.so)?"?\s*(,|$)', loaded):
        loaded = f"{loaded}, pgaudit" if loaded else "pgaudit"
    return {**DEFAULTS, **given, PRELOAD: loaded}
