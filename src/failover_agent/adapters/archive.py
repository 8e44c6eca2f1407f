"""Runs PostgreSQL's archive or restore command, if this node's agent allows it (N6).

Started once per segment, so it imports little of the standard library and of this package.

Known limit: the agent is asked before the command, every RECHECK_S while it runs, and afterwards. If the
lease expires in between, the command is killed within RECHECK_S, but data that it handed to a surviving
process may still arrive. That segment was complete, and written under the lease, when the command began.
`failover-restore` keeps readers of the archive from fetching WAL beyond a timeline fork.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from types import FrameType
from urllib.parse import quote

ASK_TIMEOUT_S = 3.0
RECHECK_S = 1.0
REFUSED = 1
# Set for pg_rewind, which only reads the WAL of the abandoned timeline, to find the blocks that it changed.
FOR_REWIND = "PRIMACY_RESTORE_FOR_REWIND"
# PostgreSQL treats a higher exit status as a reason to abort the archiver or the recovery.
_MOST = 125
_USUAL_SEGMENT = 16 << 20
UPGRADED_FROM = "upgraded-from.json"  # in a data directory that pg_upgrade made
# Not `paths.NODE_PROGRAM`, because pathlib is slow to import.
UPGRADE_STANZA = shlex.join((sys.executable.rpartition("/")[0] + "/primacy-node", "upgrade-stanza"))
_NO_REPOSITORY = 103  # pgBackRest's exit status if, among other causes, the stanza is of another system
# How the command of `primacy_backup` begins, in every release. A user's own command gets no batches.
_OUR_COMMAND = "timeout --foreground -k 5 300 pgbackrest "
_OUR_RESTORE = "timeout --foreground -k 5 120 pgbackrest "


def archive(agent: str, name: str, command: str, upgrade_stanza: str = UPGRADE_STANZA) -> int:
    """Run archive_command. Returns 0 only if `name` was archived and this node held the lease throughout."""

    def why_not() -> str:
        return _why_not(agent, f"/archive?file={quote(name)}")

    if why := why_not():
        return _refuse("failover-archive", f"{name} is not archived: {why}")
    status = run(command, why_not)
    if status == _NO_REPOSITORY and os.path.exists(UPGRADED_FROM):  # noqa: PTH110  # pathlib is slow to import
        status = run(f"{upgrade_stanza} && {command}", why_not)
    if isinstance(status, str):
        return _refuse("failover-archive", f"{name}: the command was killed: {status}")
    if status == 0 and (why := why_not()):
        return _refuse("failover-archive", f"{name} was copied, but does not count as archived: {why}")
    pgbackrest, _, path = command.partition(" archive-push ")
    if status == 0 and pgbackrest.startswith(_OUR_COMMAND) and path == f'"pg_wal/{name}"':
        try:
            _archive_backlog(pgbackrest, name, why_not)
        except OSError as error:
            print(f"failover-archive: the backlog is archived one by one: {error}", file=sys.stderr)
    return status


def _archive_backlog(pgbackrest: str, name: str, why_not: Callable[[], str]) -> None:
    """Archive a batch of the segments that wait behind `name` on its timeline. Raises OSError.

    The newest is left to PostgreSQL, so that `pg_stat_archiver` ends up naming it.
    """
    marks = os.listdir("pg_wal/archive_status")  # noqa: PTH208  # pathlib is slow to import
    ready = sorted(m[:24] for m in marks if m[24:] == ".ready" and m[:8] == name[:8] and m[:24] > name)[:-1]
    if len(name) != 24 or len(ready) < 2 or why_not():  # asked after the listing: all are of this lease
        return
    from failover_agent.adapters import wal_batch

    def run_under_lease(command: str) -> bool:
        # If xargs dies, its commands are left in the process group that `run` made for this shell.
        run(f"{command}; kill -KILL -$$", why_not)
        return not why_not()

    wal_batch.push(pgbackrest, ready, run_under_lease)


def restore(agent: str, name: str, command: str, wal_dir: str = "pg_wal") -> int:
    """Run restore_command. Returns nonzero if `name` is missing or outside the cluster's timeline history.

    A promotion waits for this command, so it is killed as soon as no primary serves, even if the archive
    hangs.
    """
    if os.environ.get(FOR_REWIND):
        return _restore_from_any(command)
    question = f"/restore?file={quote(name)}&segment_bytes={_segment_bytes(wal_dir)}"
    why, answer = ask(agent, question)
    if why:
        return _refuse("failover-restore", f"{name} is not taken from the archive: {why}")
    if downloaded := answer.get("downloaded"):
        return _take(str(downloaded), wal_dir)
    status = run(command, lambda: _why_not(agent, question))
    if isinstance(status, str):
        return _refuse("failover-restore", f"{name}: the command was killed: {status}")
    return status


def _take(downloaded: str, wal_dir: str) -> int:
    """Restore a file that the agent has downloaded from the partner's archive (X9).

    PostgreSQL's %p has only these two values. It asks for a history file several times.
    """
    import shutil  # only a takeover needs it

    try:
        if downloaded.endswith(".history"):
            shutil.copyfile(downloaded, f"{wal_dir}/RECOVERYHISTORY")
        else:
            shutil.move(downloaded, f"{wal_dir}/RECOVERYXLOG")
    except OSError as error:
        return _refuse("failover-restore", f"{downloaded} cannot be restored: {error}")
    return 0


def _restore_from_any(command: str) -> int:
    """Run restore_command without the agent. In a pair, a file is not found only if both archives say so."""
    own, separator, partners = command.partition(f" || {_OUR_RESTORE}")
    commands = (own, _OUR_RESTORE + partners) if separator and own.startswith(_OUR_RESTORE) else (command,)
    worst = 0
    for one in commands:
        status = int(run(one, lambda: ""))
        if status == 0:
            return 0
        worst = max(worst, status)
    return worst


def _segment_bytes(wal_dir: str) -> int:
    """Return the size of any local WAL segment. PostgreSQL runs its commands in the data directory."""
    with contextlib.suppress(OSError), os.scandir(wal_dir) as entries:
        for entry in entries:
            if len(entry.name) == 24 and entry.is_file():
                return entry.stat().st_size
    return _USUAL_SEGMENT


def _refuse(program: str, why: str) -> int:
    print(f"{program}: {why}", file=sys.stderr)
    return REFUSED


def _why_not(agent: str, path: str) -> str:
    """Return the agent's reason for refusing, or an empty string if it allows the request."""
    return ask(agent, path)[0]


