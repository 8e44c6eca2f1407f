"""The planner's answers: a plan, or a refusal that names the nearest target that works. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from failover_agent.errors import RestoreRefused
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.restore.times import show
from primacy.node.backup.served import hints
from primacy.node.backup.served.periods import Period
from primacy.node.backup.wal_gaps import Backup

# For estimates only; measured with data that compresses well.
START_S = 15.0
COPIED_BYTES_PER_S = 60e6
SEGMENT_S = 0.6
STANDBY_BYTES_PER_S = 30e6

# Where a refused target is: before the first backup, after the last WAL, or not found by a search.
Where = Literal["", "early", "late", "absent"]


@dataclass(frozen=True, slots=True)
class DelayedStandby:
    name: str
    replayed_lsn: int
    received_lsn: int
    left_bytes: int  # of the primary's WAL that it has not replayed


@dataclass(frozen=True, slots=True)
class Plan:
    target: Target
    base: Backup | DelayedStandby
    timeline: int
    recovery_timeline: str  # the value of recovery_target_timeline
    wal: tuple[tuple[str, str], ...]  # the first and last segment to fetch, on each timeline
    last_lsn: int  # of the last record that is replayed
    end_lsn: int  # where it ends
    time_us: int  # its timestamp, or the end of the backup
    segments: int = 0  # that are replayed
    later_segments: int = 0  # that are archived and not replayed
    repository: str = ""  # the path of a named backup
    first_missing: str = ""  # the segment before which `latest` ends, although the archive has later ones
    doubt: str = ""  # about whether this copy had the clients then

    def until_us(self) -> int:
        return self.target.number if self.target.kind == "time" else self.time_us

    def takes_s(self) -> float:
        if isinstance(self.base, DelayedStandby):
            return START_S + self.base.left_bytes / STANDBY_BYTES_PER_S
        return backup_takes_s(self.base, self.segments)

    def warnings(self) -> list[str]:
        warnings = [self.doubt] if self.doubt else []
        if isinstance(self.base, Backup) and self.base.damaged:
            warnings.append(f"backup {self.base.label} contains pages with a wrong checksum")
        if self.first_missing:
            warnings.append(
                f"recovery ends before WAL segment {self.first_missing}, which the last batch of uploads"
                " lacks. Commits in the segments after it are not restored"
            )
        return warnings

    def fields(self) -> dict[str, Any]:
        """Return the fields of `core.backup.restoring.Restoring`, which the executor works from."""
        base = {"backup": self.base.label} if isinstance(self.base, Backup) else {"by": self.base.name}
        return base | {
            "until": show(self.until_us()),
            "timeline": self.timeline,
            "recovery_timeline": self.recovery_timeline,
            "wal": ",".join(f"{first}-{last}" for first, last in self.wal),
            "last_lsn": self.last_lsn,
            "end_lsn": self.end_lsn,
            "repository": self.repository,
        }


@dataclass(frozen=True, slots=True)
class Refusal:
    target: Target
    why: str
    nearest: Target | None
    where: Where = ""
    is_partners: bool = False  # the partner may have been the writer then
    elsewhere: Period | None = None  # whose backups have that time
    anyway: Target | None = None  # what this copy held at that time, without the clients

    def error(self, spelling: Mapping[str, str]) -> RestoreRefused:
        """Build the error. `spelling` is `targets.OPTIONS` or `targets.VARIABLES`."""
        nearest = self.nearest.spelled(spelling) if self.nearest else ""
        expected = "a time at which this copy had the clients" if self.elsewhere else "a backup"
        hint = RestoreRefused.remedy
        if self.elsewhere:
            hint_for = hints.for_partner if self.is_partners else hints.for_publisher
            hint = hint_for(self.elsewhere, self.target, spelling)
        if self.anyway:
            hint += f" To get this incomplete copy nevertheless, use {self.anyway.spelled(spelling)}"

        error = RestoreRefused.about(
            f"restore with {self.target.spelled(spelling)}",
            value=self.why,
            expected=f"a target that can be restored; the nearest is {nearest}" if nearest else expected,
            hint=f"Nothing was changed. {hint}",
        )
        error.answer = {"in_partner": self.is_partners and self.elsewhere is not None}
        return error


def backup_takes_s(backup: Backup, segments: int) -> float:
    return START_S + backup.size / COPIED_BYTES_PER_S + segments * SEGMENT_S
