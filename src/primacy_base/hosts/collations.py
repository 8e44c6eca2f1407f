"""Compares the versions of the collations in use. Another glibc or ICU may sort text differently."""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, TypedDict

from ..common import programs, session_options
from ..common.database_names import IS_READABLE, PRINTABLE
from ..common.errors import Failure
from ..common.psql import psql
from .system import TIMEOUT_S, checked
from .try_server import INITDB

SOCKET_DIR = "/run/postgresql"
LIBC = "c"
ICU = "i"
MANUAL = "docs/how-to/update.md#a-collation-version-changed"

_DATABASE = f"{PRINTABLE} AS datname, datallowconn AND {IS_READABLE} AS datallowconn"
# The column with the ICU locale depends on PostgreSQL's version.
_DEFAULTS = f"""
SELECT {_DATABASE}, datlocprovider AS provider, datcollversion AS recorded,
       coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale', datcollate) AS locale,
       pg_database_collation_actual_version(oid) AS version
  FROM pg_database d WHERE datconnlimit <> -2"""  # noqa: S608
# Before 15, a database's default collation is always the C library's, and PostgreSQL reports no version.
_DEFAULTS_14 = f"""
SELECT {_DATABASE}, 'c' AS provider, NULL AS recorded, datcollate AS locale,
       CASE WHEN datcollate !~ '^(C|POSIX)([.]|$)' THEN '{{libc}}' END AS version
  FROM pg_database WHERE datconnlimit <> -2"""  # noqa: S608
_USED = """
SELECT collname, collprovider AS provider, collversion AS recorded,
       coalesce(to_jsonb(c) ->> 'colllocale', to_jsonb(c) ->> 'colliculocale', collcollate) AS locale,
       pg_collation_actual_version(oid) AS version
  FROM pg_collation c WHERE collprovider <> 'd'
   AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)"""
_SERVER = "SELECT current_setting('server_version_num')::int AS number, pg_is_in_recovery() AS is_standby"
# For single-user mode, in which a line is a statement.
_CREATE = "CREATE COLLATION public.\"{number}\" (provider = icu, locale = E'{locale}')\n"
_EXPORT = (
    "COPY (SELECT collname, collversion FROM pg_collation WHERE collnamespace = 'public'::regnamespace)"
    " TO '{file}'\n"
)


class Collation(TypedDict):
    what: str  # its name for operators
    provider: str
    locale: str
    version: str  # that the host's library has
    recorded: str | None  # that its indexes were built with, according to the catalog


class InUse(TypedDict):
    is_standby: bool
    collations: list[Collation]


def read(port: int, bin_dir: str = "", socket_dir: str = SOCKET_DIR) -> InUse:
    """Return the local server's collations that are in use and have a version. Raises Failure."""

    def rows(query: str, database: str) -> list[dict[str, Any]]:
        done = psql(
            f"SELECT coalesce(json_agg(r), '[]') FROM ({query}) r",  # noqa: S608
            port=port,
            bin_dir=bin_dir,
            socket_dir=socket_dir,
            database=database,
            settings=session_options.NO_TRIGGERS,
            timeout_s=TIMEOUT_S,
        )
        hint = "see `primacy status --node NODE`, and `journalctl -u primacy-postgresql` on this node."
        return list(json.loads(checked("PostgresqlSilent", hint, "psql", done)))

    return in_use(rows, _libc())


def in_use(rows: Callable[[str, str], list[dict[str, Any]]], libc: str) -> InUse:
    """Like `read`, for any server. `rows` runs a query in a database; `libc` is that of the server's host."""
    (server,) = rows(_SERVER, "postgres")
    found = []
    defaults = _DEFAULTS if server["number"] >= 150000 else _DEFAULTS_14.format(libc=libc)
    for database in rows(defaults, "postgres"):
        name = database["datname"]
        found.append(_collation(f"the default collation of database {name}", database))
        for used in rows(_USED, name) if database["datallowconn"] else ():
            found.append(_collation(f"collation {used['collname']} in database {name}", used))
    return {"is_standby": server["is_standby"], "collations": [one for one in found if one["version"]]}


