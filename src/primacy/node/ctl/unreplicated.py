"""Lists what a change of primary leaves behind, from this node's server. A standby has the catalogs too.

Every switchover waits for this list, and psql answers sooner than psycopg is imported.
"""

from __future__ import annotations

import json
from pathlib import Path

from failover_agent.config import Config
from primacy.common import database_names, programs, session_options, switchover_loss, wait
from primacy.common.psql import psql
from primacy.node.ctl.control import agent_config

TIMEOUT_S = 2
LIST_S = 10.0  # for all databases
_SETTINGS = {
    "statement_timeout": TIMEOUT_S * 1000,
    "default_transaction_read_only": "on",
    "session_preload_libraries": "",
}
_LOGICAL_SLOTS = """
SELECT slot_name FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary AND wal_status <> 'lost'
"""


def unlogged_tables(config_path: Path) -> list[str] | None:
    """Return the unlogged tables and sequences; None if the server does not answer."""
    until = wait.now() + LIST_S
    config = agent_config(config_path)
    databases = _column(config, "postgres", database_names.CONNECTABLE)
    if databases is None:
        return None

    tables: list[str] = []
    unlisted = []
    for database in databases:
        found = _column(config, database, switchover_loss.UNLOGGED) if wait.now() < until else None
        if found is None:
            unlisted.append(f"{database}.* (if any: not listed)")
        else:
            tables += (f"{database}.{table}" for table in found)
    return tables + unlisted


def logical_slots(config_path: Path) -> list[str]:
    """Return the logical slots that this server is known to have."""
    return _column(agent_config(config_path), "postgres", _LOGICAL_SLOTS) or []


def _column(config: Config, database: str, query: str) -> list[str] | None:
    server = config.postgres
    try:
        done = psql(
            f"SELECT to_json(ARRAY({query}))",  # a name may have a line break
            bin_dir=server.bin_dir,
            socket_dir=server.socket_dir,
            port=server.port,
            user=server.user,
            database=database,
            timeout_s=2 * TIMEOUT_S,  # for the login and the statement
            settings=session_options.settings(_SETTINGS, server.version),
        )
    except (programs.TookTooLong, OSError):
        return None
    return list(json.loads(done.out)) if done.ok else None
