"""Checks for checksum failures that have not led to a mark yet, and for a damaged backup."""

from __future__ import annotations

import contextlib
from pathlib import Path

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node.backup import damage, settings
from primacy.node.backup.record import Record
from primacy.node.ctl.doctor.checks import Finding
from primacy.node.monitor.alerts.checksums import LAST_FAILURES, NOTICED_FILE, Noticed
from primacy.node.verify import suspicion
from primacy.node.verify.suspicion import Suspicion
from primacy_base.common import records
from primacy_base.common.errors import Failure

TIMEOUT_S = 5


def check_checksums(
    plan: PostgresPlan, monitor_dir: Path = suspicion.PATH.parent, backup_dir: Path = Path(settings.STATE_DIR)
) -> Finding:
    """Report both. The check `agent` reports a mark, and `postgresql` a server that is down."""
    failures = _last_failures(plan)
    databases = records.load_or_default(Noticed, monitor_dir / NOTICED_FILE).new_in(failures or {})
    databases.update(records.load_or_default(Suspicion, monitor_dir / suspicion.PATH.name).databases)
    errors = []
    if databases:
        message = f"{plan.node} has had a {Suspicion(tuple(sorted(databases)))}."
        errors.append(Failure("ChecksumFailure", message, "Run `primacy verify`, which names the pages."))
    if damaged := Record(backup_dir).read().damage:
        errors.append(Failure("BackupDamaged", f"{damaged}.", damage.REMEDY))
    found = "PostgreSQL does not answer" if failures is None else f"databases with failures: {len(failures)}"
    return Finding(found, tuple(errors))


def _last_failures(plan: PostgresPlan) -> dict[str, float] | None:
    more = {"statement_timeout": TIMEOUT_S * 1000}
    try:
        connection = session.connect(plan, "failover-doctor", connect_timeout_s=TIMEOUT_S, more=more)
        with contextlib.closing(connection):
            return dict(connection.execute(LAST_FAILURES).fetchall()[0][0])
    except psycopg.Error:
        return None
