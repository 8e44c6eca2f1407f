"""`failover-backup`: a timer starts it on every node, and the primary takes the backup that is due."""

from __future__ import annotations

import argparse
import contextlib
import json
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from failover_agent.errors import AgentError, BackupRuns
from primacy.common.errors import Failure
from primacy.common.logfmt import log
from primacy.node.backup import checks, major_upgrade, restore_test, schedule, settings, stanza
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.checks import Check, Checks
from primacy.node.backup.markers import RestoreMarkers
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.runner import BackupRunner, NoLongerPrimary, NotAllowed, Permission
from primacy.node.backup.settings import Settings

LOOK_S = 300.0  # as often as the timer


def main() -> None:
    """Take the backup that is due, if this node is the primary. A systemd timer runs this command."""
    parser = argparse.ArgumentParser(prog="failover-backup", description=main.__doc__)
    parser.add_argument("--settings", type=Path, default=settings.PATH, help="the backup settings file")
    instead = parser.add_mutually_exclusive_group()
    for name, (_, meaning) in INSTEAD.items():
        instead.add_argument(f"--{name}", action="store_const", const=name, dest="instead", help=meaning)
    instead.add_argument(
        "--begin-proof", nargs="?", const="", metavar="MOMENT", help="only choose a restore test's target"
    )
    asked = parser.parse_args()
    try:
        known = settings.load(asked.settings)
        if asked.begin_proof is not None:
            json.dump(restore_test.begin(known, asked.begin_proof), sys.stdout)
        elif asked.instead:
            INSTEAD[asked.instead][0](known)
        else:
            sys.exit(take_turn(known))
    except NotAllowed as why:
        sys.exit(str(Failure("BackupElsewhere", f"{why}.", "Run the command on the primary.")))
    except AgentError as error:
        sys.exit(str(error))


def prepare(known: Settings) -> None:
    """Create the stanza and check archiving. Raises BackupFailed and NotAllowed."""
    making = BackupRunner(known, Permission(known.agent))
    if not (systems := Repository(known).systems()):
        making.stanza()
        log("stanza-made")
    elif systems[0] != stanza.own_system(known):  # also after a restore of the version before an upgrade
        making.upgrade_stanza(or_back=True)
    making.check()


def after_upgrade(known: Settings) -> None:
    """Upgrade the stanza, and take a full backup unless this version has one. Raises AgentError."""
    log("backup-exists", label=major_upgrade.finish(known))


def verify(known: Settings) -> None:
    """Verify all files in the repository. Raises AgentError and NotAllowed."""
    if wrong := _read_all(known, BackupRunner(known, Permission(known.agent)), lambda: None):
        raise Failure("BackupFailed", f"{wrong}.", "`failoverctl backup status` shows what can be restored.")


def note(known: Settings) -> None:
    """Record a restore marker, if this node is the primary. Raises LedgerFailed."""
    with contextlib.suppress(NotAllowed):
        Permission(known.agent)
        RestoreMarkers(known).note()


def drop_markers(known: Settings) -> None:
    """Drop the restore markers, if this node is the primary. Raises LedgerFailed."""
    with contextlib.suppress(NotAllowed):
        Permission(known.agent)
        RestoreMarkers(known).drop()


def end_proof(known: Settings) -> None:
    """Evaluate a restore test from standard input. Raises LedgerFailed and BackupFailed."""
    json.dump(restore_test.end(known, json.load(sys.stdin)), sys.stdout)


# Options that replace the scheduled backup.
INSTEAD: Mapping[str, tuple[Callable[[Settings], None], str]] = {
    "prepare": (prepare, "only create the cluster's stanza in the repository, and check WAL archiving"),
    "after-upgrade": (after_upgrade, "only upgrade the stanza to the running major version, and back it up"),
    "verify": (verify, "only verify all files in the repository, and report any damage"),
    "ledger": (note, "only record a restore marker; a separate timer runs this"),
    "drop-ledger": (drop_markers, "only drop the restore markers"),
    "end-proof": (end_proof, "only evaluate and store a restore test's result, read as JSON from stdin"),
}


def take_turn(known: Settings) -> int:
    """Take the due backup. Returns the exit status, also 0 if another node is or becomes the primary."""
    record = Record(Path(known.state_dir))
    try:
        _make_what_is_due(known, Permission(known.agent), record)
    except NotAllowed as why:
        if isinstance(why, NoLongerPrimary):
            log("backup-left", because=why)
        record.is_for_another()
    except AgentError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


def _make_what_is_due(known: Settings, permission: Permission, record: Record) -> None:
    """Run the backup or verification that is due. Raises NotAllowed and BackupFailed."""
    making = BackupRunner(known, permission, paced=True)
    seen, checked = _look(known, permission, record)
    if stanza.is_upgraded_from(known, seen.system_identifier):
        with record.counting_failure():
            making.upgrade_stanza()
        seen, checked = _look(known, permission, record)
    if _back_up_if_due(known, permission, record, seen):
        return
    next_look = time.monotonic() + LOOK_S

    def meanwhile() -> None:
        """Take due backups, as the timer cannot. Expiry is off: it would remove files being verified."""
        nonlocal next_look
        if time.monotonic() >= next_look:
            with contextlib.suppress(AgentError):  # already in the record and the journal
                current, _ = _look(known, permission, record)
                _back_up_if_due(known, permission, record, current, "--no-expire-auto")
            next_look = time.monotonic() + LOOK_S

    if schedule.is_to_be_read(time.time(), seen.backups, checked.read, known.hours()):
        _read_all(known, making, meanwhile)


def _back_up_if_due(
    known: Settings, permission: Permission, record: Record, seen: Catalog, *options: str
) -> bool:
    """Take a backup if one is due, and return whether it was. Raises NotAllowed and BackupFailed."""
    making, began = BackupRunner(known, permission, paced=True), time.time()
    due = seen.due(began, known.hours(), permission.went_back_at)
    if max(due.at, record.read().rests_until) > began:
        return due.at <= began
    log("backup-begins", kind=due.kind, because=due.why)
    try:
        if not seen.has_stanza:
            making.stanza()
        made = making.backup(due.kind, *options, earlier=seen.all_backups())
    except BackupRuns:
        log("backup-left", because="a manual backup is running")
        return True
    except AgentError as error:
        record.failed(str(error.args[0]), time.time())
        raise
    log("backup-made", kind=made, took_s=round(time.time() - began))
    record.made()
    _look(known, permission, record)
    return True


def _read_all(known: Settings, making: BackupRunner, meanwhile: Callable[[], None]) -> str:
    """Verify the repository, store the result there, and return the faults. Raises like BackupRunner."""
    began, repository = time.time(), Repository(known)
    log("verify-begins")
    wrong = making.read_all(meanwhile)
    check = Check(time.time(), time.time() - began, wrong)
    log("verify-ended", took_s=round(check.took_s), wrong=wrong)
    repository.keep_check(checks.READ, check)
    Record(Path(known.state_dir)).knows(repository.checks())
    return wrong


def _look(known: Settings, permission: Permission, record: Record) -> tuple[Catalog, Checks]:
    """Read the repository and update the record. Raises BackupFailed."""
    with record.counting_failure():
        repository = Repository(known)
        seen, checked = replace(repository.look(whole=False), term=permission.term), repository.checks()
    record.saw(seen)
    record.knows(checked)
    return seen, checked


if __name__ == "__main__":
    main()
