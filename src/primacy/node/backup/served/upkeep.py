"""The backup timer's part of the record: the terms of a pair, and changes that no switch has recorded."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path

from failover_agent.errors import AgentError
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore.times import US, from_seconds
from primacy.node.backup.runner import Permission
from primacy.node.backup.served import store
from primacy.node.backup.served.periods import Period, Served, in_order
from primacy.node.backup.settings import Settings
from primacy_base.common import records
from primacy_base.common.logfmt import log

PARTNER_S = 20.0  # nobody waits for the timer
SWITCH_S = 300  # after this time, no switch is going to record its outcome
HAS_MIGRATION = "SELECT to_regnamespace('primacy_migration_state') IS NOT NULL"


def run(settings: Settings, catalog: Catalog) -> None:
    """Complete the record. A failure is only logged, because the next run repeats it. Raises NotAllowed."""
    try:
        repository = Repository(settings)
        _store_left(settings, repository)
        generations = repository.generations()
        stored = repository.periods.read(generations)
        new = _terms(settings, repository, catalog, stored)
        if stored or len(generations) > 1:
            new += _observed(settings, catalog, stored)
        if new:
            repository.periods.add(settings.stanza, new)
    except AgentError as error:
        log("serving-not-recorded", because=error.args[0])


def _store_left(settings: Settings, repository: Repository) -> None:
    path = Path(settings.state_dir, store.LEFT_FILE)
    if periods := records.load_or_default(store.Left, path).periods:
        repository.periods.add(settings.stanza, periods)
        path.unlink()


def _terms(
    settings: Settings, repository: Repository, catalog: Catalog, stored: list[Period]
) -> list[Period]:
    """Return the new terms of both clusters. The partner's are copied, because its region may be lost."""
    config = Path(settings.config)
    _, periods = store.of_partner(config, PARTNER_S)

    recorded = Served(settings.stanza, tuple(stored))
    missing = {
        backup.term for backup in catalog.backups if backup.term and not recorded.has_term(backup.term)
    }
    if missing and (own := store.location(config)):
        for period in repository.catalog(all_wal=True).served.periods:
            if period.term in missing and period.stanza == settings.stanza:
                periods.append(replace(period, bucket=own.bucket, kms_key=own.kms_key))
    return [period for period in periods if period not in stored]


def _observed(settings: Settings, catalog: Catalog, stored: list[Period]) -> list[Period]:
    """Return a period from now on, if this generation has the clients although the record says otherwise.

    That follows `take-clients`, the end of a pair, a restore that continues the stanza, and an upgrade by a
    release that kept no record.
    """
    now_us = from_seconds(time.time())  # first, so that a switch after the agent's answer comes later
    permission = Permission(settings.agent)
    if permission.term or not permission.has_clients:
        return []
    unrecorded = Period(0, settings.stanza, is_certain=False)
    last = Served(settings.stanza, in_order(stored)).at(now_us) or unrecorded
    if last.stanza == settings.stanza and last.is_certain:
        return []
    if not last.is_certain and now_us - last.since_us < SWITCH_S * US:
        return []
    if not last.stanza and settings.sql(HAS_MIGRATION).out.strip() != "f":
        return []  # the agent does not know whether a migration's source has the clients
    return [Period(now_us, settings.stanza, catalog.line.timeline if catalog.line else 0)]
