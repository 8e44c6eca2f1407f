"""Settings that must not be lower on a standby than on the primary whose WAL it replays.

With a lower value, recovery aborts at startup ("insufficient parameter settings"), or, from PostgreSQL 14,
pauses on a running standby (see "Hot Standby", Administrator's Overview). The control file has the primary's
values, because replay writes them there before it stops.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import DataDirectoryRefused

_TELLS_SINCE = 14  # older servers exit instead of pausing, and the next start raises the settings
_RUNNING = ", ".join(f"current_setting('{name}')::int" for name in on_disk.REQUIRED.values())


def raised(required: Mapping[str, int], files: Mapping[str, int]) -> dict[str, int]:
    """Return the required values that the configuration files do not reach, or are not known to reach."""
    return {name: least for name, least in required.items() if files.get(name, least - 1) < least}


def held_column(version: int) -> str:
    """Return SQL for the running values, in the order of REQUIRED, if replay is paused; otherwise NULL."""
    if version < _TELLS_SINCE:
        return "NULL::int[]"
    return (
        "CASE WHEN pg_is_in_recovery() THEN CASE pg_get_wal_replay_pause_state()"
        f" WHEN 'paused' THEN ARRAY[{_RUNNING}] END END"
    )


def held(plan: PostgresPlan, running: Sequence[int] | None) -> str:
    """Describe the settings that pause replay. Empty if it is not paused, or if an operator paused it.

    `running` is the value of `held_column`. An unreadable control file is read again at the next check.
    """
    if running is None:
        return ""
    try:
        required = on_disk.read_control(plan).required
    except (DataDirectoryRefused, OSError):
        return ""
    return short(required, dict(zip(on_disk.REQUIRED.values(), running, strict=True)))


def short(required: Mapping[str, int], running: Mapping[str, int]) -> str:
    """Describe each required value that `running` does not reach; empty if there is none."""
    return ", ".join(
        f"{name} is {running[name]}, the primary's {least}"
        for name, least in required.items()
        if running[name] < least
    )
