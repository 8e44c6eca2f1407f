"""Writes the agent's files that PostgreSQL reads: configuration, password file and signal files.

agent.conf is outside the data directory, so pg_rewind and base backups cannot copy another node's (S7).
"""

from __future__ import annotations

import contextlib
import functools
import os
import pwd
import re
import threading
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.replication.standby_names import (
    newer_agents,
    newer_agents_file,
    own_name,
    parsed,
    standby_names,
)
from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum
from failover_agent.core.replication.slots import slot_name
from failover_agent.errors import PostgresFailed
from primacy_base.common import files, programs
from primacy_base.common.postgres_conf import AUTO_CONF, assignments, escaped, quoted

ASK_FILES_S = 5.0
NOTHING_RAISED: Mapping[str, int | str] = MappingProxyType({})
_SYNCHRONIZING = ("hot_standby_feedback = on", "sync_replication_slots = on")
_writing_slots = threading.Lock()  # the slots' worker changes the file while the loop may name another slot


def agent_config(
    plan: PostgresPlan,
    upstream: str,
    wait: CommitQuorum = NO_QUORUM,
    raised: Mapping[str, int | str] = NOTHING_RAISED,
    streams: Collection[str] = (),
) -> str:
    """Return the text of agent.conf for a server that follows `upstream` (empty: none).

    Only a primary has synchronous standbys, so every other rewrite clears the list (S7). `raised` has the
    settings for one start in recovery: those of `hot_standby_settings`, and the recovery target.
    """
    conninfo = session.receiver(plan, upstream) if upstream else ""
    return (
        "# Written by failover-agent; changes are lost. Settings of people belong into postgresql.conf.\n"
        f"primary_conninfo = {quoted(conninfo)}\n"
        "recovery_target_timeline = 'latest'\n"
        f"synchronous_standby_names = {quoted(standby_names(plan, wait, streams))}\n"
        f"include_if_exists '{plan.slots_config_file.name}'\n"
        + "".join(f"{name} = {value}\n" for name, value in raised.items())
    )


def slots_config(plan: PostgresPlan, slot: str = "", logical: bool = False) -> str:
    """Return the text of a standby's slots.conf. A primary changes single settings in it.

    `logical` synchronizes the primary's logical slots. That needs hot_standby_feedback, so a long query here
    costs the primary as much as one of its own.
    """
    lines = ["# Written by failover-agent; changes are lost.", f"primary_slot_name = {quoted(slot)}"]
    if plan.brings_logical_slots:
        lines += _SYNCHRONIZING if slot and logical else ()
        lines.append("synchronized_standby_slots = ''")
    return "".join(f"{line}\n" for line in lines)


def write_slots_config(plan: PostgresPlan, text: str) -> bool:
    """Write slots.conf. True if it changed. Raises PostgresFailed."""
    with _writing_slots, changing(plan.slots_config_file):
        return files.write_if_other(plan.slots_config_file, text, owner=plan.user)


def synchronize_slots(plan: PostgresPlan, on: bool) -> None:
    """Change only `logical` in slots.conf, and keep whichever slot it names by now. Raises PostgresFailed."""
    with _writing_slots, changing(plan.slots_config_file):
        written = {one.name: one.value for one in assignments(plan.slots_config_file.read_text())}
        if slot := written.get("primary_slot_name"):
            files.write_if_other(plan.slots_config_file, slots_config(plan, slot, on), owner=plan.user)


def write_waits(plan: PostgresPlan, wait: CommitQuorum, streams: Collection[str]) -> None:
    """Make a primary's commits and logical consumers wait for `wait` (C2). Raises PostgresFailed."""
    with _writing_slots:
        if plan.brings_logical_slots:
            _set_for_slots(plan, "synchronized_standby_slots", ", ".join(map(slot_name, wait.members)))
        with changing(plan.agent_config_file):
            text = agent_config(plan, "", wait, streams=streams)
            files.write_if_other(plan.agent_config_file, text, owner=plan.user)