def ask(agent: str, path: str) -> tuple[str, dict[str, object]]:
    """Return the reason for a refusal, and the agent's full reply. No reply counts as a refusal."""
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC) as client:
            client.settimeout(ASK_TIMEOUT_S)
            client.connect(agent)
            client.sendall(f"GET {path} HTTP/1.0\r\nHost: agent\r\n\r\n".encode())
            reply = b"".join(iter(lambda: client.recv(65536), b""))
        head, _, body = reply.partition(b"\r\n\r\n")
        answer = json.loads(body)
        allowed = head.split(b" ", 2)[1:2] == [b"200"] and answer.get("may") is True
        why = "" if allowed else str(answer.get("why") or "the agent refused without giving a reason")
        return why, answer
    except (OSError, ValueError, AttributeError) as error:
        return f"the agent does not answer on {agent} ({error}); see `systemctl status failover-agent`", {}


def let_work(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(RECHECK_S)


def run(
    command: str, why_stop: Callable[[], str], meanwhile: Callable[[subprocess.Popen[bytes]], None] = let_work
) -> int | str:
    """Run `command`. Returns its exit status, or why it was killed. Terminating us kills it, too.

    `meanwhile` fills the time between two calls of `why_stop`, for at most RECHECK_S.
    """
    signals = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT)
    early: list[int] = []
    for number in signals:  # dying while the command starts would leave it running unsupervised
        signal.signal(number, lambda caught, _frame: early.append(caught))
    process = subprocess.Popen(("/bin/sh", "-c", command), process_group=0)

    def end(_number: int, _frame: FrameType | None) -> None:
        _kill(process)
        os._exit(_MOST)

    for number in signals:
        signal.signal(number, end)
    if early:
        end(early[0], None)
    try:
        while True:
            meanwhile(process)
            if (status := process.poll()) is not None:
                return min(status, _MOST) if status >= 0 else REFUSED
            if why := why_stop():
                return why
    finally:
        if process.returncode is None:
            _kill(process)


def _kill(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
