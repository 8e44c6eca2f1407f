"""Reads the partner's pgBackRest repository, with the settings that restore_command names (X9).

It needs no more than restore_command's permissions: to list the bucket, and to read the stanza's archive.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import re
import shutil
from collections import deque
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.data_dir import on_disk, timelines
from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server.control import COMMAND_TIMEOUT_S, END_BLOCKING_SESSIONS
from failover_agent.core.model import Fork, Server
from failover_agent.core.regions.archived_wal import Listing, Segment
from failover_agent.core.replication.history import parse_history
from failover_agent.errors import AgentError, ArchiveUnavailable, PostgresFailed
from primacy_base.common import files, programs

REQUEST_S = 30.0  # for one listing or file; a takeover gives up sooner, without waiting for the call
LISTINGS_AT_ONCE = 8
NOT_FOUND = 1
ONLY_ERRORS = ("--log-level-console=off", "--log-level-stderr=error")  # by default, stderr gets none
# PostgreSQL removes this at every start. Backups and rewinds skip it.
DOWNLOADS = "base/pgsql_tmp/pgsql_tmp.partner-wal"

_PARTNERS_COMMAND = re.compile(r"\|\| [^|]*\bpgbackrest (--config=\S+) --stanza=(\S+) archive-get ")
_HISTORY = re.compile(r"([0-9A-F]{8})\.history")
_DIRECTORY = re.compile(r"[0-9A-F]{16}")
_SEGMENT = re.compile(r"([0-9A-F]{24})(\.partial)?-[0-9a-f]{40}(\.\w+)?")
_COMMIT = re.compile(r"rmgr: Transaction .*? desc: COMMIT(?:_PREPARED \d+:)? (\S+ \S+) UTC")


class PgBackRestPartner:
    """Implements `ports.PartnerArchive`."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._sql = LocalSql(plan)
        self._readers = itertools.count()

    def open(self) -> Reader | None:
        row = self._sql.do("SELECT current_setting('restore_command')", COMMAND_TIMEOUT_S)
        found = _PARTNERS_COMMAND.search(row[0]) if row else None
        if found is None:
            return None

        downloads = self._plan.data_dir / DOWNLOADS
        prefix = f"{os.getpid()}-"
        for directory in downloads.glob("*"):
            if not directory.name.startswith(prefix):  # of an earlier run of the agent
                shutil.rmtree(directory, ignore_errors=True)
        return Reader(self._plan, found[1], found[2], downloads / f"{prefix}{next(self._readers)}")

    def last_replayed_commit_at(self) -> float | None:
        with contextlib.suppress(AgentError):
            row = self._sql.do(
                "SELECT extract(epoch FROM pg_last_xact_replay_timestamp())", COMMAND_TIMEOUT_S
            )
            if row and row[0] is not None:
                return float(row[0])
        return None

    def unblock_replay(self) -> None:
        with contextlib.suppress(AgentError):
            self._sql.do(END_BLOCKING_SESSIONS, COMMAND_TIMEOUT_S)
            self._sql.do("SELECT pg_wal_replay_resume()", COMMAND_TIMEOUT_S)


