"""The backups' part of finishing a major upgrade: the stanza, and the first backup of the new version."""

from __future__ import annotations

from pathlib import Path

from failover_agent.errors import BackupElsewhere, BackupFailed, BackupRuns, BackupsOff
from primacy.common.wait import call_with_retry
from primacy.node.backup import settings, stanza
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.runner import BackupRunner, NotAllowed, Permission
from primacy.node.backup.settings import Settings

WAIT_S, AGAIN_S = 7 * 86400.0, 5.0  # while another backup runs


def finish(known: Settings | None = None) -> str:
    """Return the label of this version's last backup, after taking one if there is none. Raises AgentError.

    Runs on the primary, as root or PostgreSQL's user, and can be repeated. Empty if backups are off.
    """
    try:
        known = known or settings.load()
        return _back_up(known, Permission(known.agent))
    except BackupsOff:
        return ""
    except NotAllowed as why:
        raise BackupElsewhere.about(
            "backup after the upgrade",
            value=str(why),
            expected="the primary",
            hint="Nothing to do: the primary takes a full backup within 5 minutes.",
        ) from why


def _back_up(known: Settings, permission: Permission) -> str:
    runner, repository = BackupRunner(known, permission, paced=True), Repository(known)
    record = Record(Path(known.state_dir))
    runner.upgrade_stanza(or_back=True)

    def with_backup() -> Catalog:
        while not (seen := repository.look(whole=False)).backups:
            if not seen.has_stanza:
                runner.stanza()
            runner.backup("full", earlier=seen.all_backups())
            record.made()
        return seen

    seen = call_with_retry(with_backup, lambda error: isinstance(error, BackupRuns), WAIT_S, AGAIN_S)
    if seen.system_identifier != (own := stanza.own_system(known)):
        raise BackupFailed.about(
            f"stanza {known.stanza}",
            value=f"it has the backups of system {seen.system_identifier}",
            expected=f"those of this cluster, {own}, or of the one that it was upgraded from",
            hint="Choose another primacy_backup_bucket, and run site.yml.",
        )
    record.saw(seen)
    return seen.backups[-1].label
