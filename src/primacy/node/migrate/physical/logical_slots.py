"""Carries logical slots from the side that has stopped writing to the one that is about to (X11).

A slot is one small file, which PostgreSQL reads at its start. Both sides have the same WAL and catalogs, so
the file is as good on the other one. It is in place before the promotion: a slot that was created afterwards
would miss whatever a client, a job or a subscription commits first.
"""

from __future__ import annotations

import base64
import contextlib
import json
import struct
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace

from failover_agent import json_values
from failover_agent.adapters.postgres.access import foreign
from failover_agent.adapters.postgres.data_dir.fake_lsn import crc32c
from failover_agent.adapters.postgres.replication import left_over_slots
from failover_agent.adapters.postgres.server.settings import give_to_postgres
from failover_agent.core.model import Fork
from failover_agent.core.regions.source import SourceServer
from failover_agent.core.replication.slots import PREFIX
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical.move import Move, answering
from primacy_base.common import files, programs
from primacy_base.common.units import size
from primacy_base.common.wait import wait_until

RESTART_S = 600.0  # for the replay, the restartpoint or the start
EVERY_S = 0.05
SAVED = "move-in-slots.json"  # in the agent's state directory
DROP = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s"
_SLOTS = f"""
SELECT slot_name::text, database::text, (restart_lsn - '0/0')::bigint, (confirmed_flush_lsn - '0/0')::bigint,
       encode(pg_read_binary_file('pg_replslot/' || slot_name || '/state'), 'hex')
  FROM pg_replication_slots
 WHERE NOT temporary AND wal_status <> 'lost' AND confirmed_flush_lsn IS NOT NULL
   AND NOT starts_with(slot_name, '{PREFIX}')
"""
_NAMES = "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary"
_ROOM = """
SELECT current_setting('wal_level') = 'logical', pg_size_bytes(current_setting('wal_keep_size')),
       current_setting('max_replication_slots')::int, ARRAY(SELECT slot_name::text FROM pg_replication_slots)
"""
# ReplicationSlotOnDisk of PostgreSQL 17 and 18: the checksum covers all from the version on.
_CHECKSUM_AT, _VERSION_AT, _FAILOVER_AT = 4, 8, 194
_VERSION_WITH_FAILOVER = 5


@dataclass(frozen=True, slots=True)
class LogicalSlot:
    name: str
    database: str
    restart_lsn: int
    confirmed_lsn: int
    state: str  # its file, in hexadecimal

    def as_base64(self) -> str:
        return base64.b64encode(bytes.fromhex(self.state)).decode()

    def without_failover(self) -> LogicalSlot:
        """Return the slot as Patroni creates one. From 4.1 on, it copies no failover slot to its standbys."""
        state = bytearray.fromhex(self.state)
        if struct.unpack_from("=I", state, _VERSION_AT) != (_VERSION_WITH_FAILOVER,):
            return self
        state[_FAILOVER_AT] = 0
        struct.pack_into("=I", state, _CHECKSUM_AT, crc32c(state[_VERSION_AT:]))
        return replace(self, state=state.hex())


@dataclass(frozen=True, slots=True)
class Saved:
    timeline: int
    slots: tuple[LogicalSlot, ...]


def read(connection: foreign.Connection) -> list[LogicalSlot]:
    """Return a server's usable logical slots."""
    return [LogicalSlot(*row) for row in connection.execute(_SLOTS)]


def of_source(move: Move) -> list[LogicalSlot]:
    found = []
    for name in move.addresses:
        with move.session(name) as connection:
            found += read(connection)
    return most_advanced(found)


def most_advanced(copies: Iterable[LogicalSlot]) -> list[LogicalSlot]:
    """Return one copy of each slot. Patroni's standby leader need not be its last primary."""
    by_position = sorted(copies, key=lambda slot: (slot.restart_lsn, slot.confirmed_lsn))
    return list({slot.name: slot for slot in by_position}.values())


def names_on(move: Move, server: str) -> list[str]:
    with move.session(server) as connection:
        return [name for (name,) in connection.execute(_NAMES)]


def decodes(move: Move, server: str) -> bool:
    with move.session(server) as connection:
        return connection.execute("SHOW wal_level").fetchone() == ("logical",)


def unfit(move: Move, slots: Sequence[LogicalSlot], to: SourceServer) -> dict[str, str]:
    """Return why slots cannot move to a standby, by name. Without room or `wal_level`, it would not start."""
    with move.session(to.name) as connection:
        is_logical, kept_bytes, room, taken = connection.execute(_ROOM).fetchone() or (False, 0, 0, [])

    def why(slot: LogicalSlot) -> str:
        if not is_logical:
            return f"{to.name} does not have wal_level = logical"
        if len({*taken, *(one.name for one in slots)}) > room:
            return f"max_replication_slots is only {room} on {to.name}"
        needed = size(to.end.lsn - slot.restart_lsn)
        if slot.restart_lsn < to.oldest_wal:
            return f"it needs the last {needed} of WAL, and {to.name} has less"
        if slot.restart_lsn < to.end.lsn - kept_bytes:  # the restart's restartpoint does not know the slot
            return f"it needs the last {needed} of WAL, which {to.name} does not keep (wal_keep_size)"
        return ""

    return {slot.name: reason for slot in slots if (reason := why(slot))}


