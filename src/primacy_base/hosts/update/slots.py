"""Checks that the local server can use the output plugins of logical slots, without touching any slot."""

from __future__ import annotations

from ...common import quoting
from .services import Server

Slot = dict[str, str]  # name, plugin and database

SETTING = "output_plugin_libraries"  # older minor versions lack it, and allow every plugin
_SLOTS = """
SELECT slot_name AS name, plugin, database FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary AND wal_status IS DISTINCT FROM 'lost' ORDER BY 1"""
# A slot does not record its consumer's role, so the value of any role counts.
_ALLOWED = f"""
SELECT NULL AS database, setting AS value FROM pg_settings WHERE name = '{SETTING}'
 UNION ALL
SELECT datname, substr(entry, strpos(entry, '=') + 1)
  FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) entry
 WHERE split_part(entry, '=', 1) = '{SETTING}' AND current_setting('{SETTING}', true) IS NOT NULL
"""  # noqa: S608


def working(server: Server) -> list[Slot]:
    """Return the server's own slots that it can serve now. Raises Failure."""
    slots = server.rows(_SLOTS) if server.answers() else []
    broken = problems(server, slots)
    return [slot for slot in slots if slot["name"] not in broken]


def problems(server: Server, slots: list[Slot]) -> dict[str, str]:
    """Return a sentence for each slot, by name, that the server could not serve. Raises Failure."""
    allowed = server.rows(_ALLOWED) if slots else []
    found = {}
    for slot in slots:
        values = [row["value"] for row in allowed if row["database"] in (None, slot["database"])]
        if values and not any(slot["plugin"] in quoting.list_elements(value) for value in values):
            why = f"is not in {SETTING}"
        elif error := server.error(f"LOAD {quoting.literal(slot['plugin'])}"):
            why = f"cannot be loaded ({error})"
        else:
            continue
        found[slot["name"]] = f"the plugin {slot['plugin']} of the slot {slot['name']} {why}"
    return found
