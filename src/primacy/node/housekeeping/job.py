"""One attempt at the housekeeping of all databases, and the record of what it leaves to the next one."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy.node import databases
from primacy.node.housekeeping import tables
from primacy.node.housekeeping.lookout import APPLICATION, Lookout
from primacy.node.indexes import origin
from primacy.node.upgrade.findings import listed
from primacy_base.common import records, wait
from primacy_base.common.files import write_durably
from primacy_base.common.logfmt import log

DONE = "done"  # has the postmaster's PID, so that the unit's condition need not start this program
RECORD = "record.json"
FIRST_PAUSE_S = 30.0  # doubles with each attempt that leaves something
LONGEST_PAUSE_S = 3600.0
CLOSED = "it does not allow connections"
MISNAMED = "its name is not valid UTF-8, so no session can be opened; rename it"
_SERVER = """
SELECT pg_is_in_recovery(), pg_postmaster_start_time()::text,
       current_setting('autovacuum')::bool AND current_setting('track_counts')::bool
"""
# template0 never changes.
_DATABASES = f"""
SELECT oid, datname, datallowconn FROM pg_database
 WHERE datconnlimit <> {databases.INVALID} AND (datallowconn OR NOT datistemplate) ORDER BY oid
"""  # noqa: S608


@dataclass(frozen=True, slots=True)
class Record:
    server_started_at: str = ""
    done: tuple[int, ...] = ()  # the databases' OIDs
    pause_s: float = 0.0
    ended_at: float = 0.0


def attempt(plan: PostgresPlan, directory: Path, clock: Callable[[], float] = wait.now) -> dict[str, str]:
    """Do what is due, if this is the primary. Returns the databases that are left, with the reasons.

    Raises PostgresFailed if the server stops or ends our sessions, and OSError.
    """
    with databases.connect(plan, application_name=APPLICATION) as connection:
        postmaster = (plan.data_dir / "postmaster.pid").read_text().partition("\n")[0]
        ((is_standby, started_at, has_autovacuum),) = connection.execute(_SERVER).fetchall()
        record = records.load_or_default(Record, directory / RECORD)
        if record.server_started_at != started_at:
            record = Record(started_at)
        if is_standby or clock() < record.ended_at + record.pause_s:
            return {}

        if not tables.is_stopping():
            origin.record_primary(plan)
        found = connection.execute(_DATABASES).fetchall() if has_autovacuum else []
        due = [row for row in found if row[0] not in record.done]
        left = {name: CLOSED for _, name, is_open in due if not is_open}
        left |= {name: MISNAMED for _, name, _ in due if databases.UNDECODABLE in name}
        try:
            left |= _catch_up(plan, Lookout(connection), [name for _, name, _ in due if name not in left])
        except tables.ClusterStops:
            return {}

    done = (*record.done, *(oid for oid, name, _ in due if name not in left))
    pause_s = min(2 * record.pause_s or FIRST_PAUSE_S, LONGEST_PAUSE_S)
    records.save(directory / RECORD, Record(started_at, done, pause_s, clock()))
    if not left:
        write_durably(directory / DONE, postmaster)
        log("housekeeping-done", databases=len(done), file=sys.stderr)
    return left


def _catch_up(plan: PostgresPlan, lookout: Lookout, names: list[str]) -> dict[str, str]:
    """Analyze all databases before vacuuming any, because that is quicker and matters more."""
    reasons: dict[str, list[str]] = {name: [] for name in names}
    for step in tables.STEPS:
        for name in names:
            try:
                reasons[name] += tables.catch_up(plan, lookout, name, step)
            except PostgresFailed as error:
                lookout.require_session()
                reasons[name].append(error.args[0])
    return {name: listed(why) for name, why in reasons.items() if why}
