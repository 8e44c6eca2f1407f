"""Lists what a change of primary leaves behind, from this node's server. A standby has the catalogs too.

The question before a switchover waits for this list, and psql answers sooner than psycopg is imported.
"""

from __future__ import annotations

import json
from pathlib import Path

from failover_agent.config import Config
from primacy.node.ctl.control import agent_config
from primacy_base.common import programs, session_options, switchover_loss, unlogged_files, wait
from primacy_base.common.psql import psql
from primacy_base.common.switchover_loss import SwitchoverLoss

TIMEOUT_S = 2
LIST_S = 10.0  # for all databases
_SETTINGS = {
    "statement_timeout": TIMEOUT_S * 1000,
    "default_transaction_read_only": "on",
    "session_preload_libraries": "",
}
# An unlogged sequence starts over, which goes without saying if its own table is emptied.
_UNLOGGED = """
SELECT oid::regclass || CASE relkind WHEN 'S' THEN ' (a sequence)' ELSE '' END FROM pg_class c
 WHERE relpersistence = 'u' AND (relkind = 'r' OR relkind = 'S' AND NOT EXISTS (
   SELECT FROM pg_depend JOIN pg_class t ON (t.tableoid, t.oid) = (refclassid, refobjid)
    WHERE (classid, objid) = (c.tableoid, c.oid) AND t.relpersistence = 'u')) ORDER BY 1
"""
_LOGICAL_SLOTS = """
SELECT slot_name FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary AND wal_status <> 'lost'
"""


def unlogged_tables(config_path: Path) -> SwitchoverLoss:
    """Return the unlogged tables and sequences, with or without rows, which only the primary can tell."""
    until = wait.now() + LIST_S
    config = agent_config(config_path)
    try:
        oids = unlogged_files.database_oids(config.postgres.data_dir, config.postgres.version)
    except OSError:
        return SwitchoverLoss(unlogged_tables=None)

    databases = _column(config, "postgres", switchover_loss.databases_query(oids)) if oids else []
    if databases is None:
        return SwitchoverLoss(unlogged_tables=None)

    tables: list[str] = []
    unsearched = []
    for database in databases:
        found = _column(config, database, _UNLOGGED) if wait.now() < until else None
        if found is None:
            unsearched.append(database)
        else:
            tables += (f"{database}.{table}" for table in found)
    return SwitchoverLoss(unlogged_tables=tables, unlogged_unknown=switchover_loss.unsearched(unsearched))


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