class Reader:
    """Implements `ports.ArchiveReader`."""

    def __init__(self, plan: PostgresPlan, config_option: str, stanza: str, directory: Path) -> None:
        self._plan = plan
        self._config_option = config_option
        self._stanza = stanza
        self._directory = directory
        self._segment_bytes = on_disk.read_control(plan).segment_bytes
        self._histories: dict[int, str] = {}  # the files' text, by timeline

    def listing(self, standby: Server) -> Listing:
        archive = self._archive_of(standby.system_identifier)
        if not archive:
            return Listing(self._segment_bytes, {}, frozenset(), has_system=False)

        names = self._list(archive)
        numbers = [int(found[1], 16) for found in map(_HISTORY.fullmatch, names) if found]
        first = self._name(Segment(standby.timeline, standby.received_lsn, 0))
        directories = [name for name in names if _DIRECTORY.fullmatch(name) and name[8:] >= first[8:16]]

        def read_history(timeline: int) -> None:
            self._histories[timeline] = self._pgbackrest("repo-get", f"{archive}/{timeline:08X}.history")

        with ThreadPoolExecutor(LISTINGS_AT_ONCE) as pool:
            listed = pool.map(self._list, (f"{archive}/{name}" for name in directories))
            list(pool.map(read_history, (number for number in numbers if number > standby.timeline)))
            found = list(filter(None, map(_SEGMENT.fullmatch, itertools.chain.from_iterable(listed))))

        return Listing(
            self._segment_bytes,
            self._later_histories(standby.timeline),
            frozenset(self._position(one[1]) for one in found if not one[2]),
            frozenset(self._position(one[1]) for one in found if one[2]),
        )

    def _archive_of(self, system_identifier: str) -> str:
        """Return the directory of this database system, or "". Each major upgrade begins another."""
        info = self._pgbackrest("repo-get", "--ignore-missing", f"archive/{self._stanza}/archive.info")
        for number, text in reversed(re.findall(r"^(\d+)=(\{.*\})$", info, re.MULTILINE)):
            with contextlib.suppress(ValueError, KeyError):
                system = json.loads(text)
                if str(system["db-id"]) == system_identifier:
                    return f"archive/{self._stanza}/{system['db-version']}-{number}"
        return ""

    def _later_histories(self, own: int) -> dict[int, tuple[Fork, ...]]:
        """Return the archive's, and those that were streamed just before the cut and never archived."""
        with changing(f"a timeline history in {self._plan.wal_dir}", "read"):
            for path in self._plan.wal_dir.glob("[0-9A-F]" * 8 + ".history"):
                text = path.read_text()
                if any(fork.timeline == own for fork in _forks(text)):
                    self._histories.setdefault(int(path.stem, 16), text)
        return {number: forks for number, text in self._histories.items() if (forks := _forks(text))}

    def _list(self, directory: str) -> list[str]:
        return self._pgbackrest("repo-ls", directory).split()

    def _position(self, name: str) -> tuple[int, int]:
        segment = on_disk.segment_at(Path(name), self._segment_bytes)
        return segment.timeline, segment.start

    def _name(self, segment: Segment) -> str:
        return on_disk.segment_name(segment.timeline, segment.start, self._segment_bytes)

    def download(self, segment: Segment) -> str:
        name = self._name(segment)
        path = str(self._directory / name)
        self._run("mkdir", "-p", "-m", "700", str(self._directory))
        source = f"{name}.partial" if segment.is_partial else name
        self._pgbackrest(f"--stanza={self._stanza}", "archive-get", source, path)
        if segment.end < segment.start + self._segment_bytes:  # zeros end the WAL
            self._run("truncate", f"--size={segment.end - segment.start}", path)
            self._run("truncate", f"--size={self._segment_bytes}", path)
        return name

    def prepare_histories(self, above: int, timeline: int) -> Sequence[str]:
        """PostgreSQL counts up until a file is missing, so the IDs of other histories get a stand-in."""
        line = {timeline, *(fork.timeline for fork in _forks(self._histories[timeline]))}
        names = []
        for number in range(above + 1, timeline + 1):
            path = self._directory / f"{number:08X}.history"
            text = self._histories.get(number, timelines.MARK) if number in line else timelines.MARK
            with changing(path):
                files.write_durably(path, text, owner=self._plan.user)
            names.append(path.name)
        return names

    def path(self, name: str) -> str:
        path = self._directory / name
        return str(path) if os.path.exists(path) else ""  # noqa: PTH110  # Path.exists may raise

    def last_commit_at(self, segments: Sequence[Segment]) -> float | None:
        # pg_waldump stays on one timeline, and a record that crosses into another's segment is not seen.
        for _, group in itertools.groupby(reversed(segments), key=lambda segment: segment.timeline):
            last, *earlier = group
            first = earlier[-1] if earlier else last
            records = on_disk.waldump(
                self._plan, self._directory, first.start, self._name(first), self._name(last)
            )
            try:
                commits = deque(filter(None, map(_COMMIT.match, records)), maxlen=1)
            except (programs.TookTooLong, OSError) as error:
                raise _unavailable(str(error)) from error
            if commits:
                return datetime.fromisoformat(commits[0][1]).replace(tzinfo=UTC).timestamp()
        return None

    def close(self) -> None:
        shutil.rmtree(self._directory, ignore_errors=True)

    def _pgbackrest(self, *words: str) -> str:
        return self._run("pgbackrest", self._config_option, *ONLY_ERRORS, *words)

    def _run(self, *argv: str) -> str:
        timeout_s = REQUEST_S * max(1, self._segment_bytes >> 26)
        try:
            done = programs.run(argv, timeout_s=timeout_s, user=self._plan.user)
        except (programs.TookTooLong, OSError) as error:
            raise _unavailable(str(error)) from error
        is_missing = done.status == NOT_FOUND and "--ignore-missing" in argv
        if not done.ok and not is_missing:
            errors = (line.strip() for line in done.err.splitlines() if "ERROR" in line)
            raise _unavailable(next(errors, done.error_line()))
        return done.out


def _forks(history: str) -> tuple[Fork, ...]:
    try:
        return parse_history(history)
    except ValueError as error:
        raise PostgresFailed(
            f"a timeline history of the partner cannot be parsed: {error}", hint="Report this message."
        ) from error


def _unavailable(why: str) -> ArchiveUnavailable:
    return ArchiveUnavailable(
        f"the partner's archive cannot be read: {why}",
        hint="Check that this node reaches S3 in the partner's region.",
    )
