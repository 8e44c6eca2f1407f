"""Tells from PostgreSQL's log why a standby does not start, and whether a clone would repair it.

Only messages that are known to mean damaged data count. Any other cause is reported, and never cloned.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.data_dir import on_disk, own_size
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.core.replication.reinit import SINGLE_COPY
from failover_agent.errors import PostgresFailed
from primacy_base.common import wait

LEAST_FAILURES = 3
MOST_CLONES = 2  # of the backup, then of the primary. A third copy would only fill the volume
REMEMBERED_S = 90.0  # if no clone begins, it is started again: an operator may have repaired it

# Any log_line_prefix, the severity, the SQLSTATE that `log_error_verbosity = verbose` adds, and the message.
_ENTRY = re.compile(r"^(?!\t)(.*?)([A-Z]{3,9}\d?):  (?:[0-9A-Z]{5}: )?(.*(?:\n.*DETAIL: .*)?)", re.M)
# Our prefix, or another that names a user. The server's own processes have none.
_OF_A_SESSION = re.compile(r"^\[\d+\] \w{5} \S|[\w\]]@|user=[\w\[]")
_FATAL_FOR_THE_AGENT = re.compile(r"FATAL: +(.*)")
_ABOUT_STREAMING = ("could not connect", "could not receive", "could not start WAL", "streaming replication")
_NO_CAUSE = ("terminating", "the database system is", *_ABOUT_STREAMING)
_DAMAGE = re.compile(
    r"could not (locate (a valid|required) checkpoint record|find redo location|access status of transaction)"
    r"|could not .*: Could not access (commit|subtransaction|offset of|member of|multixact) "  # since 19
    r"|invalid (page in block|redo |next transaction ID|data in (history )?file)"
    r"|WAL contains references to invalid pages|required WAL directory|syntax error in history file"
    r"|requested timeline \d+ (is not a child|does not contain)"
    r"|(checksum mismatch for )?replication (slot file|checkpoint has)|relation mapping file"
    r"|could not read (two-phase state|block.* read only \d+ of)|expected two-phase state data"
    r'|could not (open|read|stat) (file|directory) "(base|global|pg_[a-z]+)(/[^"]*)?": (No such|read \d+ of)'
)
_REMEDIES = (
    ("No space left|quota exceeded", "Free space: see `primacy explain DiskNearlyFull`."),
    (
        "out of memory|Cannot allocate memory|shared memory|semaphores",
        "Free memory, or lower `shared_buffers` or `max_connections` in the inventory and run"
        " `primacy apply`.",
    ),
    (
        "could not (load library|access file)",
        "Install the library's package, or remove it from `shared_preload_libraries`, and run"
        " `primacy apply` on the controller.",
    ),
    (
        r"configuration (file|parameter)|for parameter|could not load|must be|insufficient parameter",
        "Correct the setting in the inventory and run `primacy apply`, or remove it from"
        " postgresql.auto.conf.",
    ),
    ("Permission denied|permissions|ownership", "Give the file back to the user postgres, with its mode."),
    ("Input/output error|Read-only file|Structure needs", "Check the volume: `journalctl -k`."),
    ("Too many open files", "Find the process that uses up the host's file descriptors."),
)


@dataclass(frozen=True, slots=True)
class _Damage:
    message: str
    lasts_at: float  # from when on it counts as lasting
    failures: int = 0
    seen_at: float = 0.0

    @property
    def is_lasting(self) -> bool:
        return self.failures >= LEAST_FAILURES and self.seen_at >= self.lasts_at


class FailedStart:
    """Owns what is known about the last starts. Jobs change it, one at a time; `add_to` only reads."""

    def __init__(self, plan: PostgresPlan, unit: Unit) -> None:
        self._plan = plan
        self._unit = unit
        self._damage: _Damage | None = None
        self._started_at: float | None = None  # the Unix time of the last start, if it succeeded
        self._clones = 0  # for damage, since the last start that succeeded

    def forget(self) -> None:
        """Forget the failures, because the data is replaced or the server is promoted."""
        if self._damage is not None and self._damage.is_lasting:
            self._clones += 1
        self._damage = None
        self._started_at = None

    def skip_last_run(self) -> None:
        """Let the next start begin without reading how the last server ended."""
        self._started_at = None

    def add_to(self, server: Server | Unknown) -> Server | Unknown:
        if not isinstance(server, Server) or server.state is not ServerState.STOPPED:
            return server
        message = self._lasting_damage()
        return replace(server, damage=message) if message else server

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """Wrap a start, and give its failure a cause and a remedy. Raises PostgresFailed."""
        self._judge_last_run()
        began_at = time.time()
        try:
            yield
        except PostgresFailed as error:
            causes = self._causes(began_at, _FATAL_FOR_THE_AGENT.findall(str(error.args[0])))
            if not causes:
                raise
            raise self._judge(causes) from error
        self._started_at = began_at
        self._clones = 0

    def _judge_last_run(self) -> None:
        """Count a server that started and then crashed, as it does when replay meets the damage."""
        started_at = self._started_at
        self._started_at = None
        if started_at is None:
            return

        causes = [] if on_disk.is_shut_down(self._plan) else self._causes(started_at, [])
        if not causes:
            self._damage = None
            return
        error = self._judge(causes)
        if self._lasting_damage():
            raise error

    def _causes(self, since: float, more: list[str]) -> list[str]:
        messages = (*_fatal_messages(self._unit.output(since)), *more)
        first_lines = (re.sub(r"\n.*DETAIL: +", ": ", message) for message in messages)
        return [message for message in first_lines if not message.startswith(_NO_CAUSE)]

    def _judge(self, causes: list[str]) -> PostgresFailed:
        """Record a failure, and return the error that describes it."""
        before = self._damage
        self._damage = None
        if cause := next(filter(remedy_for, causes), ""):
            return _failed(cause, remedy_for(cause))
        if link := self._unmounted():
            return _failed(causes[0], f"Mount the volume to which {link} points. The agent retries.")

        reinit = f"run `primacy reinit {self._plan.node}`. {SINGLE_COPY}"
        message = next(filter(_DAMAGE.match, causes), "")
        if not message:
            return _failed(
                causes[0], f"See `journalctl -u primacy-postgresql`. If the data is damaged, {reinit}"
            )
        if self._clones >= MOST_CLONES:
            return _failed(message, f"New copies fail, too. Check the primary's data, then {reinit}")

        damage = before or _Damage(message, wait.now() + own_size.patience_s(self._plan))
        self._damage = replace(damage, message=message, failures=damage.failures + 1, seen_at=wait.now())
        return _failed(
            message,
            "The data directory is damaged. If this lasts, the agent clones a healthy primary and keeps the"
            f" old data. To do that now, {reinit}",
        )

    def _lasting_damage(self) -> str:
        damage = self._damage
        if damage is None or not damage.is_lasting or wait.now() - damage.seen_at > REMEMBERED_S:
            return ""
        return damage.message

    def _unmounted(self) -> str:
        """Return a link of the data directory that leads to nothing, or to an empty directory."""
        for link in (self._plan.wal_dir, *self._plan.data_dir.glob("pg_tblspc/*")):
            if link.is_symlink() and not any(link.glob("*")):
                return str(link)
        return ""


def remedy_for(cause: str) -> str:
    """Return the remedy for a message about the host or a setting; empty for any other."""
    for pattern, remedy in _REMEDIES:
        if re.search(pattern, cause):
            return f"{remedy} The agent retries; a clone would not help."
    return ""


def _fatal_messages(log: str) -> Iterator[str]:
    for prefix, severity, message in _ENTRY.findall(log):
        if severity.endswith(("FATAL", "PANIC")) and not _OF_A_SESSION.search(prefix):
            yield message


def _failed(cause: str, hint: str) -> PostgresFailed:
    return PostgresFailed(f"PostgreSQL does not start: {cause}", hint=hint)
