"""Records the libraries that have written the data, and finds the behaviours that differ on this node.

The records are settings of the database template0, like the agent's mark (`core.facts.indexes`). So they
reach every standby and every backup. What they do not show to be equal counts as changed.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping, Set
from pathlib import Path

from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.backup import restoring
from failover_agent.core.facts import indexes as mark
from primacy.node import databases
from primacy.node.indexes import dependents as on
from primacy.node.indexes import probes

LIBRARIES = "primacy.libraries"  # JSON, by provider: those of all primaries since the last check
SOURCE = "primacy.source_answers"  # JSON, by database: the probes' answers on a migration's source
_SETTINGS = """
SELECT unnest(setconfig) FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase
 WHERE datname = 'template0' AND setrole = 0
"""
_C_UTF8 = Path("/usr/lib/locale/C.utf8")  # a distribution may change it within a version of glibc
_OF_POSTGRES = (on.NORMALIZE, on.ASSIGNED, on.UNACCENT)  # no library has a part in them


def read(connection: databases.Connection) -> dict[str, str]:
    """Return template0's settings. Raises psycopg.Error."""
    pairs = (entry.partition("=") for (entry,) in connection.execute(_SETTINGS))
    return {name: value for name, _, value in pairs}


def write(connection: databases.Connection, settings: Mapping[str, str]) -> None:
    """Set template0's settings at once, and remove the empty ones. Raises psycopg.Error."""
    with connection.transaction():
        for name, value in settings.items():
            plain = value.encode("ascii", "backslashreplace").decode()  # valid in every server encoding
            change = sql.SQL("SET {} = {}" if value else "RESET {}").format(sql.SQL(name), plain)
            connection.execute(sql.SQL("ALTER DATABASE template0 {}").format(change))


def libraries(plan: PostgresPlan) -> dict[str, str]:
    """Return the versions of this node's C library and ICU, by provider. Raises PostgresFailed."""
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(_C_UTF8.glob("LC_C*"))))
    return {
        "c": f"{os.confstr('CS_GNU_LIBC_VERSION')} {digest.hexdigest()[:12]}",
        "i": probes.icu_version(plan),
    }


def record_primary(plan: PostgresPlan) -> None:
    """Record that this node writes, so that a restore with its libraries needs no check.

    A library in which two primaries differ becomes unknown. Raises PostgresFailed and OSError.
    """
    if _is_being_restored(plan):  # first: the agent marks the data before the restore is over
        return

    here = libraries(plan)
    with databases.connect(plan) as connection:
        settings = read(connection)
        if settings.get(mark.SETTING):  # others have written too, and the check records the libraries
            return
        before = json.loads(settings.get(LIBRARIES, "null"))
        common = here if before is None else dict(before.items() & here.items())
        if common != before:
            write(connection, {LIBRARIES: json.dumps(common)})


def _is_being_restored(plan: PostgresPlan) -> bool:
    try:
        return restoring.from_plain(json.loads((plan.state_dir / "restoring.json").read_text())).is_half_made
    except FileNotFoundError:
        return False


class Origin:
    """Compares the local server with those that have written its data. Raises PostgresFailed."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._prober = probes.Prober.of(plan)
        with databases.connect(plan) as connection:
            self._settings = read(connection)
        self.state = mark.state_of(self._settings.get(mark.SETTING, ""))
        self.is_moving = SOURCE in self._settings

    def changed(self, database: str, used: Set[str]) -> set[str]:
        """Return those of a database's behaviours that may have been different."""
        if not used:
            return set()
        if self.state == mark.UPGRADED:
            return self._by_answers(probes.load(self._plan), database, used)

        changed = self._by_versions(database, used) if self.state == mark.FOREIGN else set()
        if self.is_moving or self.state != mark.FOREIGN:
            changed |= self._by_answers(json.loads(self._settings.get(SOURCE, "{}")), database, used)
        return changed

    def _by_answers(self, before: Mapping[str, probes.Answers], database: str, used: Set[str]) -> set[str]:
        theirs = before.get(database, {})
        return set(probes.changed(used, theirs, self._prober.answers(database, used & theirs.keys())))

    def _by_versions(self, database: str, used: Set[str]) -> set[str]:
        """Judge data of this major version, whose server can no longer be asked."""
        before = json.loads(self._settings.get(LIBRARIES, "{}"))
        equal = {provider for provider, _ in before.items() & libraries(self._plan).items()}
        with databases.connect(self._plan, database) as connection:
            return {one for one in used if not _is_unchanged(connection, one, equal)}


def _is_unchanged(connection: databases.Connection, behaviour: str, equal_providers: Set[str]) -> bool:
    kind, _, name = behaviour.partition(":")
    if kind in _OF_POSTGRES:
        return True

    found = probes.collation(connection, name or probes.DEFAULT)
    provider = found.provider if name else "c"  # text search asks the C library, whatever the collation
    is_ascii = provider == "c" and kind not in on.ORDERS and found.ctype in ("C", "POSIX")
    if is_ascii or provider == "b":
        return True
    if found.recorded and found.provider == provider:
        return found.recorded == found.actual
    return provider in equal_providers
