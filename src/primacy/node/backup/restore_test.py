"""The primary's part of a restore test (prove_backup.yml): chooses the target time and checks the copy."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from failover_agent.errors import ProofRefused
from primacy.node.backup import checks, markers, restore_check
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.checks import Check, MeasuredRestore
from primacy.node.backup.markers import RestoreMarkers
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import planner, targets, times
from primacy.node.backup.restore.plan import Plan
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.runner import Permission
from primacy.node.backup.served import window
from primacy.node.backup.settings import Settings


def begin(settings: Settings, text: str) -> Mapping[str, str]:
    """Return the target time, given or random, and the query for the copy's restore markers.

    Raises NotAllowed, ProofRefused, RestoreRefused and BackupFailed.
    """
    Permission(settings.agent)
    repository = Repository(settings)
    rows = RestoreMarkers(settings).rows()
    catalog = repository.catalog(all_wal=True)
    period = window.narrowed(repository.restorable(catalog), catalog.served)

    def is_planned(at: float) -> bool:
        target = Target("time", times.from_seconds(at))
        if catalog.served.publisher_at(target.number):
            return False
        return isinstance(planner.plan(catalog, target, repository.reader(catalog)), Plan)

    if text:
        at = _seconds(text)
        restore_check.refuse_an_earlier_version(catalog, at)
        _refuse_without_clients(catalog, at)
        restore_check.refuse_what_cannot_be_compared(period, rows, at)
    else:
        at = restore_check.choose(period, rows, random.SystemRandom(), is_planned)
    return {"moment": restore_check.show(at), "ledger": markers.READ}


def _refuse_without_clients(catalog: Catalog, at: float) -> None:
    """The restore would be refused, and the test would count as failed."""
    if catalog.served.publisher_at(times.from_seconds(at)):
        raise ProofRefused.about(
            "restore test",
            value=f"at {restore_check.show(at)}, the other side of a migration had the clients",
            expected="a time at which this generation had them",
            hint="`primacy backup status` shows those times.",
        )


def _seconds(text: str) -> float:
    """Parse a target time. Raises RestoreRefused."""
    now_us = times.from_seconds(time.time())
    return targets.parse({"time": text}, now_us, {"time": "prove_backup_to="}).number / times.US


def end(settings: Settings, result: Mapping[str, Any]) -> Mapping[str, object]:
    """Evaluate the restored copy, and store the result in the repository.

    `result` has `moment`, `is_random`, `began`, `wrong` (if there is no copy) and the copy's markers in
    `ledger`. `read_s` is the time spent reading its rows. Raises NotAllowed, LedgerFailed and BackupFailed.
    """
    term = Permission(settings.agent).term
    repository = Repository(settings)
    at = _seconds(result["moment"])

    wrong = str(result["wrong"])
    compared = 0
    if not wrong:
        restored = markers.parse(result["ledger"])
        compared = len(restored)
        wrong = restore_check.differences(RestoreMarkers(settings).rows(), restored, at)
    if not wrong:
        _save_duration(repository, at, result)

    if result["is_random"]:  # it stands for all times, and the random one may avoid the faults
        problems = [wrong, *_repository_faults(repository, term)]
        wrong = "; ".join(filter(None, problems))

    now = time.time()
    check = Check(now, now - float(result["began"]), wrong, at, compared)
    repository.save_check(checks.RESTORED, check)
    Record(Path(settings.state_dir)).record_checks(repository.checks())
    return asdict(check)


def _repository_faults(repository: Repository, term: int) -> Iterator[str]:
    """Yield the gaps in this cluster's own WAL, and the last backup's damage."""
    catalog = replace(repository.catalog(all_wal=True), term=term)
    for gap in repository.restorable(catalog).gaps:
        if not gap.is_partners:
            yield f"the archive lacks WAL from {gap.wal_gap.first} to {gap.wal_gap.last}"
    if damage := repository.damage(catalog):
        yield str(damage)


def _save_duration(repository: Repository, at: float, result: Mapping[str, Any]) -> None:
    now = time.time()
    took_s = now - float(result["began"]) - float(result.get("read_s", 0))
    sizes = [backup.size for backup in repository.catalog(all_wal=False).backups if backup.ended <= at]
    if sizes:
        repository.save_check(checks.MEASURED, MeasuredRestore(now, took_s, sizes[-1]))
