"""Prepares an existing data directory to become a cluster's first (L6, N1).

This runs while the server is stopped, before the agent is permitted to adopt the data. Every step can be
repeated. Replaced files are kept next to the data directory.
"""

from __future__ import annotations

import re

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import initdb_and_clone
from failover_agent.adapters.postgres.server import index_check, settings
from failover_agent.core.facts.indexes import FOREIGN
from failover_agent.errors import DataDirectoryRefused
from primacy_base.common import files
from primacy_base.common.postgres_conf import AUTO_CONF

_EMPTY_AUTO_CONFIG = (
    "# Emptied when Primacy adopted this directory: settings stand in /etc/primacy/postgresql.\n"
    "# What stood here is kept beside the data directory.\n"
)
_SETTING = re.compile(r"^\s*[A-Za-z_]", re.MULTILINE)


def prepare(plan: PostgresPlan, system_identifier: str) -> bool:
    """Prepare the data directory. True if anything had to be done.

    Raises DataDirectoryRefused for the wrong directory or an unclean one, PostgresFailed if a program fails.
    """
    control = on_disk.read_control(plan)
    if control.system_identifier != system_identifier:
        raise DataDirectoryRefused(
            f"{plan.data_dir} has system identifier {control.system_identifier}, not {system_identifier}",
            hint="Nothing was changed. Check postgresql_adopt_data_dir and the host.",
        )
    if plan.standby_signal.exists():
        return False  # the last step has already been done
    begun = plan.data_dir.with_name(f"{plan.data_dir.name}.adopting")
    if not control.clean and not begun.exists():
        raise DataDirectoryRefused(
            f"{plan.data_dir} (system {system_identifier}) is {control.state!r}, not shut down",
            hint="Nothing was changed. Start it as it ran before; stop it with `pg_ctl stop -m fast`.",
        )
    # After a power loss from here on, crash recovery in the next attempt is all that is needed.
    files.write_durably(begun, system_identifier)
    _set_auto_config_aside(plan)
    statements = [*_role_statements(plan), index_check.marking(FOREIGN)]  # (I1)
    initdb_and_clone.single_user(plan, plan.data_dir, statements, plan.config_file)
    # From here on it always starts as a standby, so nothing is written without the lease.
    settings.put_standby_signal(plan)
    files.remove_durably(begun)
    return True


def _set_auto_config_aside(plan: PostgresPlan) -> None:
    """Move ALTER SYSTEM's settings aside: they are read last and would override the agent's (S7)."""
    path = plan.data_dir / AUTO_CONF
    try:
        text = path.read_text() if path.exists() else ""
        if _SETTING.search(text):
            kept = plan.data_dir.with_name(
                f"{plan.data_dir.name}.adopted-{initdb_and_clone.utc_name()}.{AUTO_CONF}"
            )
            files.write_durably(kept, text, owner=plan.user)
            files.write_durably(path, _EMPTY_AUTO_CONFIG, owner=plan.user)
    except OSError as error:
        raise DataDirectoryRefused(
            f"{path}: {error.strerror or error}", hint="Check the disk of the data directory."
        ) from error


def _role_statements(plan: PostgresPlan) -> list[str]:
    """Return SQL that creates the cluster's own roles, or resets existing roles of the same name."""
    create, grants = initdb_and_clone.role_statements(plan)
    there = [
        f"DO $$ BEGIN {statement}; EXCEPTION WHEN duplicate_object THEN {_altered(statement)}; END $$"
        for statement in create
    ]
    return [*there, *grants]


def _altered(create: str) -> str:
    assert create.startswith((f"CREATE ROLE {REPLICATOR} ", f"CREATE ROLE {REWINDER} ")), create
    return create.replace("CREATE ROLE", "ALTER ROLE", 1)