def hold_consumers(plan: PostgresPlan, slots: Sequence[str], awaited: Sequence[str]) -> None:
    """Make logical consumers wait for `slots`, if commits still wait for `awaited`. Raises PostgresFailed."""
    with _writing_slots:
        wait = written_waits(plan)
        if isinstance(wait, CommitQuorum) and wait.members == tuple(awaited):
            _set_for_slots(plan, "synchronized_standby_slots", ", ".join(slots))


def raise_receiver_timeout(plan: PostgresPlan) -> None:
    """Raises PostgresFailed."""
    with _writing_slots:
        _set_for_slots(plan, "wal_receiver_timeout", "60s")


def _set_for_slots(plan: PostgresPlan, name: str, value: str) -> None:
    path = plan.slots_config_file
    with changing(path):
        text = path.read_text() if path.exists() else slots_config(plan)
        others = [line for line in text.splitlines(keepends=True) if not line.startswith(f"{name} =")]
        files.write_if_other(path, "".join([*others, f"{name} = {quoted(value)}\n"]), owner=plan.user)


def write_slot_limit(plan: PostgresPlan, mib: int | None) -> None:
    """Write the max_slot_wal_keep_size that fits the free space, or none. Raises PostgresFailed."""
    setting = "" if mib is None else f"max_slot_wal_keep_size = {mib}\n"
    with changing(plan.slot_limit_file):
        text = f"# Written by failover-agent; changes are lost.\n{setting}"
        files.write_if_other(plan.slot_limit_file, text, owner=plan.user)


def create_slot_limit_file(plan: PostgresPlan) -> None:
    """Otherwise every process logs at each reload that it is missing. A failure does no other harm."""
    if not plan.slot_limit_file.exists():
        with contextlib.suppress(PostgresFailed):
            write_slot_limit(plan, None)


def written_slot_limit(plan: PostgresPlan) -> int | None:
    """Return that limit in MiB; None if there is none, or it cannot be read."""
    with contextlib.suppress(OSError, IndexError, ValueError):
        return int(_values(plan.slot_limit_file, "max_slot_wal_keep_size")[0])
    return None


def write_agent_config(
    plan: PostgresPlan,
    upstream: str,
    wait: CommitQuorum = NO_QUORUM,
    raised: Mapping[str, int | str] = NOTHING_RAISED,
) -> bool:
    """Write agent.conf. True if it changed. Raises PostgresFailed."""
    text = agent_config(plan, upstream, wait, raised)
    with changing(plan.agent_config_file):
        return files.write_if_other(plan.agent_config_file, text, owner=plan.user)


def in_files(plan: PostgresPlan, names: Iterable[str]) -> dict[str, int]:
    """Return the values that a start would read from the files, omitting any that PostgreSQL cannot show."""
    found = {}
    for name in names:
        argv = (plan.program("postgres"), "-C", name, "-D", str(plan.data_dir))
        with contextlib.suppress(programs.TookTooLong, OSError, ValueError):
            done = programs.run(
                (*argv, "-c", f"config_file={plan.config_file}"), timeout_s=ASK_FILES_S, user=plan.user
            )
            if done.ok:
                found[name] = int(done.out)
    return found


def written_waits(plan: PostgresPlan) -> CommitQuorum | Unknown:
    """Return the synchronous standbys in agent.conf; none if the file does not exist."""
    path = plan.agent_config_file
    try:
        seen = path.stat()
        values = _standby_names_in(path, (seen.st_ino, seen.st_ctime_ns, seen.st_size))
    except FileNotFoundError:
        return NO_QUORUM
    except OSError as error:
        return Unknown(f"{path} cannot be read: {error.strerror}")

    if len(values) != 1:
        return Unknown(f"{path} is not in the format that the agent writes")
    return parsed(plan, values[0])


@functools.lru_cache(maxsize=4)
def _standby_names_in(path: Path, _state: tuple[int, int, int]) -> list[str]:
    """Parse agent.conf, cached by the file's state because every round asks. Raises OSError."""
    return _values(path, "synchronous_standby_names")


def _values(path: Path, name: str) -> list[str]:
    """Return each value that a file gives a setting. Raises OSError."""
    return [one.value for one in assignments(path.read_text()) if one.name == name]


