"""Marks the data's indexes as unchecked, and runs the program that checks and rebuilds them (I1)."""

from __future__ import annotations

import json
from dataclasses import asdict

from failover_agent.adapters import node_program
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.facts.indexes import SETTING
from failover_agent.errors import IndexesUnchecked
from failover_agent.ports import Progress
from primacy_base.common import programs

NAMES_SHOWN = 50
STALL = programs.Stall(120.0)  # it prints a new line every few seconds, and ends the statements that hang
MARK = f"""(
    SELECT substr(entry, length('{SETTING}=') + 1)
      FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) entry
     WHERE datname = 'template0' AND setrole = 0 AND starts_with(entry, '{SETTING}='))"""  # noqa: S608


def marking(state: str) -> str:
    return f"ALTER DATABASE template0 SET {SETTING} = '{state}'"


def check(plan: PostgresPlan, state_after: str, progress: Progress) -> str:
    """See `ports.Postgres.check_indexes`."""
    arguments = ("check-indexes", json.dumps(asdict(plan), default=str), state_after)
    try:
        answer = node_program.ask(*arguments, stall=STALL, on_line=lambda line: progress(f"indexes {line}"))
    except (node_program.NoResult, programs.TookTooLong) as error:
        raise IndexesUnchecked(str(error), hint=IndexesUnchecked.remedy) from error

    names = " ".join(answer["rebuilt"][:NAMES_SHOWN])
    return f"{answer['verified']} verified, {len(answer['rebuilt'])} rebuilt {names}".strip()