def _collation(what: str, row: Mapping[str, Any]) -> Collation:
    return Collation(
        what=what,
        provider=row["provider"],
        locale=row["locale"],
        version=row["version"],
        recorded=row["recorded"],
    )


def versions(collations: Iterable[Collation]) -> dict[str, str]:
    return {one["what"]: one["version"] for one in collations}


def changes(before: Mapping[str, str], now: Mapping[str, str]) -> str:
    """Describe the collations whose version differs; empty if there is none."""
    changed = (what for what, old in before.items() if now.get(what, old) != old)
    return ", ".join(f"{what} from {before[what]} to {now[what]}" for what in changed)


def outdated(port: int, bin_dir: str = "", socket_dir: str = SOCKET_DIR) -> str:
    """Return a warning if the indexes were built with other versions than this host has. Raises Failure."""
    used = read(port, bin_dir, socket_dir)["collations"]
    recorded = {one["what"]: one["recorded"] for one in used if one["recorded"]}
    if not (changed := changes(recorded, versions(used))):
        return ""
    message = (
        f"indexes on text may give wrong results, because the libraries changed the version of {changed}."
    )
    hint = f"once all nodes have the same libraries, REINDEX and refresh the versions ({MANUAL})."
    return str(Failure("CollationOutdated", message, hint))


def check_new_node(bin_dir: str, nodes: list[InUse]) -> None:
    """Raise Failure if this host sorts differently from the primary among `nodes`, or else from the first."""
    theirs = min(nodes, key=lambda node: node["is_standby"])["collations"]
    if changed := changes_here(bin_dir, theirs):
        raise Failure(
            "CollationChanged",
            f"this host's libraries would change the version of {changed}. Indexes on text could give wrong"
            " results here, so it has not joined the cluster.",
            "launch it from the other nodes' Debian release. To move to a new release, continue with"
            f" -e update_accept_collations=true, replace every node, and then REINDEX ({MANUAL}).",
        )


def changes_here(bin_dir: str, theirs: list[Collation]) -> str:
    """Describe the collations of another host whose version differs on this one; empty if there is none."""
    return changes(versions(theirs), _versions_here(bin_dir, theirs))


def _versions_here(bin_dir: str, collations: list[Collation]) -> dict[str, str]:
    """Return this host's versions without a copy of the data. The builtin provider needs no library."""
    of_icu = _icu_versions(bin_dir, sorted({one["locale"] for one in collations if one["provider"] == ICU}))
    found = {}
    for one in collations:
        if one["provider"] == ICU:
            found[one["what"]] = of_icu.get(one["locale"], "none")
        elif one["provider"] == LIBC:
            is_from_14 = one["version"].startswith("glibc ")
            found[one["what"]] = _libc() if is_from_14 else _libc().removeprefix("glibc ")
    return found


def _libc() -> str:
    """Return a text such as `glibc 2.36`. PostgreSQL takes the number as the version of every locale."""
    return os.confstr("CS_GNU_LIBC_VERSION") or ""


def _icu_versions(bin_dir: str, locales: list[str]) -> dict[str, str]:
    """Ask a scratch server, which has the same ICU as the real one. A locale that it rejects is left out."""
    if not locales:
        return {}

    def run(program: str, *args: str, stdin: str = "") -> None:
        argv = (str(Path(bin_dir, program)), *args)
        done = programs.run(argv, user="postgres", stdin=stdin, timeout_s=TIMEOUT_S)
        checked("HostProgramFailed", "check the space in /var/tmp, and try again.", program, done)

    with tempfile.TemporaryDirectory(prefix="collations-", dir="/var/tmp") as scratch:
        shutil.chown(scratch, "postgres", "postgres")
        file = Path(scratch, "versions")
        statements = [_CREATE.format(number=n, locale=_escaped(locale)) for n, locale in enumerate(locales)]
        statements.append(_EXPORT.format(file=file))

        run("initdb", "-D", scratch, *INITDB)
        run("postgres", "--single", "-F", "-D", scratch, "postgres", stdin="".join(statements))
        rows = [line.split("\t") for line in file.read_text().splitlines()]
    return {locales[int(number)]: version for number, version in rows}


def _escaped(text: str) -> str:
    return "".join(f"\\x{byte:02x}" for byte in text.encode())