def learn_agents(plan: PostgresPlan, is_newer: Mapping[str, bool]) -> bool:
    """Record which members' agents are newer than 0.4.0. True if that changed. Raises PostgresFailed."""
    before = newer_agents(plan)
    after = {name for name in (*before, *is_newer) if is_newer.get(name, True)}
    if after != before:
        with changing(newer_agents_file(plan)):
            files.write_durably(newer_agents_file(plan), "".join(f"{name}\n" for name in sorted(after)))
    return after != before


def renew_conninfo(plan: PostgresPlan) -> bool:
    """Update the client certificate and the name in primary_conninfo. True if agent.conf changed.

    The upstream and all other settings stay. Raises PostgresFailed.
    """
    with changing(plan.agent_config_file):
        written = written_upstream(plan)
        host = re.search(r"\bhost=(\S+)", written)
        upstream = plan.member_at(host.group(1)) if host else ""
        if not upstream:
            return False
        has_its_name = (
            upstream in plan.partners or f" application_name={own_name(plan, upstream)} " in written
        )
        if has_its_name and (" sslcert=" in written) == bool(plan.client_cert):
            return False
        renewed = session.receiver(plan, upstream)
        text = plan.agent_config_file.read_text().replace(escaped(written), escaped(renewed))
        return files.write_if_other(plan.agent_config_file, text, owner=plan.user)


def written_upstream(plan: PostgresPlan) -> str:
    """Return the primary_conninfo of agent.conf; empty if there is none. Raises OSError."""
    try:
        values = _values(plan.agent_config_file, "primary_conninfo")
    except FileNotFoundError:
        return ""
    return values[0] if values else ""


def write_passfile(plan: PostgresPlan) -> None:
    """Write PostgreSQL's password file from the playbook's secrets. Raises PostgresFailed."""
    lines = []
    for user, secret in ((REPLICATOR, plan.replication_secret), (REWINDER, plan.rewind_secret)):
        password = read_secret(secret).replace("\\", "\\\\").replace(":", "\\:")
        lines.append(f"*:*:*:{user}:{password}\n")
    with changing(plan.passfile):
        files.write_if_other(plan.passfile, "".join(lines), owner=plan.user)


def read_secret(path: Path) -> str:
    """Read a secret. Raises PostgresFailed, which never reveals the content."""
    try:
        secret = path.read_text().strip()
    except OSError as error:
        raise PostgresFailed(
            f"{path} cannot be read: {error.strerror}", hint="Run `primacy apply` on the controller."
        ) from error
    if not secret:
        raise PostgresFailed(f"{path} is empty", hint="Run `primacy apply` on the controller.")
    return secret


def put_standby_signal(plan: PostgresPlan, data_dir: Path | None = None) -> None:
    """Create standby.signal, so that the server always starts as a standby (N1). Raises PostgresFailed."""
    path = (data_dir or plan.data_dir) / plan.standby_signal.name
    with changing(path):
        files.write_if_other(path, "", owner=plan.user)


def drop_foreign_settings(plan: PostgresPlan, upstream: str, data_dir: Path) -> None:
    """Empty the postgresql.auto.conf that came from a migration's source. Raises PostgresFailed.

    It is read last, so the source's archive_command and primary_conninfo would override ours (S7).
    """
    if upstream in plan.foreign:
        with changing(data_dir / AUTO_CONF):
            files.write_if_other(data_dir / AUTO_CONF, "", owner=plan.user)


def take_standby_signal(plan: PostgresPlan) -> None:
    """Remove standby.signal. Raises PostgresFailed."""
    with changing(plan.standby_signal):
        files.remove_durably(plan.standby_signal)


def give_to_postgres(plan: PostgresPlan, path: Path, mode: int) -> None:
    """Hand over a directory, but not the target of a link that PostgreSQL's user has put in its place."""
    entry = pwd.getpwnam(plan.user)
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        os.fchmod(fd, mode)
        os.fchown(fd, entry.pw_uid, entry.pw_gid)
    finally:
        os.close(fd)