def lost(reasons: dict[str, str]) -> Iterator[str]:
    for name, why in sorted(reasons.items()):
        yield f"The logical slot {name} does not move: {why}. Its consumer needs a new slot and a new copy."


def install(move: Move, slots: Sequence[LogicalSlot], end: Fork) -> None:
    """Give this standby the slots, and restart it. It can be repeated. Raises MigrationFailed."""
    plan = move.plan
    _await_replay(move, end)
    started_at = _started_at(move)
    try:
        for slot in slots:
            _write(move, slot)
        stop = (plan.program("pg_ctl"), "stop", "--mode=fast", "--no-wait", "-D", str(plan.data_dir))
        programs.run(stop, timeout_s=RESTART_S, user=plan.user)  # the agent starts it again
    except (OSError, programs.TookTooLong) as error:
        raise _not_installed(f"{plan.node} could not take the logical slots: {error}") from None

    def has_restarted() -> bool:
        with contextlib.suppress(MigrationFailed):
            return _started_at(move) != started_at
        return False

    if not wait_until(has_restarted, RESTART_S, EVERY_S):
        raise _not_installed(f"{plan.node} has not restarted with the logical slots after {RESTART_S:g} s")
    _await_replay(move, end)


def _started_at(move: Move) -> object:
    with move.session(move.plan.node) as connection:
        return connection.execute("SELECT pg_postmaster_start_time()").fetchone()


def _write(move: Move, slot: LogicalSlot) -> None:
    """A directory without its file would keep PostgreSQL from starting, unless its name ends in .tmp."""
    place = move.plan.data_dir / "pg_replslot" / slot.name
    written = place if place.is_dir() else place.with_suffix(".tmp")
    written.mkdir(exist_ok=True)
    give_to_postgres(move.plan, written, 0o700)
    files.write_durably(written / "state", bytes.fromhex(slot.state), owner=move.plan.user)
    left_over_slots.mark_as_moved_in(move.plan, written)
    written.rename(place)
    files.sync_directory(place.parent)


def _await_replay(move: Move, end: Fork) -> None:
    def has_replayed() -> bool:
        return any(one.server.replayed_lsn >= end.lsn for one in answering(move.observe(move.plan.node)))

    if not wait_until(has_replayed, RESTART_S, EVERY_S):
        raise _not_installed(f"{move.plan.node} has not replayed the source's WAL after {RESTART_S:g} s")


def _not_installed(message: str) -> MigrationFailed:
    hint = "Nothing was promoted. Repeat `primacy migrate switch --yes`, or run `primacy migrate back --yes`."
    return MigrationFailed("NotReady", message, hint)


def drop_on_source(move: Move, servers: Iterable[str]) -> None:
    """Drop the slots of a source that follows this cluster: they would retain WAL, and lose their catalogs.

    One that is in use, or that PostgreSQL synchronizes, stays.
    """
    for server in servers:
        with contextlib.suppress(MigrationFailed):
            for name in names_on(move, server):
                with contextlib.suppress(MigrationFailed), move.session(server) as connection:
                    connection.execute(DROP, (name,))


def save(move: Move) -> Saved:
    """Keep this primary's slots for `back`, since the agent drops them once it has stopped (C4)."""
    with move.session(move.config.node) as connection:
        timeline = foreign.observe(move.plan, move.config.node, connection).end.timeline
        return _store(move, Saved(timeline, tuple(read(connection))))


def save_again(move: Move, before: Saved) -> None:
    """Take the positions that the shutdown has written, so that consumers receive fewer changes again."""

    def last(slot: LogicalSlot) -> LogicalSlot:
        try:
            return replace(
                slot, state=(move.plan.data_dir / "pg_replslot" / slot.name / "state").read_bytes().hex()
            )
        except FileNotFoundError:
            return slot

    _store(move, replace(before, slots=tuple(map(last, before.slots))))


def _store(move: Move, slots: Saved) -> Saved:
    files.write_durably(move.plan.state_dir / SAVED, json.dumps(asdict(slots)))
    return slots


def saved(move: Move, timeline: int) -> list[LogicalSlot]:
    try:
        found = json_values.decode_text(Saved, (move.plan.state_dir / SAVED).read_text())
    except FileNotFoundError:
        return []
    return list(found.slots) if found.timeline == timeline else []
