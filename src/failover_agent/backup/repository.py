"""What pgBackRest has in its repository, asked on any node."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from failover_agent.adapters.linux import programs
from failover_agent.adapters.linux.programs import Finished
from failover_agent.backup import checks, holes, schedule
from failover_agent.backup.checks import Check, Checks
from failover_agent.backup.holes import USUAL_SEGMENT, Backup, Hole, Restorable
from failover_agent.backup.settings import Settings
from failover_agent.backup.window import Window
from failover_agent.core import lsn
from failover_agent.core.archive import Line
from failover_agent.core.history import gone_back_from, parse_history
from failover_agent.errors import BackupFailed

ASK_S = 120.0
QUIET = ("--log-level-console=off", "--log-level-stderr=warn")
FEW_FOLDERS = 8  # each holds 4 GiB of WAL; more are listed by one process
NO_STANZA = frozenset({1, 3})  # of `status` in `pgbackrest info`: its folder or its files are missing
UNREADABLE = 99
MISSING = 1  # exit status of `repo-get` with --ignore-missing; errors begin with 25
_SEGMENT = re.compile(r"(?:.*/)?([0-9A-F]{24})-[0-9a-f]{40}(?:\.\w+)?")
_HISTORY = re.compile(r"([0-9A-F]{8})\.history")
_FOLDER = re.compile(r"[0-9A-F]{16}")


@dataclass(frozen=True, slots=True)
class File:
    at: float  # when it arrived
    size: int  # as it is stored


@dataclass(frozen=True, slots=True)
class Seen:
    has_stanza: bool
    backups: tuple[Backup, ...] = ()
    line: Line | None = None
    first: str = ""  # the segment from which on the archive was looked at
    archived: Mapping[str, float] = field(default_factory=dict)  # its segments, with when each arrived
    segment_bytes: int = USUAL_SEGMENT
    wal_stored: int = 0  # what these take in the repository
    gone_back_from: int = 0  # the timeline that the last way back left

    def due(self, now: float, window: Window, went_back_at: float = 0.0) -> schedule.Due:
        """The node that went back knows it at once, by `went_back_at`. All others read it in the archive."""
        if self.gone_back_from >= max((b.timeline for b in self.backups if b.kind == "full"), default=1):
            went_back_at = now
        return schedule.due(now, self.backups, self.line, self.holes(), window, went_back_at)

    def holes(self) -> list[Hole]:
        if self.line is None or not self.first:
            return []
        return holes.holes(self.archived, self.line, self.first, self.segment_bytes)

    def restorable(self) -> Restorable:
        return holes.restorable(self.archived, self.backups, self.line, self.segment_bytes)


class Repository:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings

    def argv(self, *words: str, levels: Sequence[str] = QUIET) -> tuple[str, ...]:
        """Of pgBackRest, which keeps its complaints out of what it answers."""
        return ("pgbackrest", f"--config={self._settings.config}", *levels, *words)

    def look(self, *, whole: bool, timeline: int = 0) -> Seen:
        """All backups, with the archive since the last one, or the `whole` archive. Raises BackupFailed.

        Along the cluster's line; or along that of `timeline`, which it has left.
        """
        told = self._told()
        if told["status"]["code"] in NO_STANZA:
            return Seen(False)
        today = max(database["id"] for database in told["db"])  # before it: what an upgrade left behind
        backups = tuple(parse_backup(plain) for plain in told["backup"] if plain["database"]["id"] == today)
        archives = [plain["id"] for plain in told["archive"] if plain["database"]["id"] == today]
        if not archives:
            return Seen(True, backups)
        place = f"archive/{self._settings.stanza}/{archives[0]}"
        top = self._listed(place)
        folders = sorted(name for name in top if _FOLDER.fullmatch(name))
        newest, history = self._newest_history(place, top)
        line = self._line_of(place, timeline) if timeline else None
        line = line or holes.newest_line(folders, {newest: parse_history(history)})
        ends = min if whole else max
        usable = [b.first_wal for b in backups if line and holes.is_on(line, b)]
        first = ends(usable, key=lambda name: name[8:], default="")
        found = self._archived(place, [name for name in folders if first and name[8:] >= first[8:16]])
        archived = {name: file.at for name, file in found.items()}
        stored = sum(file.size for file in found.values())
        if timeline and line:
            mine = {line.timeline, *(past for past, _ in line.ends)}
            archived = {name: at for name, at in archived.items() if int(name[:8], 16) in mine}
        return Seen(
            True,
            backups,
            line,
            first,
            archived,
            holes.segment_bytes(backups),
            stored,
            gone_back_from(history),
        )

    def checks(self) -> Checks:
        """Raises BackupFailed."""
        return Checks(self._check(checks.READ), self._check(checks.RESTORED))

    def _check(self, kind: str) -> Check | None:
        done = self._run("--ignore-missing", "repo-get", self._place_of(kind))
        if done.status == MISSING:
            return None
        if not done.ok:
            raise _unreadable(done.last_words())
        return checks.parse(done.out)

    def keep_check(self, kind: str, check: Check) -> None:
        """Raises BackupFailed."""
        done = self._run("repo-put", self._place_of(kind), stdin=check.told())
        if not done.ok:
            raise _unreadable(done.last_words())

    def _place_of(self, kind: str) -> str:
        return f"checks/{self._settings.stanza}/{kind}.json"

    def _told(self) -> dict[str, Any]:
        found = json.loads(self._ask(f"--stanza={self._settings.stanza}", "--output=json", "info"))
        told: dict[str, Any] = found[0] if found else {"status": {"code": min(NO_STANZA)}}
        if told["status"]["code"] >= UNREADABLE:
            raise _unreadable(str(told["status"]["message"]))
        return told

    def _line_of(self, place: str, timeline: int) -> Line:
        """Raises BackupFailed where the archive has none of this number."""
        if timeline == 1:
            return Line(1, ())
        forks = parse_history(self._ask("repo-get", f"{place}/{timeline:08X}.history"))
        return Line(timeline, tuple((fork.timeline, fork.lsn) for fork in forks))

    def _newest_history(self, place: str, names: Iterable[str]) -> tuple[int, str]:
        """Of the highest timeline that has a parent; above it there may be numbers that were passed over."""
        for name in sorted(names, reverse=True):
            if (found := _HISTORY.fullmatch(name)) and parse_history(
                text := self._ask("repo-get", f"{place}/{name}")
            ):
                return int(found[1], 16), text
        return 0, ""

    def _archived(self, place: str, folders: Sequence[str]) -> dict[str, File]:
        if len(folders) > FEW_FOLDERS:
            found = self._listed(place, "--recurse")
        else:
            found = {k: file for folder in folders for k, file in self._listed(f"{place}/{folder}").items()}
        segments = {name: _SEGMENT.fullmatch(name) for name in found}
        return {segment[1]: found[name] for name, segment in segments.items() if segment}

    def _listed(self, place: str, *options: str) -> dict[str, File]:
        """By name, what is in this folder of the repository."""
        told = json.loads(self._ask("--output=json", *options, "repo-ls", place))
        return {
            name: File(float(about.get("time", 0)), int(about.get("size", 0)))
            for name, about in told.items()
            if name != "."
        }

    def _ask(self, *words: str) -> str:
        done = self._run(*words)
        if not done.ok:
            raise _unreadable(done.last_words())
        return done.out

    def _run(self, *words: str, stdin: str = "") -> Finished:
        try:
            return programs.run(self.argv(*words), timeout_s=ASK_S, stdin=stdin, user=self._settings.user)
        except (programs.TookTooLong, OSError) as error:
            raise _unreadable(str(error)) from error


def parse_backup(plain: Mapping[str, Any]) -> Backup:
    """One of `backup` in the answer of `pgbackrest info --output=json`."""
    return Backup(
        label=plain["label"],
        kind=plain["type"],
        began=plain["timestamp"]["start"],
        ended=plain["timestamp"]["stop"],
        first_wal=plain["archive"]["start"],
        last_wal=plain["archive"]["stop"],
        begin_lsn=lsn.parse(plain["lsn"]["start"]),
        end_lsn=lsn.parse(plain["lsn"]["stop"]),
        size=plain["info"]["size"],
        stored=plain["info"]["repository"]["delta"],
        damaged=bool(plain.get("error")),
    )


def _unreadable(why: str) -> BackupFailed:
    return BackupFailed.about(
        "repository of the backups",
        value=f"it cannot be read: {why}",
        expected="an answer",
        hint="Does this node reach S3, and may its role read the bucket? `playbooks/provision.yml` gives it"
        " the rights.",
    )
